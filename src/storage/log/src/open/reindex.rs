//! Limits the memory for indexes of segments that are read when a log is opened. Indexes above the
//! limit are dropped, and built again from the batch headers when their files are written. This
//! works only for segments that were read completely.

use std::collections::BTreeSet;

use milena_probe::{always, reachable};
use milena_runtime::{Open, io};
use milena_types::Offset;

use crate::ReadError;
use crate::open::Opener;
use crate::read::walk::Walk;
use crate::segment::index::{Entry, IndexBuilder, OffsetEntry, TimeEntry};
use crate::segment::{Segment, SegmentIndex};

/// Bytes of index entries that are kept, besides those of the segment that is being read. With
/// default settings this is enough for about 800 MB of log.
const INDEX_MEMORY_MAX: usize = 4 << 20;

/// The indexes that are kept in memory.
#[derive(Default)]
pub(crate) struct Kept {
    bytes: usize,
    /// The segments whose index must be built again.
    dropped: BTreeSet<Offset>,
}

impl Opener<'_> {
    /// Drops the index of a segment that was read completely if the limit is reached. A read-only
    /// opener keeps all indexes, because reads need them.
    pub fn keep_or_drop(&self, segment: &mut Segment, kept: &mut Kept) {
        let (offsets, times) = segment.entries();
        let bytes = offsets * OffsetEntry::LEN + times * TimeEntry::LEN;
        if kept.bytes + bytes <= INDEX_MEMORY_MAX || !matches!(self.how, Open::Write) {
            kept.bytes += bytes;
            return;
        }

        reachable!("log: an index was dropped to save memory while a log was read");
        kept.dropped.insert(segment.base);
        segment.index = SegmentIndex::Growing(IndexBuilder::new(
            segment.base,
            self.config.index_interval_bytes,
        ));
    }

    /// Builds the index of a segment again if it was dropped.
    pub async fn restore_index(&self, segment: &mut Segment, kept: &mut Kept) -> io::Result<()> {
        if !kept.dropped.remove(&segment.base) {
            return Ok(());
        }

        always!(
            segment.growing().offsets().is_empty(),
            "the index was dropped"
        );

        let mut index = IndexBuilder::new(segment.base, self.config.index_interval_bytes);
        let mut walk = Walk::new(segment, 0);
        let mut end = segment.base;
        while !walk.is_at_end() {
            let (position, header) = walk.next(end).await.map_err(changed)?;
            if header.last_offset() < end {
                return Err(changed(ReadError::Corrupt {
                    offset: end,
                    reason: format!("found a batch that ends at offset {}", header.last_offset()),
                }));
            }

            end = header.next_offset();
            index.add(position as u32, &header);
        }

        index.finish();
        segment.index = SegmentIndex::Growing(index);
        Ok(())
    }
}

/// Converts the error of a read whose data was valid a moment ago.
fn changed(error: ReadError) -> io::Error {
    match error {
        ReadError::Io(error) => error,
        error => io::Error::new(io::ErrorKind::InvalidData, error.to_string()),
    }
}
