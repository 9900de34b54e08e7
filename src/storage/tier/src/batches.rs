//! Checks the batches of a segment, on their way to the store and back. Pure.

use bytes::Bytes;
use milena_batch::{BatchHeader, StoredBatch, parse_stored_header};
use milena_types::Offset;

use crate::manifest::SegmentInfo;

/// Checks consecutive batches of one segment.
pub(crate) struct BatchChain<'a> {
    segment: &'a SegmentInfo,
    /// The offset after the previous batch; `None` before a batch in the middle of the segment.
    next_offset: Option<Offset>,
    /// Whether all batches had the offset and the leader epoch that the chain predicts. They need
    /// not: compaction leaves gaps, and the old formats have no epoch.
    pub is_contiguous: bool,
}

impl<'a> BatchChain<'a> {
    pub(crate) fn new(segment: &'a SegmentInfo, next_offset: Option<Offset>) -> BatchChain<'a> {
        BatchChain {
            segment,
            next_offset,
            is_contiguous: true,
        }
    }

    /// Splits the next batch off `bytes` and checks it. Returns `None` and leaves `bytes` unchanged
    /// if they end before the batch does. The error is the reason why the batch is damaged.
    pub(crate) fn next(&mut self, bytes: &mut Bytes) -> Result<Option<BatchHeader>, String> {
        let start = bytes.clone();
        let Some(batch) = StoredBatch::split_first(bytes).map_err(|error| error.to_string())?
        else {
            return Ok(None);
        };
        batch.check_crc().map_err(|error| error.to_string())?;
        let header = parse_stored_header(&start).map_err(|error| error.to_string())?;

        let base = header.base_offset;
        let lowest = self.next_offset.unwrap_or(self.segment.key.start);
        if base < lowest || header.last_offset() > self.segment.last_offset {
            return Err(format!("a batch at offset {base} does not belong there"));
        }

        let epochs = &self.segment.epochs;
        let begun = &epochs[..epochs.partition_point(|entry| entry.start <= base)];
        let epoch = begun.last().map(|entry| entry.epoch);
        self.is_contiguous &= self.next_offset.is_none_or(|next| next == base)
            && epoch == Some(header.partition_leader_epoch);

        self.next_offset = Some(header.next_offset());
        Ok(Some(header))
    }
}
