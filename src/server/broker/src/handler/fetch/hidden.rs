//! Keeps batches from consumers that would stumble over them. They get a gap instead, as after
//! compaction. That costs a copy in memory of the records that are read with such a batch.
//!
//! - Compaction leaves *empty batches*, more of them than in Kafka. kafkajs stops for ever at an
//!   answer that has only one, and kafka-go goes back to the start of the log.
//! - A copy has a record that *resets* its producers. kafka-go and kafka-python 2.0 hand every
//!   control record to their application.

use bytes::Bytes;
use milena_batch::{Batch, StoredBatch};
use milena_log::producers::is_producer_reset;
use milena_types::Offset;

use crate::broker::Broker;

/// The clients that we know to show control records use older versions of Fetch.
const RESETS_SKIPPED_SINCE: i16 = 11;

/// kafkajs and kafka-go use older versions of Fetch. Mirrors and backups need the empty batches, to
/// compare them with their copies.
pub(super) const EMPTY_BATCHES_SENT_SINCE: i16 = 12;

/// Whether a consumer that fetches with `version` must not get a reset.
pub(super) fn hides_resets(broker: &Broker, version: i16) -> bool {
    version < RESETS_SKIPPED_SINCE && broker.snapshot_now().image.supports_mirrors()
}

/// The batches that a consumer does not get.
#[derive(Clone, Copy)]
pub(super) struct Hidden {
    pub resets: bool,
    /// Empty batches are hidden unless they reach this offset. As in Kafka, a consumer needs the last
    /// one to get to the end of the log (KAFKA-17076).
    pub empty_below: Offset,
}

/// What a consumer gets of some stored batches.
pub(super) enum Visible {
    Records(Vec<Bytes>),
    /// The batches were all hidden. The read must go on at this offset.
    NoneBefore(Offset),
}

impl Hidden {
    /// Leaves the hidden batches out. Bytes that are no complete batch stay as they are.
    pub(super) fn remove_from(self, pieces: Vec<Bytes>) -> Visible {
        let mut kept = Vec::new();
        let mut after_hidden = None;
        for mut piece in pieces {
            let mut rest = piece.clone();
            while let Ok(Some(batch)) = StoredBatch::split_first(&mut rest) {
                if let StoredBatch::V2(batch) = batch
                    && self.contains(&batch)
                {
                    kept.push(piece.slice(..piece.len() - rest.len() - batch.bytes.len()));
                    piece = rest.clone();
                    after_hidden = Some(batch.header.next_offset());
                }
            }
            kept.push(piece);
        }
        kept.retain(|piece| !piece.is_empty());

        match after_hidden {
            Some(offset) if kept.is_empty() => Visible::NoneBefore(offset),
            _ => Visible::Records(kept),
        }
    }

    fn contains(self, batch: &Batch) -> bool {
        if batch.header.records_count == 0 {
            // A consumer must notice a batch whose count is corrupted.
            return batch.header.next_offset() < self.empty_below && batch.check_crc().is_ok();
        }
        self.resets && is_producer_reset(batch)
    }
}
