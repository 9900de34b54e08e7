//! Finds the aborted transactions of a range of offsets, in the transaction indexes of the
//! segments.

use milena_types::Offset;

use crate::segment::txn_index::AbortedTxn;
use crate::{FileSlice, LogView, ReadError};

impl LogView {
    /// Whether a transaction may have been aborted at or after `from`. Reads no file.
    pub fn may_have_aborted(&self, from: Offset) -> bool {
        self.segments_ending_after(from)
            .any(|segment| segment.aborted.is_some())
    }

    /// The aborted transactions that Kafka sends with `slice`, which was read at `from`: those up to
    /// the next entry of the offset index.
    pub async fn aborted_around(
        &self,
        from: Offset,
        slice: &FileSlice,
    ) -> Result<Vec<AbortedTxn>, ReadError> {
        if !self.may_have_aborted(from) {
            return Ok(Vec::new());
        }

        let segment = self.segment_of(slice.base_offset.max(from))?;
        let end = slice.position + (slice.len + slice.partial_len) as u64;
        let entries = segment.entries_from(end).await?;
        let indexed = entries
            .first()
            .map_or(segment.end, |entry| segment.at(entry.relative_offset));
        self.aborted_transactions(from, indexed.max(slice.next_offset))
            .await
    }

    /// The aborted transactions with records in `from..upto`, in the order of their markers, which
    /// a read_committed consumer must skip. As in Kafka, the result may include others.
    pub async fn aborted_transactions(
        &self,
        from: Offset,
        upto: Offset,
    ) -> Result<Vec<AbortedTxn>, ReadError> {
        let mut found = Vec::new();
        for segment in self.segments_ending_after(from) {
            if let Some(aborted) = &segment.aborted
                && aborted.collect(from, upto, &mut found).await?
            {
                break;
            }
        }

        Ok(found)
    }
}
