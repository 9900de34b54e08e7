//! Counts the records that brokers acknowledge to any client, and those of them that the checks do
//! not judge. A record is judged while the model holds the answers about its partition against it.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::{Offset, TopicIdPartition};

use crate::cluster::{CallResult, NodeCall};

/// How much of a run the checks have covered.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Extent {
    /// The records that were acknowledged to all clients, and how many of them were judged.
    pub records: Acknowledged,
    /// Partitions that the model has stopped following.
    pub forgotten: u64,
    /// Losses of committed records that had an excuse, and after which the model has gone on.
    pub rewinds: u64,
    /// How often each kind of request between nodes has had each result.
    pub between_nodes: BTreeMap<(NodeCall, CallResult), u64>,
}

/// Why the checks do not judge a record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Unjudged {
    /// Faults have destroyed more than Milena promises to survive.
    BeyondPromises,
    /// It was lost with an excuse, or the model could not follow such a loss in its partition.
    Lost,
    /// The model does not know what its partition holds, as after a restore.
    UnknownLog,
    /// Its cluster may hold copies. A drill checks its own records.
    Copies,
}

impl Unjudged {
    /// The reason in a few words.
    pub fn name(self) -> &'static str {
        match self {
            Unjudged::BeyondPromises => "beyond the promises",
            Unjudged::Lost => "after an excused loss",
            Unjudged::UnknownLog => "in logs that the model does not know",
            Unjudged::Copies => "in clusters with copies",
        }
    }
}

/// Counts of the records that were acknowledged to all clients.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Acknowledged {
    /// All of them. A retry does not count again.
    pub all: u64,
    /// Those that were judged when they were acknowledged.
    pub judged_at_first: u64,
    /// Those that were not judged until the end of the run, by the first reason.
    pub unjudged: BTreeMap<Unjudged, u64>,
}

impl Acknowledged {
    /// Those that were judged from their acknowledgement to the end of the run.
    pub fn judged(&self) -> u64 {
        self.all - self.unjudged.values().sum::<u64>()
    }
}

/// The acknowledged records of one cluster.
#[derive(Default)]
pub(super) struct Coverage {
    /// The first offset of each batch, with its producer and its sequence.
    batches: BTreeSet<(TopicIdPartition, Offset, (i64, i32))>,
    /// The batches that are still judged: their first offsets, and how many records they have.
    judged: BTreeMap<TopicIdPartition, Vec<(Offset, u64)>>,
}

impl Coverage {
    /// Counts a batch of this many `records`, unless it was acknowledged before.
    pub(super) fn add(
        &mut self,
        batch: (TopicIdPartition, Offset, (i64, i32)),
        records: u64,
        unjudged: Option<Unjudged>,
        counts: &mut Acknowledged,
    ) {
        if !self.batches.insert(batch) {
            return;
        }

        counts.all += records;
        match unjudged {
            Some(reason) => *counts.unjudged.entry(reason).or_default() += records,
            None => {
                counts.judged_at_first += records;
                let (id, offset, _) = batch;
                self.judged.entry(id).or_default().push((offset, records));
            }
        }
    }

    /// Counts the records of the partitions that are no longer judged.
    pub(super) fn review(
        &mut self,
        unjudged: impl Fn(TopicIdPartition) -> Option<Unjudged>,
        counts: &mut Acknowledged,
    ) {
        self.judged.retain(|id, batches| {
            let Some(reason) = unjudged(*id) else {
                return true;
            };
            let records: u64 = batches.iter().map(|(_, records)| records).sum();
            *counts.unjudged.entry(reason).or_default() += records;
            false
        });
    }

    /// Counts the records of the partition `id` that were lost: those from the offset `first` on.
    pub(super) fn lose(&mut self, id: TopicIdPartition, first: Offset, counts: &mut Acknowledged) {
        let batches = self.judged.entry(id).or_default();
        for (_, records) in batches.extract_if(.., |(offset, _)| *offset >= first) {
            *counts.unjudged.entry(Unjudged::Lost).or_default() += records;
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, TopicId};

    use super::*;

    #[test]
    fn records_count_once_and_stop_being_judged_with_their_partition() {
        let id = |index| TopicIdPartition {
            topic_id: TopicId::ZERO,
            partition: PartitionIndex(index),
        };
        let batch = |index, offset| (id(index), Offset(offset), (1, 0));
        let mut coverage = Coverage::default();
        let mut counts = Acknowledged::default();

        coverage.add(batch(0, 0), 3, None, &mut counts);
        coverage.add(batch(0, 0), 3, None, &mut counts);
        coverage.add(batch(1, 0), 4, None, &mut counts);
        assert_eq!((counts.all, counts.judged()), (7, 7));

        let lost = Some(Unjudged::Lost);
        for _ in 0..2 {
            coverage.review(|one| lost.filter(|_| one == id(1)), &mut counts);
        }
        coverage.add(batch(1, 4), 1, lost, &mut counts);
        assert_eq!(
            (counts.all, counts.judged_at_first, counts.judged()),
            (8, 7, 3)
        );

        coverage.add(batch(0, 3), 2, None, &mut counts);
        coverage.lose(id(0), Offset(3), &mut counts);
        assert_eq!((counts.all, counts.judged()), (10, 3));
    }
}
