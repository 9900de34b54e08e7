//! The history of each record in a partition: who has fetched it, and which commit has passed it.

use std::ops::Range;

use milena_batch::Record;

use super::{Action, Event, Evidence, Log, Sender};

/// What a consumer has done with one record.
pub(crate) struct Entry<'e> {
    pub record: &'e Record,
    pub fetches: Vec<&'e Event>,
    /// The first commit beyond the record, or its last acknowledgement in a share group.
    pub commit: Option<&'e Event>,
}

impl<'e> Evidence<'e> {
    /// An entry for each committed record of `log`. `is_member` says which clients belong to the
    /// consumer.
    pub fn ledger(&self, log: &'e Log, is_member: impl Fn(&Sender) -> bool) -> Vec<Entry<'e>> {
        let mut entries = Vec::new();
        for record in &log.committed {
            entries.push(Entry {
                record,
                fetches: Vec::new(),
                commit: None,
            });
        }

        let index_of = |offset| {
            log.committed
                .partition_point(|record| record.offset.get() < offset)
        };
        let indexes = |offsets: &Range<i64>| index_of(offsets.start)..index_of(offsets.end);
        let mut committed = 0;
        for event in &self.transcript.events {
            if event.place != log.place || !is_member(&event.sender) {
                continue;
            }

            let passed = match &event.action {
                Action::Fetched { offsets, .. } => {
                    for index in indexes(offsets) {
                        entries[index].fetches.push(event);
                    }
                    continue;
                }
                Action::Committed { offset, .. } if event.is_commit() && *offset > committed => {
                    std::mem::replace(&mut committed, *offset)..*offset
                }
                Action::Acknowledged { offsets } => offsets.clone(),
                _ => continue,
            };
            for index in indexes(&passed) {
                entries[index].commit = Some(event);
            }
        }
        entries
    }
}

impl Entry<'_> {
    pub fn offset(&self) -> i64 {
        self.record.offset.get()
    }
}
