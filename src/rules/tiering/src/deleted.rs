//! Remembers which records were in segments that have been deleted from the store. That tells a gap
//! that a leader has made from one whose metadata is lost.

use std::collections::BTreeMap;
use std::ops::Range;

use milena_types::{LeaderEpoch, Offset};

use crate::history::History;
use crate::segment::RemoteSegment;

/// The offsets of deleted records, by their leader epoch. Ranges that touch are joined, so
/// retention leaves one range for each epoch.
#[derive(Clone, Debug, Default)]
pub(crate) struct Deleted {
    ranges: BTreeMap<LeaderEpoch, Vec<Range<Offset>>>,
    end: Offset,
}

impl Deleted {
    pub fn add(&mut self, segment: &RemoteSegment) {
        self.end = self.end.max(segment.end);

        let mut end = segment.end;
        for &(epoch, start) in segment.epochs.iter().rev() {
            let ranges = self.ranges.entry(epoch).or_default();
            let mut joined = start..end;
            for other in ranges.extract_if(.., |other| other.start <= end && start <= other.end) {
                joined = joined.start.min(other.start)..joined.end.max(other.end);
            }
            ranges.push(joined);
            end = start;
        }
    }

    /// The largest end offset of a deleted segment.
    pub fn end(&self) -> Offset {
        self.end
    }

    /// Whether a deleted segment had the record at `offset` of the log with `history`.
    pub fn contains(&self, history: &History, offset: Offset) -> bool {
        let ranges = history
            .epoch_at(offset)
            .and_then(|epoch| self.ranges.get(&epoch));
        ranges.is_some_and(|ranges| ranges.iter().any(|range| range.contains(&offset)))
    }
}
