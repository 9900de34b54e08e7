//! Compares a segment with the log of a replica, by their leader epochs.

use milena_types::{LeaderEpoch, Offset};

use crate::segment::RemoteSegment;

/// The offsets and leader epochs of a replica's log, over both tiers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct History {
    /// The log start offset.
    pub start: Offset,
    /// The log end offset.
    pub end: Offset,
    /// The leader epochs, each with its first offset; ascending.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
}

impl History {
    /// The offset up to which `segment` has the records of this log; its start if it has none.
    ///
    /// One leader writes all records of an epoch, so two logs that share an epoch are equal up to
    /// where the first of them leaves it (KIP-101). Only after an unclean election is the result
    /// below the end of a segment that this log has passed.
    pub fn shared_end(&self, segment: &RemoteSegment) -> Offset {
        let mut end_in_segment = segment.end;
        for (epoch, start) in segment.epochs.iter().rev() {
            if let Some(end_in_log) = self.end_of(*epoch) {
                return end_in_segment.min(end_in_log).max(segment.start);
            }
            end_in_segment = *start;
        }

        segment.start
    }

    /// The leader epoch of the record at `offset`, or the one in which the log will write it.
    pub(crate) fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.entry_at(offset).map(|(epoch, _)| epoch)
    }

    /// Like `epoch_at`, with the first offset of that epoch.
    pub(crate) fn entry_at(&self, offset: Offset) -> Option<(LeaderEpoch, Offset)> {
        let begun = self.epochs.partition_point(|(_, start)| *start <= offset);
        self.epochs[..begun].last().copied()
    }

    fn end_of(&self, epoch: LeaderEpoch) -> Option<Offset> {
        let found = self
            .epochs
            .binary_search_by_key(&epoch, |(known, _)| *known);
        let next = self.epochs.get(found.ok()? + 1);
        Some(next.map_or(self.end, |(_, start)| *start))
    }
}
