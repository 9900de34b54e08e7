//! Damaged offsets: batches that were synced, but have since been corrupted. They stay in the log.
//! Reads of them return Kafka's error; all other offsets are served.

use std::collections::BTreeMap;
use std::ops::Range;

use milena_probe::{always, expensive};
use milena_types::Offset;

use crate::ReadError;

/// The damaged offset ranges, in order and not overlapping.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Damaged {
    ranges: Vec<Range<Offset>>,
    /// The positions of batches after damage in their segments, as far as known. These are hints.
    resumes: BTreeMap<Offset, u32>,
}

impl Damaged {
    /// Adds `range`.
    pub fn insert(&mut self, range: Range<Offset>) {
        always!(range.start < range.end);
        let mut merged = range;
        self.ranges.retain(|known| {
            let is_apart = known.end < merged.start || merged.end < known.start;
            if !is_apart {
                merged = known.start.min(merged.start)..known.end.max(merged.end);
            }
            is_apart
        });

        let index = self
            .ranges
            .partition_point(|known| known.start < merged.start);
        self.ranges.insert(index, merged);

        expensive!(
            self.ranges
                .is_sorted_by(|earlier, later| earlier.end <= later.start),
            "a read finds the next damage by a binary search"
        );
    }

    /// Adds the position in its segment of the batch at `offset`, which follows damage. Reads
    /// verify this hint.
    pub fn resume_at(&mut self, offset: Offset, position: u32) {
        self.resumes.insert(offset, position);
    }

    /// The last batch after damage that starts at or before `offset`, in the segment at `base`, and
    /// its position.
    pub(crate) fn resume_before(&self, base: Offset, offset: Offset) -> Option<(Offset, u32)> {
        if offset < base {
            return None;
        }

        let (offset, position) = self.resumes.range(base..=offset).next_back()?;
        Some((*offset, *position))
    }

    /// The positions of the batches after damage that start in `range`.
    pub(crate) fn resumes(&self, range: Range<Offset>) -> impl Iterator<Item = u32> {
        self.resumes.range(range).map(|(_, position)| *position)
    }

    /// The ranges, in order.
    pub fn ranges(&self) -> &[Range<Offset>] {
        &self.ranges
    }

    /// Whether all of `range` is already known to be damaged.
    pub fn covers(&self, range: &Range<Offset>) -> bool {
        self.ranges
            .iter()
            .any(|known| known.start <= range.start && range.end <= known.end)
    }

    /// Whether there is no damage.
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// Removes the damage from `end` on, because the log was truncated there.
    pub(crate) fn truncate(&mut self, end: Offset) {
        self.ranges.retain(|range| range.start < end);
        if let Some(last) = self.ranges.last_mut() {
            // records appended there later are not damaged
            last.end = last.end.min(end);
        }
        self.resumes.retain(|offset, _| *offset < end);
    }

    /// The end of a read that starts at `from`: the next damaged offset, or `below`.
    pub(crate) fn bound(&self, from: Offset, below: Offset) -> Result<Offset, ReadError> {
        let next = self.ranges.partition_point(|range| range.end <= from);
        match self.ranges.get(next) {
            Some(range) if range.start <= from && from < below => {
                let reason = format!("offsets {} to {} are damaged", range.start, range.end);
                Err(ReadError::Corrupt {
                    offset: from,
                    reason,
                })
            }
            Some(range) => Ok(below.min(range.start.max(from))),
            None => Ok(below),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn damaged(ranges: &[(i64, i64)]) -> Damaged {
        let mut damaged = Damaged::default();
        ranges
            .iter()
            .for_each(|(from, upto)| damaged.insert(Offset(*from)..Offset(*upto)));
        damaged
    }

    #[test]
    fn ranges_are_sorted_and_merged() {
        assert_eq!(
            damaged(&[(20, 30), (5, 8), (8, 10)]),
            damaged(&[(5, 10), (20, 30)])
        );
        assert_eq!(damaged(&[(5, 10), (20, 30), (9, 21)]), damaged(&[(5, 30)]));
    }

    #[test]
    fn truncation_removes_the_damage_above_it() {
        let mut cut = damaged(&[(5, 10), (20, 30), (40, 50)]);
        cut.truncate(Offset(25));
        assert_eq!(cut, damaged(&[(5, 10), (20, 25)]));
        cut.truncate(Offset(5));
        assert!(cut.is_empty());
    }

    #[test]
    fn a_read_ends_before_damage_and_cannot_start_in_it() {
        let damaged = damaged(&[(5, 10), (20, 30)]);
        let bound = |from, below| {
            damaged
                .bound(Offset(from), Offset(below))
                .map(Offset::get)
                .ok()
        };
        assert_eq!(bound(0, 100), Some(5));
        assert_eq!(bound(0, 3), Some(3));
        assert_eq!((bound(5, 100), bound(9, 100)), (None, None));
        assert_eq!((bound(10, 100), bound(30, 100)), (Some(20), Some(100)));
        assert_eq!(bound(25, 25), Some(25), "an empty read succeeds");
    }
}
