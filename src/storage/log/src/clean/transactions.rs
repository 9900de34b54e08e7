//! The transactions that a cleaning reads: which were aborted, and when their markers can be
//! removed. Pure.
//!
//! The records of aborted transactions are removed. A marker stays as long as any batch of its
//! transaction, even an empty one. Without the marker, the batches would become part of the
//! producer's next transaction, or of one that never ends (KAFKA-14055: a marker is not a keyed
//! record).

use std::collections::{BTreeMap, BTreeSet};

use milena_batch::{Batch, BatchError, BatchHeader, ControlRecordType, Limits, read_control};
use milena_machine::SharedMap;
use milena_probe::{always, expensive};
use milena_types::{Offset, ProducerId};

use crate::segment::txn_index::AbortedTxn;

/// The meaning of a control batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Marker {
    /// The transaction was aborted.
    Abort,
    /// The transaction was committed.
    Commit,
    /// Compaction has removed the marker but kept the batch.
    Gone,
    /// Another control record.
    Other,
}

impl Marker {
    /// Reads the control batch `batch`.
    pub fn of(batch: &Batch) -> Result<Marker, BatchError> {
        let Some(record) = batch.records(&Limits::default())?.next() else {
            return Ok(Marker::Gone);
        };

        Ok(match read_control(&record?)?.kind {
            ControlRecordType::Abort => Marker::Abort,
            ControlRecordType::Commit => Marker::Commit,
            _ => Marker::Other,
        })
    }
}

/// Finds the aborted and the open transactions from all batch headers of a log, in order. It uses
/// what earlier cleanings left, so a transaction may begin later here than in a transaction index.
#[derive(Default, Debug)]
pub struct Survey {
    open: BTreeMap<ProducerId, Offset>,
    aborted: Vec<AbortedTxn>,
}

impl Survey {
    /// A survey that begins where the transactions `open` have begun already.
    pub fn within(open: &SharedMap<Offset, ProducerId>) -> Survey {
        Survey {
            open: open
                .iter()
                .map(|(first, producer)| (*producer, *first))
                .collect(),
            aborted: Vec::new(),
        }
    }

    /// The aborted transactions so far, in the order of their markers.
    pub fn aborted(&self) -> &[AbortedTxn] {
        &self.aborted
    }

    /// Adds the next data batch.
    pub fn data(&mut self, header: &BatchHeader) {
        if header.attributes.is_transactional() {
            self.open
                .entry(header.producer_id)
                .or_insert(header.base_offset);
        }
    }

    /// Adds the next control batch, which contains `marker`.
    pub fn control(&mut self, header: &BatchHeader, marker: Marker) {
        let Some(first_offset) = self.open.remove(&header.producer_id) else {
            return;
        };

        if marker == Marker::Abort {
            expensive!(
                self.aborted
                    .last()
                    .is_none_or(|last| last.last_offset < header.base_offset),
                "a survey reads each marker once, and in order"
            );
            self.aborted.push(AbortedTxn {
                producer_id: header.producer_id,
                first_offset,
                last_offset: header.last_offset(),
                last_stable_offset: self.first_undecided().unwrap_or(header.next_offset()),
            });
        }
    }

    /// The first offset of the transactions that are still open.
    pub fn first_undecided(&self) -> Option<Offset> {
        self.open.values().min().copied()
    }

    /// Starts a pass over the log with these transactions.
    pub fn into_transactions(mut self) -> Transactions {
        self.aborted.sort_unstable_by_key(|txn| txn.first_offset);
        Transactions {
            aborted: self.aborted,
            next: 0,
            in_aborted: BTreeMap::new(),
            in_committed: BTreeSet::new(),
        }
    }
}

/// The state of the transactions at the current position of a pass over the log.
#[derive(Clone, Debug)]
pub struct Transactions {
    aborted: Vec<AbortedTxn>,
    next: usize,
    /// Aborted transactions that have begun, and whether one of their batches was read.
    in_aborted: BTreeMap<ProducerId, (AbortedTxn, bool)>,
    in_committed: BTreeSet<ProducerId>,
}

impl Transactions {
    /// Adds the next data batch. Returns whether it belongs to an aborted transaction, so that its
    /// records are removed.
    pub fn data(&mut self, header: &BatchHeader) -> bool {
        self.begin_up_to(header);
        if !header.attributes.is_transactional() {
            return false;
        }

        match self.in_aborted.get_mut(&header.producer_id) {
            Some((_, has_batch)) => {
                *has_batch = true;
                true
            }
            None => {
                self.in_committed.insert(header.producer_id);
                false
            }
        }
    }

    /// Adds the next control batch. Returns whether no batch of its transaction was read, so that
    /// the marker can be removed after its delete horizon, and the aborted transaction that it ends
    /// if readers still need to know about it.
    pub fn control(&mut self, header: &BatchHeader, marker: Marker) -> (bool, Option<AbortedTxn>) {
        self.begin_up_to(header);
        match marker {
            Marker::Abort => match self.in_aborted.remove(&header.producer_id) {
                Some((aborted, true)) => (false, Some(aborted)),
                _ => (true, None),
            },
            Marker::Commit => (!self.in_committed.remove(&header.producer_id), None),
            Marker::Gone => (true, None),
            Marker::Other => (false, None),
        }
    }

    /// Begins the aborted transactions that start at or before this batch. A pass may start
    /// anywhere in the log, so transactions that ended before this batch are skipped.
    fn begin_up_to(&mut self, header: &BatchHeader) {
        while let Some(aborted) = self.aborted.get(self.next)
            && aborted.first_offset <= header.last_offset()
        {
            self.next += 1;
            if aborted.last_offset >= header.base_offset {
                let before = self
                    .in_aborted
                    .insert(aborted.producer_id, (*aborted, false));
                always!(
                    before.is_none(),
                    "a producer has one open transaction at a time"
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_batch::{BatchBuilder, Compression, EndMarker};
    use milena_types::{ProducerEpoch, Sequence, Timestamp};

    use super::*;

    fn batch(base: i64, marker: Option<EndMarker>) -> Batch {
        let mut builder = BatchBuilder::new(Compression::None)
            .producer(ProducerId(1), ProducerEpoch(0), Sequence(0))
            .transactional(true);
        match marker {
            Some(marker) => builder.append_control(Timestamp(0), marker.kind(), &marker.value()),
            None => builder.append(Timestamp(0), Some(b"k"), None, &[]),
        };
        Batch::parse(builder.build(Offset(base))).unwrap()
    }

    /// The producer has an aborted transaction at 0 to 1, and a committed one at 2 to 3.
    fn log() -> [(Batch, Option<Marker>); 4] {
        let end = |committed| {
            Some(EndMarker {
                committed,
                coordinator_epoch: 1,
            })
        };
        [
            (batch(0, None), None),
            (batch(1, end(false)), Some(Marker::Abort)),
            (batch(2, None), None),
            (batch(3, end(true)), Some(Marker::Commit)),
        ]
    }

    fn discarded_from(start: usize) -> Vec<Offset> {
        let mut survey = Survey::default();
        for (batch, marker) in &log() {
            match marker {
                Some(marker) => survey.control(&batch.header, *marker),
                None => survey.data(&batch.header),
            }
        }

        assert_eq!(survey.first_undecided(), None);
        let mut walk = survey.into_transactions();
        let mut discarded = Vec::new();
        for (batch, marker) in &log()[start..] {
            match marker {
                Some(marker) => drop(walk.control(&batch.header, *marker)),
                None if walk.data(&batch.header) => discarded.push(batch.header.base_offset),
                None => {}
            }
        }

        discarded
    }

    #[test]
    fn a_pass_that_starts_after_an_aborted_transaction_ignores_it() {
        assert_eq!(discarded_from(0), [Offset(0)]);
        assert_eq!(discarded_from(1), []);
        assert_eq!(
            discarded_from(2),
            [],
            "the aborted transaction ended before"
        );
    }
}
