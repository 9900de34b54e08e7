//! Chooses the log with which a partition goes on. Pure.
//!
//! The metadata may be older than the logs, so its ISR does not decide. The log with the highest
//! last epoch wins, and among those the longest. Two kinds of logs cannot win:
//!
//! 1. One that ends where another starts, or before. Only committed records are deleted, so it has
//!    nothing to add. Without this rule it would beat a log that retention has emptied.
//! 2. One that the metadata knows to be abandoned. Unlike in Raft, a leader commits records of earlier
//!    epochs without writing one of its own. So if A writes `x` in epoch 4, B writes `y` in epoch 5
//!    and fails, and A leads again, then `x` is committed although B has the higher epoch. Such a log
//!    has nothing from the metadata's epoch or later, and continues no log that was in sync then.

use milena_wire::messages::partition_record::PartitionRecord;

use crate::survey::Log;

/// A surviving log of the partition.
#[derive(Clone, Copy)]
pub(crate) struct Survivor<'a> {
    pub node: i32,
    pub log: &'a Log,
}

/// The best of `survivors`, which all end with the same record. Empty only if there is no survivor.
pub(crate) fn elect<'a>(
    partition: &PartitionRecord,
    survivors: &[Survivor<'a>],
) -> Vec<Survivor<'a>> {
    let mut candidates = survivors.to_vec();

    // Rule 1.
    let starts = survivors.iter().map(|survivor| survivor.log.start);
    let start = starts.max().unwrap_or(0);
    candidates.retain(|candidate| candidate.log.end > start || candidate.log.start == start);

    // Rule 2.
    let mut in_sync = candidates.clone();
    in_sync.retain(|candidate| candidate.was_in_sync(partition));
    if !in_sync.is_empty() {
        candidates.retain(|Survivor { log, .. }| {
            log.last_epoch() >= Some(partition.leader_epoch)
                || in_sync.iter().any(|known| known.log.vouches_for(log))
        });
    }

    // A node that is not a replica wins only with more records: the metadata missed a reassignment.
    // A lower start would bring deleted records back.
    let rank = |Survivor { node, log }: &Survivor| {
        (
            log.last_epoch(),
            log.end,
            partition.replicas.contains(node),
            log.start,
        )
    };
    let best = candidates.iter().map(rank).max();
    candidates.retain(|candidate| Some(rank(candidate)) == best);
    candidates
}

impl Survivor<'_> {
    /// Whether it had all committed records when the metadata ended.
    pub(crate) fn was_in_sync(&self, partition: &PartitionRecord) -> bool {
        let eligible = partition.eligible_leader_replicas.as_deref();
        partition.isr.contains(&self.node) || eligible.unwrap_or_default().contains(&self.node)
    }
}

impl Log {
    pub(crate) fn last_epoch(&self) -> Option<i32> {
        self.epoch_before(self.end)
    }

    /// Whether `other` could follow this log without a truncation.
    pub(crate) fn continues(&self, other: &Log) -> bool {
        let has_nothing_to_compare = other.end <= self.start || other.epochs.is_empty();
        other.end <= self.end
            && (has_nothing_to_compare || self.epoch_before(other.end) == other.last_epoch())
    }

    /// Whether `other` is seen to have this log's history. Deleted records cannot show that.
    fn vouches_for(&self, other: &Log) -> bool {
        let was_emptied = self.start > 0 && self.start == self.end;
        other.continues(self) && (!was_emptied || other.start == self.start)
    }

    fn epoch_before(&self, offset: i64) -> Option<i32> {
        let (epoch, _) = self.epochs.iter().rfind(|(_, start)| *start < offset)?;
        Some(*epoch)
    }
}
