//! Keeps the record that resets the producers of a copy from consumers that would take it for data.
//!
//! kafka-go and kafka-python 2.0 hand every control record to their application, and an empty batch
//! in its place makes them fail. So they get a gap, as after compaction. That costs a copy of their
//! records in memory, and only in a cluster that has had a mirror.

use bytes::Bytes;
use milena_batch::Batch;
use milena_log::producers::is_producer_reset;
use milena_types::Offset;

use crate::broker::Broker;

/// The clients that we know to show control records use older versions of Fetch.
const SKIPPED_SINCE: i16 = 11;

/// Whether a consumer that fetches with `version` must not get a reset.
pub(super) fn are_hidden(broker: &Broker, version: i16) -> bool {
    version < SKIPPED_SINCE && broker.snapshot_now().image.supports_mirrors()
}

/// What a consumer gets of some stored batches.
pub(super) enum Visible {
    Records(Vec<Bytes>),
    /// The batches were all resets. The read must go on at this offset.
    NoneBefore(Offset),
}

/// Leaves the resets out. Bytes that are no complete batch stay as they are.
pub(super) fn hide(mut piece: Bytes) -> Visible {
    let mut kept = Vec::new();
    let mut after_reset = None;
    let mut has_batch = false;

    let mut rest = piece.clone();
    while let Ok(Some(batch)) = Batch::split_first(&mut rest) {
        if is_producer_reset(&batch) {
            kept.push(piece.slice(..piece.len() - rest.len() - batch.bytes.len()));
            piece = rest.clone();
            after_reset = Some(batch.header.next_offset());
        } else {
            has_batch = true;
        }
    }
    kept.push(piece);
    kept.retain(|piece| !piece.is_empty());

    match after_reset {
        Some(offset) if !has_batch => Visible::NoneBefore(offset),
        _ => Visible::Records(kept),
    }
}
