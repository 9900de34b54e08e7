//! Compares what was acknowledged with what is read. Pure.
//!
//! An acknowledgement promises that a batch is at a certain offset. The reader must find it there,
//! no batch twice, and the batches of a connection in the order in which they were sent. A batch
//! whose request failed may be in the log or not. A batch can be read before its acknowledgement
//! arrives, so whichever comes first waits for the other, and then both are forgotten.

use std::collections::{BTreeMap, VecDeque};

use milena_types::Offset;

use crate::batches::{BatchId, Content};

/// How many faults are described. The others are only counted.
const EXAMPLES_MAX: usize = 10;

pub struct Ledger {
    partitions: Vec<Partition>,
    /// Whether other producers may write to the topic.
    allows_foreign: bool,
    /// How many of the newest batches of a partition are checked.
    checked_max: usize,
    findings: Findings,
}

/// The result so far. All counts are batches.
#[derive(Clone, Default)]
pub struct Findings {
    pub acknowledged: u64,
    /// Acknowledged, and read with the right bytes at the right offset.
    pub checked: u64,
    /// Acknowledged, but not among the newest, or deleted by retention before they were read.
    pub skipped: u64,
    /// Whether retention has overtaken a reader.
    pub was_overtaken: bool,
    pub faults: u64,
    /// The first faults.
    pub examples: Vec<String>,
}

#[derive(Default)]
struct Partition {
    /// The next offset to read.
    position: Offset,
    /// The reader has jumped to this offset, and may not have seen what is below it.
    skipped_below: Offset,
    /// Acknowledged and not read yet, by offset.
    unread: VecDeque<(Offset, BatchId)>,
    /// Read and not acknowledged yet.
    unacknowledged: BTreeMap<Offset, BatchId>,
    /// The number of the last batch that was read, for each connection.
    last_read: BTreeMap<u32, u64>,
}

impl Findings {
    fn fault(&mut self, partition: usize, offset: Offset, what: &str) {
        self.faults += 1;
        if self.examples.len() < EXAMPLES_MAX {
            self.examples
                .push(format!("partition {partition}, offset {offset}: {what}"));
        }
    }

    fn lost(&mut self, partition: usize, offset: Offset) {
        self.fault(partition, offset, "an acknowledged batch is not there");
    }
}

impl Ledger {
    /// `starts` has the end of each partition before the run.
    pub fn new(starts: &[Offset], allows_foreign: bool, checked_max: usize) -> Ledger {
        let mut partitions = Vec::new();
        for start in starts {
            partitions.push(Partition {
                position: *start,
                ..Partition::default()
            });
        }

        Ledger {
            partitions,
            allows_foreign,
            checked_max,
            findings: Findings::default(),
        }
    }

    pub fn findings(&self) -> &Findings {
        &self.findings
    }

    /// The next offset to read in a partition.
    pub fn position(&self, index: usize) -> Offset {
        self.partitions[index].position
    }

    /// A broker has acknowledged batch `id` at `offset`.
    pub fn acknowledge(&mut self, index: usize, offset: Offset, id: BatchId) {
        let partition = &mut self.partitions[index];
        self.findings.acknowledged += 1;

        if offset < partition.position {
            match partition.unacknowledged.remove(&offset) {
                Some(read) if read == id => self.findings.checked += 1,
                None if offset < partition.skipped_below => self.findings.skipped += 1,
                _ => self.findings.lost(index, offset),
            }
            return;
        }

        // The acknowledgements of several connections arrive almost in order, so search from the end.
        let unread = &mut partition.unread;
        let before = unread.iter().rposition(|(other, _)| *other <= offset);
        unread.insert(before.map_or(0, |at| at + 1), (offset, id));

        if unread.len() > self.checked_max {
            let (oldest_checked, _) = unread[unread.len() - self.checked_max];
            self.skip_to(index, oldest_checked);
        }
    }

    /// A reader has fetched the batch from `offset` to before `next`. Returns false if it was read
    /// before: when a leader changes, two readers may fetch from the same position.
    pub fn read(&mut self, index: usize, offset: Offset, next: Offset, content: Content) -> bool {
        let partition = &mut self.partitions[index];
        let findings = &mut self.findings;
        if next <= partition.position {
            return false;
        }
        partition.position = next;

        let mut unmatched = None;
        match content {
            Content::Written(stamp) => {
                let BatchId { connection, number } = stamp.id;
                let last = partition.last_read.insert(connection, number);
                if last.is_some_and(|last| number <= last) {
                    findings.fault(index, offset, "a batch is repeated or out of order");
                }
                unmatched = Some(stamp.id);
            }
            Content::Foreign if self.allows_foreign => {}
            Content::Foreign => findings.fault(index, offset, "this run did not write the batch"),
            Content::Damaged => findings.fault(index, offset, "a batch is damaged"),
        }

        while let Some(&(promised, id)) = partition.unread.front()
            && promised < next
        {
            partition.unread.pop_front();
            if promised == offset && unmatched == Some(id) {
                findings.checked += 1;
                unmatched = None;
            } else {
                findings.lost(index, promised);
            }
        }

        if let Some(id) = unmatched {
            partition.unacknowledged.insert(offset, id);
        }
        true
    }

    /// The partition now begins at `log_start`. Returns whether that moves its position.
    pub fn expire(&mut self, index: usize, log_start: Offset) -> bool {
        if log_start <= self.partitions[index].position {
            return false;
        }

        self.findings.was_overtaken = true;
        self.skip_to(index, log_start);
        true
    }

    fn skip_to(&mut self, index: usize, offset: Offset) {
        let partition = &mut self.partitions[index];
        partition.position = offset;
        partition.skipped_below = offset;

        while let Some(&(promised, _)) = partition.unread.front()
            && promised < offset
        {
            partition.unread.pop_front();
            self.findings.skipped += 1;
        }
    }

    /// Whether all acknowledged batches are accounted for, and each partition is read to its offset
    /// in `ends`, because a repeated batch may follow the last acknowledged one.
    pub fn has_read_to(&self, ends: &[Offset]) -> bool {
        let mut partitions = self.partitions.iter().zip(ends);
        partitions.all(|(partition, end)| partition.unread.is_empty() && partition.position >= *end)
    }

    /// Nothing more can be read, so each acknowledged batch that is still unread is a fault.
    pub fn give_up(&mut self) {
        for (index, partition) in self.partitions.iter_mut().enumerate() {
            for (offset, _) in partition.unread.drain(..) {
                self.findings
                    .fault(index, offset, "an acknowledged batch cannot be read");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Instant;

    use super::*;
    use crate::batches::Stamp;

    /// Events in one partition, with batches of ten records: an offset, and a batch's number.
    #[derive(Clone, Copy)]
    enum Event {
        Ack(i64, u64),
        Read(i64, u64),
        Other(i64, Content),
        Expire(i64),
    }
    use Event::{Ack, Expire, Other, Read};

    fn findings(checked_max: usize, events: &[Event]) -> Findings {
        let id = |number| BatchId {
            connection: 0,
            number,
        };

        let mut ledger = Ledger::new(&[Offset::ZERO], false, checked_max);
        for event in events {
            match *event {
                Ack(at, number) => ledger.acknowledge(0, Offset(at), id(number)),
                Read(at, number) => {
                    let stamp = Stamp {
                        id: id(number),
                        due: Instant(0),
                    };
                    ledger.read(0, Offset(at), Offset(at + 10), Content::Written(stamp));
                }
                Other(at, content) => {
                    ledger.read(0, Offset(at), Offset(at + 10), content);
                }
                Expire(at) => assert!(ledger.expire(0, Offset(at))),
            }
        }

        ledger.give_up();
        ledger.findings
    }

    #[test]
    fn a_correct_log_has_no_faults() {
        let all = usize::MAX;
        let cases: [(usize, &[Event], u64, u64); 5] = [
            (all, &[Ack(0, 1), Read(0, 1), Read(10, 2), Ack(10, 2)], 2, 0),
            // The first request has failed, but its batch is in the log.
            (all, &[Ack(10, 2), Read(0, 1), Read(10, 2)], 1, 0),
            // Two readers fetch the same batch.
            (all, &[Ack(0, 1), Read(0, 1), Read(0, 1)], 1, 0),
            (
                all,
                &[Ack(0, 1), Expire(20), Ack(10, 2), Ack(20, 3), Read(20, 3)],
                1,
                2,
            ),
            (1, &[Ack(10, 2), Ack(20, 3), Ack(0, 1), Read(20, 3)], 1, 2),
        ];

        for (checked_max, events, checked, skipped) in cases {
            let found = findings(checked_max, events);
            assert_eq!(found.examples, Vec::<String>::new());
            assert_eq!((found.checked, found.skipped), (checked, skipped));
        }
    }

    #[test]
    fn each_kind_of_fault_is_found() {
        let cases: [(&[Event], &str); 9] = [
            (
                &[Ack(0, 1), Ack(10, 2), Read(10, 2)],
                "offset 0: an acknowledged batch is not there",
            ),
            (
                &[Read(10, 2), Ack(0, 1)],
                "offset 0: an acknowledged batch is not there",
            ),
            (
                &[Read(0, 2), Ack(0, 1)],
                "offset 0: an acknowledged batch is not there",
            ),
            // A new leader has lost a batch, and gives its offset to the next one.
            (
                &[Ack(0, 1), Ack(0, 2), Read(0, 2)],
                "offset 0: an acknowledged batch is not there",
            ),
            (
                &[Ack(0, 1)],
                "offset 0: an acknowledged batch cannot be read",
            ),
            (
                &[Ack(0, 1), Read(0, 1), Read(10, 1)],
                "offset 10: a batch is repeated or out of order",
            ),
            (
                &[Read(0, 2), Read(10, 1)],
                "offset 10: a batch is repeated or out of order",
            ),
            (
                &[Other(0, Content::Damaged)],
                "offset 0: a batch is damaged",
            ),
            (
                &[Other(0, Content::Foreign)],
                "offset 0: this run did not write the batch",
            ),
        ];

        for (events, fault) in cases {
            let found = findings(usize::MAX, events);
            assert_eq!(found.examples, [format!("partition 0, {fault}")]);
        }
    }
}
