//! The control record after which a log knows none of its earlier producers (decision 0039).
//!
//! It ends the batches that were copied from another cluster. Both clusters hand out the same
//! producer ids, so without it the first batch of a new producer could pass for a duplicate.
//! Compaction keeps it, like every control record that does not end a transaction.

use milena_batch::{Batch, BatchBuilder, Compression, ControlRecordType, Limits, read_control};
use milena_types::{Offset, Timestamp};

/// The number is far from those that Kafka gives out in order.
const PRODUCER_RESET: ControlRecordType = ControlRecordType::Unknown(0x4d01);

/// Version 0, padded to the length of a marker: old clients read every control record as one.
const VALUE: [u8; 6] = [0; 6];

/// The batch that resets the producers at `offset`. All transactions must have ended before, and
/// their markers must be committed: a truncation does not bring forgotten producers back.
pub fn producer_reset(offset: Offset, now: Timestamp) -> Batch {
    let mut batch = BatchBuilder::new(Compression::None);
    batch.append_control(now, PRODUCER_RESET, &VALUE);
    Batch::parse(batch.build(offset)).expect("a new batch is valid")
}

/// Whether `batch` is a [`producer_reset`].
pub fn is_producer_reset(batch: &Batch) -> bool {
    let header = &batch.header;
    header.attributes.is_control()
        && !header.producer_id.is_idempotent()
        && control_type(batch) == Some(PRODUCER_RESET)
}

fn control_type(batch: &Batch) -> Option<ControlRecordType> {
    let first = batch.records(&Limits::default()).ok()?.next()?.ok()?;
    Some(read_control(&first).ok()?.kind)
}
