//! The two sparse indexes of a segment: offset → position, and timestamp → offset. Pure, except for
//! `files`.
//!
//! The indexes are derived from the batches. Appending and recovery use the same code, so the
//! results are identical. The indexes of the active segment are in memory. Kafka's index files are
//! written when the segment is rolled or the log is closed, and are synced before the recovery
//! point passes the segment. From then on, lookups read the files.

mod build;
mod files;
mod grow;

use milena_types::{Offset, Timestamp};

pub(crate) use build::HOLE_COPIES;
pub use build::{BatchShape, IndexBuilder};
pub(crate) use files::BLOCK;
pub use files::{Entries, Entry, IndexFiles, hint};
pub use grow::Growing;

/// Bytes of an entry in an `.index` file.
pub const OFFSET_ENTRY_LEN: usize = 8;
/// Bytes of an entry in a `.timeindex` file.
pub const TIME_ENTRY_LEN: usize = 12;

/// The batch that ends at `base + relative_offset` starts at `position`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OffsetEntry {
    /// The batch's last offset, counted from the segment's base.
    pub relative_offset: u32,
    /// The position of the batch in the file.
    pub position: u32,
}

/// The largest timestamp up to `base + relative_offset` is `timestamp`, first reached by the batch
/// that ends there.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimeEntry {
    /// The timestamp.
    pub timestamp: Timestamp,
    /// The batch's last offset, counted from the segment's base.
    pub relative_offset: u32,
}

/// `offset` relative to `base`. The caller rolls the segment before the value would be too large.
pub fn relative(base: Offset, offset: Offset) -> u32 {
    let distance = offset.since(base);
    assert!(
        (0..=i64::from(i32::MAX)).contains(&distance),
        "{offset} fits an index entry of the segment at {base}"
    );
    distance as u32
}

/// The last indexed batch that starts at or before `offset`.
pub fn entry_for(
    entries: &Growing<OffsetEntry>,
    base: Offset,
    offset: Offset,
) -> Option<OffsetEntry> {
    // an entry has the last offset of its batch, so a batch with an entry up to `offset` starts no
    // later
    entries.last_where(|entry| base.plus(i64::from(entry.relative_offset)) <= offset)
}

/// The position where a scan for `offset` starts: that of the last indexed batch before it, or 0.
pub fn position_for(entries: &Growing<OffsetEntry>, base: Offset, offset: Offset) -> u32 {
    entry_for(entries, base, offset).map_or(0, |entry| entry.position)
}

/// The offset where a scan for the first record with at least this timestamp starts.
pub fn offset_for_timestamp(
    entries: &Growing<TimeEntry>,
    base: Offset,
    timestamp: Timestamp,
) -> Offset {
    match entries.last_where(|entry| entry.timestamp <= timestamp) {
        Some(entry) => base.plus(i64::from(entry.relative_offset)),
        None => base,
    }
}

/// The content of an `.index` file.
pub fn encode_offsets(entries: &Growing<OffsetEntry>) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(entries.len() * OFFSET_ENTRY_LEN);
    for entry in entries.iter() {
        bytes.extend_from_slice(&entry.relative_offset.to_be_bytes());
        bytes.extend_from_slice(&entry.position.to_be_bytes());
    }
    bytes
}

/// The content of a `.timeindex` file.
pub fn encode_times(entries: &Growing<TimeEntry>) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(entries.len() * TIME_ENTRY_LEN);
    for entry in entries.iter() {
        bytes.extend_from_slice(&entry.timestamp.get().to_be_bytes());
        bytes.extend_from_slice(&entry.relative_offset.to_be_bytes());
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn growing(entries: &[(u32, u32)]) -> Growing<OffsetEntry> {
        let mut growing = Growing::default();
        for (relative_offset, position) in entries {
            growing.push(OffsetEntry {
                relative_offset: *relative_offset,
                position: *position,
            });
        }
        growing
    }

    #[test]
    fn a_scan_starts_at_the_last_indexed_batch_before_the_offset() {
        let entries = growing(&[(9, 100), (19, 200), (29, 300)]);
        let find = |offset| position_for(&entries, Offset(1000), Offset(offset));
        assert_eq!(
            [
                find(1000),
                find(1008),
                find(1009),
                find(1018),
                find(1019),
                find(5000)
            ],
            [0, 0, 100, 100, 200, 300]
        );
    }

    #[test]
    fn index_files_have_kafkas_format() {
        assert_eq!(
            encode_offsets(&growing(&[(1, 2)])),
            [0, 0, 0, 1, 0, 0, 0, 2]
        );

        let mut times = Growing::default();
        times.push(TimeEntry {
            timestamp: Timestamp(258),
            relative_offset: 3,
        });
        assert_eq!(encode_times(&times), [0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 0, 3]);
    }

    #[test]
    fn a_timestamp_lookup_starts_at_the_last_entry_up_to_that_timestamp() {
        let mut times = Growing::default();
        times.push(TimeEntry {
            timestamp: Timestamp(100),
            relative_offset: 3,
        });
        times.push(TimeEntry {
            timestamp: Timestamp(200),
            relative_offset: 7,
        });

        let find = |ts| offset_for_timestamp(&times, Offset(10), Timestamp(ts)).get();
        assert_eq!(
            [find(99), find(100), find(199), find(200), find(900)],
            [10, 13, 13, 17, 17]
        );
    }
}
