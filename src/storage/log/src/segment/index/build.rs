//! Builds both indexes of a segment, batch by batch, by Kafka's rules. Appending and recovery use
//! the same code, so a rebuilt index is identical to the original.
//!
//! Unlike in Kafka, the batches on both sides of a hole get the same entry twice (see `witness`).

use milena_batch::{BatchHeader, MAGIC};
use milena_probe::{always, expensive};
use milena_types::{Offset, Timestamp};

use super::{Growing, OffsetEntry, TimeEntry, relative};

/// How often the offset index has the entry of a batch beside a hole.
pub(crate) const HOLE_COPIES: usize = 2;
/// Holes add no entries to an index of this length, so that it stays within the default of
/// `segment.index.bytes`.
const ENTRIES_FOR_HOLES_MAX: usize = 1_000_000;

/// The facts about a batch that the indexes need.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchShape {
    /// The position of the batch in the segment's file.
    pub position: u32,
    /// Its bytes.
    pub len: u32,
    /// Its last offset.
    pub last_offset: Offset,
    /// Its largest timestamp.
    pub max_timestamp: Timestamp,
}

impl BatchShape {
    /// The facts about the batch with this header at `position`.
    pub(crate) fn of(position: u32, header: &BatchHeader) -> BatchShape {
        BatchShape {
            position,
            len: header.total_len() as u32,
            last_offset: header.last_offset(),
            max_timestamp: header.max_timestamp,
        }
    }
}

/// The indexes of a segment that can be appended to.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexBuilder {
    base: Offset,
    interval: u32,
    /// Bytes of batches since the last entry of the offset index.
    since_entry: u64,
    /// The last batch, unless the index was resumed after it.
    previous: Option<BatchShape>,
    offsets: Growing<OffsetEntry>,
    times: Growing<TimeEntry>,
    first_timestamp: Option<Timestamp>,
    max: Option<(Timestamp, Offset)>,
    /// Whether `max` comes from the batches alone, and not from an index file.
    is_max_confirmed: bool,
}

impl IndexBuilder {
    /// The indexes of an empty segment at `base`, with an entry about every `interval` bytes.
    pub fn new(base: Offset, interval: u32) -> IndexBuilder {
        IndexBuilder {
            base,
            interval,
            since_entry: 0,
            previous: None,
            offsets: Growing::default(),
            times: Growing::default(),
            first_timestamp: None,
            max: None,
            is_max_confirmed: true,
        }
    }

    /// Restores the indexes of a closed segment of `size` bytes from its index files and the
    /// timestamp of its first batch. The entry that `finish` added is removed, so that further
    /// appends give the same index as without the interruption.
    pub fn resume(
        base: Offset,
        interval: u32,
        (offsets, times): (&[OffsetEntry], &[TimeEntry]),
        size: u32,
        first_timestamp: Option<Timestamp>,
    ) -> IndexBuilder {
        let mut index = IndexBuilder::new(base, interval);
        for entry in offsets {
            index.offsets.push(*entry);
        }
        index.max = times
            .last()
            .map(|last| (last.timestamp, base.plus(i64::from(last.relative_offset))));
        index.is_max_confirmed = size == 0;

        // a time entry that was written with an offset entry has no later offset than it; any other
        // was added by `finish`
        let last_indexed = offsets.last();
        let mut times = times;
        if let Some((last_time, earlier)) = times.split_last()
            && last_indexed.is_none_or(|last| last_time.relative_offset > last.relative_offset)
        {
            times = earlier;
        }
        for entry in times {
            index.times.push(*entry);
        }

        index.since_entry = u64::from(size - last_indexed.map_or(0, |last| last.position));
        index.first_timestamp = first_timestamp;
        index
    }

    /// Adds the next batch of the segment, which has this header at `position`.
    pub(crate) fn add(&mut self, position: u32, header: &BatchHeader) {
        let batch = BatchShape::of(position, header);
        expensive!(
            self.previous
                .is_none_or(|previous| previous.position + previous.len <= position),
            "batches do not overlap in their segment"
        );
        let expected = match self.previous {
            Some(previous) => previous.last_offset.next(),
            None if position == 0 => self.base,
            None => header.base_offset,
        };
        let marks_hole = header.base_offset > expected
            && header.magic == MAGIC
            && self.offsets.len() < ENTRIES_FOR_HOLES_MAX;

        if marks_hole && let Some(previous) = self.previous {
            self.push_entries(previous, HOLE_COPIES);
        }
        self.batch(batch);
        if marks_hole {
            self.push_entries(batch, HOLE_COPIES);
        }
    }

    /// Adds the next batch of the segment, without regard to holes.
    pub fn batch(&mut self, batch: BatchShape) {
        always!(batch.last_offset >= self.base);
        if self.first_timestamp.is_none() {
            self.first_timestamp = Some(batch.max_timestamp);
        }

        // a batch without a timestamp does not change the largest one
        if batch.max_timestamp > self.max.map_or(Timestamp::NONE, |(timestamp, _)| timestamp) {
            self.max = Some((batch.max_timestamp, batch.last_offset));
        }

        if self.since_entry > u64::from(self.interval) {
            self.push_entries(batch, 1);
        } else {
            self.since_entry += u64::from(batch.len);
        }
        self.previous = Some(batch);
    }

    /// Gives the last batch a time entry and `copies` of its offset entry, unless it has them.
    fn push_entries(&mut self, batch: BatchShape, copies: usize) {
        let entry = OffsetEntry {
            relative_offset: relative(self.base, batch.last_offset),
            position: batch.position,
        };
        let present = (0..self.offsets.len())
            .rev()
            .take_while(|number| self.offsets.get(*number) == entry)
            .count();
        if let Some(last) = self.offsets.last().filter(|last| *last != entry) {
            always!(last.relative_offset < entry.relative_offset);
            always!(last.position < entry.position);
        }

        // Kafka's tools take a second entry of zeroes for the end of the index.
        let is_zero = entry.position == 0 && entry.relative_offset == 0;
        let copies = if is_zero { 1 } else { copies };
        for _ in present..copies {
            self.offsets.push(entry);
        }
        self.push_time_entry();
        self.since_entry = u64::from(batch.len);
    }

    /// Adds the largest timestamp to the time index, because the segment is complete.
    pub fn finish(&mut self) {
        self.push_time_entry();
    }

    /// Adds the largest timestamp to the time index, unless that has it already.
    fn push_time_entry(&mut self) {
        let Some((timestamp, offset)) = self.max else {
            return;
        };

        if self
            .times
            .last()
            .is_none_or(|last| timestamp > last.timestamp)
        {
            self.times.push(TimeEntry {
                timestamp,
                relative_offset: relative(self.base, offset),
            });
        }
    }

    /// Whether [`IndexBuilder::max`] comes from the batches alone, and not from an index file.
    pub(crate) fn is_max_confirmed(&self) -> bool {
        self.is_max_confirmed
    }

    /// Replaces [`IndexBuilder::max`] by what the batches say.
    pub(crate) fn confirm_max(&mut self, max: (Timestamp, Offset)) {
        self.max = Some(max);
        self.is_max_confirmed = true;
    }

    /// The segment's base offset.
    pub fn base(&self) -> Offset {
        self.base
    }

    /// Offset → position.
    pub fn offsets(&self) -> &Growing<OffsetEntry> {
        &self.offsets
    }

    /// Timestamp → offset.
    pub fn times(&self) -> &Growing<TimeEntry> {
        &self.times
    }

    /// The largest timestamp of the first batch; `None` in an empty segment.
    pub fn first_timestamp(&self) -> Option<Timestamp> {
        self.first_timestamp
    }

    /// The largest timestamp, and the last offset of the first batch that has it.
    pub fn max(&self) -> Option<(Timestamp, Offset)> {
        self.max
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(position: u32, last_offset: i64, max_timestamp: i64) -> BatchShape {
        BatchShape {
            position,
            len: 60,
            last_offset: Offset(last_offset),
            max_timestamp: Timestamp(max_timestamp),
        }
    }

    #[test]
    fn an_entry_is_added_after_more_than_the_interval() {
        let mut index = IndexBuilder::new(Offset(100), 100);
        for n in 0..6 {
            index.batch(batch(n * 60, 100 + i64::from(n), 1000 + i64::from(n % 3)));
        }

        let entries: Vec<_> = index
            .offsets()
            .iter()
            .map(|e| (e.relative_offset, e.position))
            .collect();
        assert_eq!(entries, [(2, 120), (4, 240)]);

        let times: Vec<_> = index
            .times()
            .iter()
            .map(|e| (e.timestamp.get(), e.relative_offset))
            .collect();
        assert_eq!(
            times,
            [(1002, 2)],
            "the time index gets an entry only for a larger timestamp"
        );
        assert_eq!(index.max(), Some((Timestamp(1002), Offset(102))));
        assert_eq!(index.first_timestamp(), Some(Timestamp(1000)));
    }

    #[test]
    fn finishing_adds_the_newest_timestamp_once() {
        let mut index = IndexBuilder::new(Offset(0), 100);
        index.batch(batch(0, 0, 7));
        assert!(index.times().is_empty());
        index.finish();
        index.finish();

        let times: Vec<_> = index.times().iter().collect();
        assert_eq!(
            times,
            [TimeEntry {
                timestamp: Timestamp(7),
                relative_offset: 0
            }]
        );
    }

    #[test]
    fn batches_without_timestamps_leave_the_time_index_empty() {
        let mut index = IndexBuilder::new(Offset(0), 0);
        for n in 0..3 {
            index.batch(batch(n * 60, i64::from(n), -1));
        }

        index.finish();
        assert!(index.times().is_empty());
        assert_eq!((index.max(), index.offsets().len()), (None, 2));
    }
}
