//! Prints the results of statements as a table, as JSON or as CSV.

use std::borrow::Cow;
use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use clap::ValueEnum;
use milena_runtime::Runtime;
use milena_sql::Event;
use milena_text::csv;
use milena_types::Instant;
use unicode_width::UnicodeWidthStr;

use crate::output::{self, printable};

/// How long the first rows of a table wait for more, which could be wider.
pub const PATIENCE: Duration = Duration::from_millis(200);
const HELD_ROWS_MAX: usize = 1000;
/// A wider cell does not widen its column.
const WIDTH_MAX: usize = 80;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Aligned columns
    Table,
    /// One object on each line
    Json,
    /// With a heading; text that a spreadsheet would run as a formula gets a leading '
    Csv,
}

pub struct Printer {
    pub runtime: Runtime,
    format: Format,
    names: Vec<String>,
    /// The lines of a table that are not printed yet; at first its heading.
    held: Vec<Vec<String>>,
    widths: Vec<usize>,
    last_progress: Instant,
    shows_progress: bool,
    /// Standard output is closed.
    pub is_closed: bool,
}

/// The text of a JSON string. `None` for other values.
fn string(cell: &str) -> Option<String> {
    cell.starts_with('"')
        .then(|| serde_json::from_str(cell).ok())
        .flatten()
}

fn csv_text(text: &str, for_terminal: bool) -> String {
    let shown = if for_terminal {
        printable(text)
    } else {
        Cow::Borrowed(text)
    };
    let shown = if csv::is_formula(text) {
        format!("'{shown}")
    } else {
        shown.into_owned()
    };

    // An empty field without quotes stands for NULL.
    let mut field = String::new();
    csv::push_field(
        &shown,
        shown.is_empty() || csv::has_any_separator(&shown),
        &mut field,
    );
    field
}

fn csv_cell(cell: &str, for_terminal: bool) -> String {
    match cell.chars().next() {
        Some('n') => String::new(),
        Some('"' | '[' | '{') => csv_text(
            &string(cell).unwrap_or_else(|| cell.to_owned()),
            for_terminal,
        ),
        _ => cell.to_owned(),
    }
}

/// An error whose place counts from the start of the script instead of from that of `statement`,
/// which is a part of it.
pub fn moved(problem: String, first_line: usize, script: &str, statement: &str) -> String {
    let place = || {
        let (place, message) = problem.strip_prefix("line ")?.split_once(": ")?;
        let (line, column) = place.split_once(':')?;
        Some((
            line.parse::<usize>().ok()?,
            column.parse::<usize>().ok()?,
            message,
        ))
    };

    let before = &script[..statement.as_ptr() as usize - script.as_ptr() as usize];
    match place() {
        Some((1, column, message)) => {
            format!(
                "line {first_line}:{}: {message}",
                column + before.chars().rev().take_while(|it| *it != '\n').count()
            )
        }
        Some((line, column, message)) => {
            format!("line {}:{column}: {message}", first_line + line - 1)
        }
        None if first_line > 1 => format!("line {first_line}: {problem}"),
        None => problem,
    }
}

impl Printer {
    pub fn new(runtime: &Runtime, format: Format) -> Printer {
        let names = Vec::new();
        let held = Vec::new();
        let widths = Vec::new();
        let last_progress = runtime.clock.now();
        Printer {
            runtime: runtime.clone(),
            format,
            names,
            held,
            widths,
            last_progress,
            shows_progress: false,
            is_closed: false,
        }
    }

    fn write(&mut self, text: &str) -> bool {
        self.clear_progress();
        self.is_closed |= !(output::bytes(&[text.as_bytes()]) && output::flush());
        !self.is_closed
    }

    fn clear_progress(&mut self) {
        if std::mem::take(&mut self.shows_progress) {
            _ = write!(io::stderr(), "\r\x1b[K");
        }
    }

    pub fn is_holding_rows(&self) -> bool {
        self.held.len() > usize::from(self.widths.is_empty())
    }

    /// Prints the lines of a table that wait. The first ones decide the widths.
    pub fn flush(&mut self) -> bool {
        let lines = std::mem::take(&mut self.held);
        if self.widths.is_empty() && !lines.is_empty() {
            let width = |at| {
                lines
                    .iter()
                    .filter_map(|line| line.get(at))
                    .map(|it: &String| it.width().min(WIDTH_MAX))
                    .max()
            };
            self.widths = (0..self.names.len())
                .map(|at| width(at).unwrap_or(0))
                .collect();
        }

        let mut text = String::new();
        for line in lines {
            let padded = |(at, cell): (usize, &String)| {
                format!(
                    "{cell}{}",
                    " ".repeat(
                        self.widths
                            .get(at)
                            .map_or(0, |it| it.saturating_sub(cell.width()))
                            + 2
                    )
                )
            };
            text += String::from_iter(line.iter().enumerate().map(padded)).trim_end();
            text.push('\n');
        }

        self.write(&text)
    }

    /// Completes the output of a statement.
    pub fn end(&mut self) {
        self.flush();
        self.widths.clear();
    }

    fn rows(&mut self, rows: Vec<Vec<String>>, are_deleted: bool) -> bool {
        let mut text = String::new();
        let for_terminal = io::stdout().is_terminal();

        for cells in rows {
            match self.format {
                Format::Table => {
                    let shown = |cell: &String| {
                        printable(&string(cell).unwrap_or_else(|| cell.clone())).into_owned()
                    };
                    self.held.push(
                        cells
                            .iter()
                            .map(shown)
                            .chain(are_deleted.then(|| "(deleted)".to_owned()))
                            .collect(),
                    );
                }
                Format::Csv => {
                    text += &(Vec::from_iter(cells.iter().map(|it| csv_cell(it, for_terminal)))
                        .join(",")
                        + "\n")
                }
                Format::Json => {
                    let fields = Vec::from_iter(
                        self.names
                            .iter()
                            .zip(&cells)
                            .map(|(name, cell)| format!("{name}:{cell}")),
                    );

                    text += &format!(
                        "{{{}{}}}\n",
                        fields.join(","),
                        if are_deleted {
                            r#","@deleted":true"#
                        } else {
                            ""
                        }
                    );
                }
            }
        }

        if self.held.len() > HELD_ROWS_MAX || !self.widths.is_empty() {
            self.flush()
        } else {
            self.write(&text)
        }
    }

    /// Returns false if standard output is closed.
    pub fn print(&mut self, event: Event) -> bool {
        match event {
            Event::Columns(columns) if !columns.is_empty() => {
                self.end();
                let names = columns.iter().map(|column| column.name.as_str());
                self.names = names
                    .clone()
                    .map(|name| serde_json::json!(name).to_string())
                    .collect();
                self.last_progress = self.runtime.clock.now();

                match self.format {
                    Format::Table => self
                        .held
                        .push(names.map(|name| printable(name).into_owned()).collect()),
                    Format::Csv => {
                        return self.write(
                            &(Vec::from_iter(names.map(|it| csv_text(it, true))).join(",") + "\n"),
                        );
                    }
                    Format::Json => {}
                }
            }
            Event::Rows(rows) => return self.rows(rows, false),
            Event::Deleted(rows) => return self.rows(rows, true),
            Event::Text(line) => {
                self.end();
                return match self.format {
                    Format::Table => self.write(&format!("{}\n", printable(&line))),
                    Format::Json => {
                        self.write(&format!("{}\n", serde_json::json!({ "message": line })))
                    }
                    Format::Csv => self.write(&(csv_text(&line, true) + "\n")),
                };
            }
            Event::Warning(warning) => {
                self.flush();
                output::problem(warning);
            }
            Event::Progress { done, total }
                if self.runtime.clock.now().since(self.last_progress) > PROGRESS_INTERVAL =>
            {
                self.last_progress = self.runtime.clock.now();
                self.shows_progress = io::stderr().is_terminal();

                if self.shows_progress {
                    _ = write!(
                        io::stderr(),
                        "\r{done} of {total} records ({:.0} %)",
                        100.0 * done as f64 / total.max(1) as f64
                    );
                }
            }
            Event::Columns(_) | Event::Progress { .. } => {}
        }

        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_text_in_a_spreadsheet() {
        for (cell, shown) in [
            (r#""=1+1""#, "'=1+1"),
            (r#"" @SUM(A1)""#, "' @SUM(A1)"),
            (r#""a;=1""#, r#""a;=1""#),
            (r#""say \"hi\"""#, r#""say ""hi""""#),
            (r#""\u001b[2J""#, r"\u{1b}[2J"),
            ("-5", "-5"),
            ("null", ""),
            (r#""""#, r#""""#),
        ] {
            assert_eq!(csv_cell(cell, true), shown);
        }
    }

    #[test]
    fn errors_have_their_place_in_the_script() {
        let script = "A;\n  B; C\nD;";
        assert_eq!(
            moved("line 1:1: No.".to_owned(), 2, script, &script[8..]),
            "line 2:6: No."
        );
        assert_eq!(
            moved("line 2:1: No.".to_owned(), 2, script, &script[8..]),
            "line 3:1: No."
        );
    }
}
