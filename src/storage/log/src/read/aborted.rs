//! Finds the aborted transactions of a range of offsets, in the transaction indexes of the
//! segments.

use milena_types::Offset;

use crate::segment::txn_index::AbortedTxn;
use crate::{LogView, ReadError};

impl LogView {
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
