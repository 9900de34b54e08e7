//! The field `source.snapshot`, which tells the first and last rows of a snapshot and of its tables.

use milena_connect_api::{Record, Value};

use crate::envelope::text;

const SOURCE_IN_ENVELOPE: usize = 2;
const SNAPSHOT_IN_SOURCE: usize = 4;

/// Holds back the last row, since its mark depends on what follows it.
#[derive(Default)]
pub struct Marks(Option<Held>);

struct Held {
    record: Record,
    is_first: bool,
    starts_table: bool,
}

impl Marks {
    /// Takes the next row, and returns the one before it.
    pub fn push(&mut self, record: Record, starts_table: bool) -> Option<Record> {
        let held = Held {
            record,
            is_first: self.0.is_none(),
            starts_table,
        };
        let previous = self.0.replace(held)?;

        let mark = if previous.is_first {
            "first"
        } else if starts_table {
            "last_in_data_collection"
        } else if previous.starts_table {
            "first_in_data_collection"
        } else {
            "true"
        };
        Some(marked(previous.record, mark))
    }

    /// Returns the last row of the snapshot.
    pub fn finish(&mut self) -> Option<Record> {
        self.0.take().map(|last| marked(last.record, "last"))
    }
}

pub fn mark_source(source: &mut Value, mark: &str) {
    if let Value::Struct(fields) = source {
        fields[SNAPSHOT_IN_SOURCE] = text(mark);
    }
}

fn marked(mut record: Record, mark: &str) -> Record {
    if let Value::Struct(envelope) = &mut record.value.value {
        mark_source(&mut envelope[SOURCE_IN_ENVELOPE], mark);
    }
    record
}
