//! The lists of a report: equal records, and the stretches of a ledger that stand out.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use milena_batch::Record;
use milena_types::TopicPartition;
use serde::Serialize;

use crate::judge::{self, content_of};

/// The most entries in each list of a report.
pub(super) const LISTED_MAX: usize = 1_000;

/// What has happened to the records of applications.
#[derive(Default, Debug, Serialize)]
pub(super) struct Lists {
    /// Records that equal an earlier one of their topic.
    pub duplicates: Vec<Duplicate>,
    /// Records that a group has fetched more than once.
    pub redelivered: Vec<Stretch>,
    /// Records before the committed offset of a group that it has never fetched.
    pub skipped: Vec<Stretch>,
    pub open_transactions: Vec<OpenTransaction>,
    /// What the lists may lack, and why.
    pub incomplete: Vec<String>,
}

/// A record with the key, value and headers of an earlier one.
#[derive(PartialEq, Eq, Debug, Serialize)]
pub(super) struct Duplicate {
    /// Its place, as `orders-0@17`.
    pub record: String,
    /// The place of the other one.
    pub copy_of: String,
}

/// Records of a partition that follow each other.
#[derive(PartialEq, Eq, Debug, Serialize)]
pub(super) struct Stretch {
    pub group: String,
    pub partition: String,
    pub first: i64,
    pub last: i64,
    /// How many they are. The offsets of markers and aborted records do not count.
    pub records: usize,
}

/// A transaction that has begun and is not decided.
#[derive(Debug, Serialize)]
pub(super) struct OpenTransaction {
    pub transactional_id: String,
    pub partitions: Vec<String>,
    pub timeout_ms: u128,
}

/// The partition and offset at which each content of a topic was first seen, by its hash.
#[derive(Default)]
pub(super) struct Originals(HashMap<u64, (i32, i64)>);

/// A group's progress in a partition.
pub(super) struct Progress<'p> {
    pub group: &'p str,
    pub partition: &'p TopicPartition,
    pub committed: i64,
    /// Whether the fetches may include those of another group.
    pub is_shared: bool,
}

impl Lists {
    /// Looks for `record` among the `originals` of its topic.
    pub(super) fn compare(
        &mut self,
        partition: &TopicPartition,
        record: &Record,
        originals: &mut Originals,
    ) {
        // Deleting a key twice does no harm.
        if record.value.is_none() {
            return;
        }

        match originals.0.entry(content_of(record)) {
            Entry::Vacant(unseen) => {
                unseen.insert((partition.partition.get(), record.offset.get()));
            }
            Entry::Occupied(original) => {
                let (index, offset) = original.get();
                let duplicate = Duplicate {
                    record: format!("{partition}@{}", record.offset),
                    copy_of: format!("{}-{index}@{offset}", partition.topic),
                };
                if !push(&mut self.duplicates, duplicate) {
                    self.lacks(format!("only {LISTED_MAX} duplicates are listed"));
                }
            }
        }
    }

    /// Finds what a group has skipped or fetched again.
    pub(super) fn follow(&mut self, progress: &Progress, ledger: &[judge::Entry]) {
        #[derive(Clone, Copy, PartialEq)]
        enum Fate {
            Skipped,
            Redelivered,
            Other,
        }

        let mut fates = Vec::new();
        for entry in ledger {
            let fate = match entry.fetches.len() {
                0 if entry.offset() < progress.committed => Fate::Skipped,
                2.. if !progress.is_shared => Fate::Redelivered,
                _ => Fate::Other,
            };
            fates.push((entry.offset(), fate));
        }

        for alike in fates.chunk_by(|(_, left), (_, right)| left == right) {
            let (first, fate) = alike[0];
            let (last, _) = alike[alike.len() - 1];
            let list = match fate {
                Fate::Skipped => &mut self.skipped,
                Fate::Redelivered => &mut self.redelivered,
                Fate::Other => continue,
            };

            let stretch = Stretch {
                group: progress.group.to_owned(),
                partition: progress.partition.to_string(),
                first,
                last,
                records: alike.len(),
            };
            if !push(list, stretch) {
                self.lacks(format!(
                    "only {LISTED_MAX} stretches of each kind are listed"
                ));
            }
        }
    }

    /// Says once what the report lacks.
    pub(super) fn lacks(&mut self, sentence: String) {
        if !self.incomplete.contains(&sentence) {
            push(&mut self.incomplete, sentence);
        }
    }
}

/// Adds an item, unless the list is full.
fn push<T>(list: &mut Vec<T>, item: T) -> bool {
    let has_room = list.len() < LISTED_MAX;
    if has_room {
        list.push(item);
    }
    has_room
}

#[cfg(test)]
mod tests {
    use milena_types::{Offset, PartitionIndex, Timestamp, TopicName};

    use super::*;

    fn orders(index: i32) -> TopicPartition {
        TopicPartition {
            topic: TopicName::new("orders").unwrap(),
            partition: PartitionIndex(index),
        }
    }

    #[test]
    fn a_duplicate_may_be_in_another_partition_and_is_no_tombstone() {
        let records = [
            (0, "a", Some("1")),
            (0, "b", Some("1")),
            (0, "a", None),
            (1, "a", None),
            (1, "b", Some("1")),
        ];

        let mut lists = Lists::default();
        let mut originals = Originals::default();
        for (offset, (index, key, value)) in (0..).zip(records) {
            let record = Record {
                offset: Offset(offset),
                timestamp: Timestamp(offset),
                key: Some(key.into()),
                value: value.map(Into::into),
                headers: Vec::new(),
            };
            lists.compare(&orders(index), &record, &mut originals);
        }

        let duplicate = Duplicate {
            record: "orders-1@4".to_owned(),
            copy_of: "orders-0@1".to_owned(),
        };
        assert_eq!(lists.duplicates, [duplicate]);
    }
}
