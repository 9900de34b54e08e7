//! Tables with the widths of Kafka's tools, which scripts cut by position.

use milena_terminal::output;

#[derive(Clone, Copy)]
pub enum Width {
    /// A longer cell moves the rest of its line.
    Fixed(usize),
    /// The column grows with its longest cell.
    AtLeast(usize),
    /// The column is as wide as its heading or its longest cell.
    Fitted,
}

/// A table that is built column by column, with a row for each item.
pub struct Table<'a, T> {
    items: &'a [T],
    /// The padded cells of the heading and of each row.
    lines: Vec<Vec<String>>,
}

impl<'a, T> Table<'a, T> {
    pub fn new(items: &'a [T]) -> Table<'a, T> {
        let lines = vec![Vec::new(); items.len() + 1];
        Table { items, lines }
    }

    pub fn column<C: ToString>(&mut self, heading: &str, width: Width, cell: impl Fn(&'a T) -> C) {
        let mut cells = vec![heading.to_owned()];
        for item in self.items {
            cells.push(cell(item).to_string());
        }
        add_column(&mut self.lines, &cells, width);
    }

    pub fn print(&self) {
        self.print_with(" ", "");
    }

    pub fn print_with(&self, separator: &str, end: &str) {
        for line in self.lines(separator) {
            output::line(line + end);
        }
    }

    /// The heading and the rows.
    pub fn lines(&self, separator: &str) -> impl Iterator<Item = String> {
        self.lines.iter().map(move |cells| cells.join(separator))
    }
}

fn add_column(lines: &mut [Vec<String>], cells: &[String], width: Width) {
    let lengths = cells[1..].iter().map(|cell| cell.chars().count());
    let width = match width {
        Width::Fixed(width) => width,
        Width::AtLeast(least) => lengths.fold(least, usize::max),
        Width::Fitted => lengths.fold(cells[0].len(), usize::max),
    };

    for (line, cell) in lines.iter_mut().zip(cells) {
        line.push(format!("{:width$}", output::printable(cell)));
    }
}

/// The cell for a value that may be missing.
pub fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}
