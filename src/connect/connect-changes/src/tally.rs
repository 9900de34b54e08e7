//! Counts the rows of a snapshot, and words its progress.

use milena_connect_api::Progress;

#[derive(Default)]
pub struct Tally {
    tables: usize,
    started_tables: usize,
    total_rows: u64,
    /// The table that is being read.
    table: String,
    rows: u64,
    estimated_rows: u64,
}

impl Tally {
    pub fn new(tables: usize) -> Tally {
        Tally {
            tables,
            ..Tally::default()
        }
    }

    /// `estimated_rows` comes from the database's statistics, and is 0 if there are none.
    pub fn start_table(&mut self, table: String, estimated_rows: u64) {
        self.started_tables += 1;
        self.table = table;
        self.rows = 0;
        self.estimated_rows = estimated_rows;
    }

    /// Counts a row, and returns whether it is the first of its table.
    pub fn add_row(&mut self) -> bool {
        self.total_rows += 1;
        self.rows += 1;
        self.rows == 1
    }

    pub fn progress(&self, is_complete: bool) -> Progress {
        if is_complete {
            return Progress::Done(format!(
                "the snapshot has read {} of {}",
                counted(self.total_rows, "row"),
                counted(self.tables as u64, "table")
            ));
        }

        // An estimate that the count has passed is known to be wrong.
        let rows = if self.estimated_rows > self.rows {
            format!(
                "{} of about {}",
                grouped(self.rows),
                counted(self.estimated_rows, "row")
            )
        } else {
            counted(self.rows, "row")
        };
        Progress::Ongoing(format!(
            "snapshot of {}: {rows} (table {} of {})",
            self.table, self.started_tables, self.tables
        ))
    }
}

fn counted(count: u64, noun: &str) -> String {
    let ending = if count == 1 { "" } else { "s" };
    format!("{} {noun}{ending}", grouped(count))
}

/// 1,234,567
fn grouped(number: u64) -> String {
    match number / 1000 {
        0 => number.to_string(),
        thousands => format!("{},{:03}", grouped(thousands), number % 1000),
    }
}
