//! Prints the results of statements as a table, as JSON or as CSV.

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use clap::ValueEnum;
use milena_runtime::Runtime;
use milena_search::csv;
use milena_sql::Event;
use milena_terminal::output::{self, printable};
use milena_types::Instant;
use unicode_width::UnicodeWidthStr;

/// How long the first rows of a table wait for more, which could be wider.
pub const HOLD_TIME: Duration = Duration::from_millis(200);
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
    /// The names of the columns, as JSON strings.
    names: Vec<String>,
    /// The lines of a table that are not printed yet; at first its heading.
    held: Vec<Vec<String>>,
    /// Empty until the first lines of a table are printed.
    widths: Vec<usize>,
    last_progress: Instant,
    shows_progress: bool,
    /// Standard output is closed.
    pub is_closed: bool,
}

/// The text of a JSON string. `None` for other values.
fn string(cell: &str) -> Option<String> {
    if !cell.starts_with('"') {
        return None;
    }
    serde_json::from_str(cell).ok()
}

fn csv_text(text: &str, for_terminal: bool) -> String {
    let cell = csv::cell(text);
    if for_terminal {
        printable(&cell).into_owned()
    } else {
        cell
    }
}

/// The field for a cell, which is JSON text: `null`, a string, array or object, or a plain value.
fn csv_cell(cell: &str, for_terminal: bool) -> String {
    match cell.chars().next() {
        Some('n') => String::new(),
        Some('"' | '[' | '{') => {
            let text = string(cell).unwrap_or_else(|| cell.to_owned());
            csv_text(&text, for_terminal)
        }
        _ => cell.to_owned(),
    }
}

/// An error whose place counts from the start of the script instead of from that of `statement`,
/// which is a part of it.
pub fn moved(problem: String, first_line: usize, script: &str, statement: &str) -> String {
    let start = statement.as_ptr() as usize - script.as_ptr() as usize;
    match split_place(&problem) {
        Some((1, column, message)) => {
            let before = script[..start].chars().rev();
            let column = column + before.take_while(|character| *character != '\n').count();
            format!("line {first_line}:{column}: {message}")
        }
        Some((line, column, message)) => {
            format!("line {}:{column}: {message}", first_line + line - 1)
        }
        None if first_line > 1 => format!("line {first_line}: {problem}"),
        None => problem,
    }
}

/// The parts of `line LINE:COLUMN: MESSAGE`.
fn split_place(problem: &str) -> Option<(usize, usize, &str)> {
    let (place, message) = problem.strip_prefix("line ")?.split_once(": ")?;
    let (line, column) = place.split_once(':')?;
    Some((line.parse().ok()?, column.parse().ok()?, message))
}

impl Printer {
    pub fn new(runtime: &Runtime, format: Format) -> Printer {
        Printer {
            runtime: runtime.clone(),
            format,
            names: Vec::new(),
            held: Vec::new(),
            widths: Vec::new(),
            last_progress: runtime.clock.now(),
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
        let heading_lines = usize::from(self.widths.is_empty());
        self.held.len() > heading_lines
    }

    /// Prints the lines of a table that wait. The first ones decide the widths.
    pub fn flush(&mut self) -> bool {
        let lines = std::mem::take(&mut self.held);
        if self.widths.is_empty() && !lines.is_empty() {
            self.widths = vec![0; self.names.len()];
            for line in &lines {
                for (width, cell) in self.widths.iter_mut().zip(line) {
                    *width = cell.width().min(WIDTH_MAX).max(*width);
                }
            }
        }

        let mut text = String::new();
        for line in lines {
            let mut padded = String::new();
            for (column, cell) in line.iter().enumerate() {
                let width = self.widths.get(column).copied().unwrap_or(0);
                padded += cell;
                padded += &" ".repeat(width.saturating_sub(cell.width()) + 2);
            }
            text += padded.trim_end();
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
                    let mut line = Vec::with_capacity(cells.len());
                    for cell in cells {
                        let shown = string(&cell).unwrap_or(cell);
                        line.push(printable(&shown).into_owned());
                    }
                    if are_deleted {
                        line.push("(deleted)".to_owned());
                    }
                    self.held.push(line);
                }
                Format::Csv => {
                    let fields: Vec<_> = cells
                        .iter()
                        .map(|cell| csv_cell(cell, for_terminal))
                        .collect();
                    text += &fields.join(",");
                    text.push('\n');
                }
                Format::Json => {
                    let fields: Vec<_> = self
                        .names
                        .iter()
                        .zip(&cells)
                        .map(|(name, cell)| format!("{name}:{cell}"))
                        .collect();
                    let deleted = if are_deleted {
                        r#","@deleted":true"#
                    } else {
                        ""
                    };
                    text += &format!("{{{}{deleted}}}\n", fields.join(","));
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
                    Format::Table => {
                        let heading = names.map(|name| printable(name).into_owned()).collect();
                        self.held.push(heading);
                    }
                    Format::Csv => {
                        let heading: Vec<_> = names.map(|name| csv_text(name, true)).collect();
                        return self.write(&(heading.join(",") + "\n"));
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
                    let percent = 100.0 * done as f64 / total.max(1) as f64;
                    _ = write!(io::stderr(), "\r{done} of {total} records ({percent:.0} %)");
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
