//! Decides which records of a batch stay, by Kafka's rules. Pure.
//!
//! - A record stays if it is the newest of its key, or newer than the end of the key map. Records
//!   without a key, and records of aborted transactions, are removed.
//! - A tombstone stays until the delete horizon of its batch has passed. The first cleaning that
//!   reads the batch sets the horizon (KIP-534, KAFKA-4545, KAFKA-8522); the age of the file does
//!   not count.
//! - A transaction marker stays as long as any batch of its transaction, and then until its own
//!   horizon.
//! - A batch stays, even if empty, if it is the only source of a producer's last sequence, or the
//!   last batch of a segment.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_batch::{Batch, BatchError, Codecs, Limits, Record};
use milena_probe::{always, expensive};
use milena_types::{Offset, ProducerEpoch, ProducerId, Timestamp};

use super::keys::KeyOffsets;
use super::transactions::{Marker, Transactions};
use crate::producers::Producers;
use crate::segment::txn_index::AbortedTxn;

/// The last batches of each producer.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct LastBatches(BTreeMap<ProducerId, Last>);

#[derive(Clone, PartialEq, Eq, Debug)]
struct Last {
    /// The last offset of the newest batch, and of the newest batch below the bound. Empty if only
    /// a marker is left.
    offsets: Vec<Offset>,
    epoch: ProducerEpoch,
}

impl LastBatches {
    /// The last batch of every producer, as in Kafka, and also its last batch below `bound`: a
    /// crash may lose the batches above, and then the one below identifies a retry.
    pub fn of(producers: &Producers, bound: Offset) -> LastBatches {
        let mut last_batches = BTreeMap::new();
        for (producer_id, entry) in producers.entries() {
            let last_offsets = || entry.batches().map(|batch| batch.last_offset);
            let newest = last_offsets().last();
            let newest_below = last_offsets().filter(|offset| *offset < bound).last();

            let last = Last {
                offsets: newest.into_iter().chain(newest_below).collect(),
                epoch: entry.epoch(),
            };
            last_batches.insert(producer_id, last);
        }

        LastBatches(last_batches)
    }

    /// Whether the state of its producer could not be rebuilt without `batch`.
    fn needs(&self, batch: &Batch) -> bool {
        let header = &batch.header;
        match self.0.get(&header.producer_id) {
            None => false,
            Some(last) if last.offsets.is_empty() => {
                header.attributes.is_control() && header.producer_epoch == last.epoch
            }
            Some(last) => last.offsets.contains(&header.last_offset()),
        }
    }
}

/// The statistics of a cleaning.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Cleaned {
    /// Records that were read.
    pub records_read: u64,
    /// Records that were kept.
    pub records_kept: u64,
    /// Bytes of batches before the cleaning.
    pub bytes_read: u64,
    /// Bytes of batches after the cleaning.
    pub bytes_kept: u64,
}

/// Decides which records stay, batch by batch from the start of the log.
pub struct Filter {
    /// The newest offset of each key in the dirty section.
    pub keys: Arc<KeyOffsets>,
    /// Records from this offset on stay, because the map does not cover them.
    pub mapped_to: Offset,
    /// The state of the transactions at the current batch.
    pub transactions: Transactions,
    /// Batches that stay for their producers, even if they are empty.
    pub last_batches: LastBatches,
    /// The wall clock at the start of the cleaning.
    pub now: Timestamp,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
    /// Compression contexts.
    pub codecs: Codecs,
    /// The statistics so far.
    pub cleaned: Cleaned,
    /// The transaction index of the new segment. An entry stays exactly as long as its marker:
    /// without the marker, it would hide what its producer committed later.
    pub aborted: Vec<AbortedTxn>,
    /// Whether any batch has changed since this was last set to false.
    pub is_changed: bool,
}

/// What the header and the transaction state say about a batch, before its records are read.
struct Fate {
    /// All records are removed.
    discard: bool,
    /// The batch stays, even if it is empty.
    keep_empty: bool,
    /// It has a marker, and no batch of that transaction is left: its delete horizon is set now.
    is_lone_marker: bool,
}

impl Filter {
    /// Filters the next batch. `ends_segment`: it is the last batch of the new segment.
    pub fn keep(&mut self, batch: Batch, ends_segment: bool) -> Result<Option<Batch>, BatchError> {
        self.cleaned.bytes_read += batch.bytes.len() as u64;
        self.cleaned.records_read += batch.header.records_count.max(0) as u64;

        let before = batch.bytes.clone();
        let header = batch.header;
        let fate = self.fate(&batch, ends_segment)?;
        let kept = if fate.discard {
            fate.keep_empty.then(|| batch.emptied())
        } else {
            self.filter_records(batch, &fate)?
        };
        expensive!(
            kept.as_ref()
                .is_none_or(|kept| kept.header.last_offset() == header.last_offset()
                    && kept.header.last_sequence() == header.last_sequence()),
            "a cleaned batch keeps the offset and the sequence by which a retry is known"
        );
        expensive!(
            kept.is_some() || !fate.keep_empty,
            "a batch that a producer or the end of a segment needs stays"
        );

        self.is_changed |= kept.as_ref().is_none_or(|kept| kept.bytes != before);

        if let Some(kept) = &kept {
            self.cleaned.bytes_kept += kept.bytes.len() as u64;
            self.cleaned.records_kept += kept.header.records_count.max(0) as u64;
        }

        Ok(kept)
    }

    fn fate(&mut self, batch: &Batch, ends_segment: bool) -> Result<Fate, BatchError> {
        let header = &batch.header;
        let keep_empty = ends_segment || self.last_batches.needs(batch);
        // Records from `mapped_to` on are not cleaned.
        let is_mapped = header.last_offset() < self.mapped_to;

        if !header.attributes.is_control() {
            let is_aborted = self.transactions.data(header);
            return Ok(Fate {
                discard: is_aborted && is_mapped,
                keep_empty,
                is_lone_marker: false,
            });
        }

        let (is_lone_marker, aborted) = self.transactions.control(header, Marker::of(batch)?);
        always!(
            aborted.is_none() || !is_lone_marker,
            "an aborted transaction in the index has a marker"
        );
        self.aborted.extend(aborted);

        let is_past_horizon = header
            .delete_horizon()
            .is_some_and(|horizon| horizon <= self.now);
        Ok(Fate {
            discard: is_lone_marker && is_past_horizon && is_mapped,
            keep_empty,
            is_lone_marker,
        })
    }

    fn filter_records(&mut self, batch: Batch, fate: &Fate) -> Result<Option<Batch>, BatchError> {
        let header = batch.header;
        if header.base_offset >= self.mapped_to {
            return Ok(Some(batch));
        }

        let mut kept = Vec::new();
        let mut has_tombstone = false;
        let mut previous_offset = None;
        let limits = Limits::default();
        for (index, record) in (0..).zip(self.codecs.records(&batch, &limits)?) {
            let record = record?;
            if previous_offset.is_some_and(|previous| previous >= record.offset) {
                return Err(BatchError::Record {
                    index,
                    reason: "its offset is not above the previous one",
                });
            }
            previous_offset = Some(record.offset);

            if header.attributes.is_control() || self.stays(&record, header.delete_horizon()) {
                has_tombstone |= record.value.is_none();
                kept.push(record);
            }
        }

        if kept.is_empty() {
            return Ok(fate.keep_empty.then(|| batch.emptied()));
        }

        let needs_horizon =
            header.delete_horizon().is_none() && (has_tombstone || fate.is_lone_marker);
        let keeps_all = kept.len() == header.records_count.max(0) as usize;
        if keeps_all && !needs_horizon {
            return Ok(Some(batch));
        }

        let horizon = Timestamp(self.now.get().saturating_add(self.delete_retention_ms));
        let horizon = needs_horizon.then_some(horizon);
        Ok(Some(batch.retaining(
            &kept,
            horizon,
            &limits,
            &mut self.codecs,
        )))
    }

    fn stays(&self, record: &Record, horizon: Option<Timestamp>) -> bool {
        if record.offset >= self.mapped_to {
            return true;
        }
        let Some(key) = &record.key else { return false };

        let is_newest = self
            .keys
            .get(key)
            .is_none_or(|newest| record.offset >= newest);
        let is_expired_tombstone =
            record.value.is_none() && horizon.is_some_and(|horizon| horizon <= self.now);
        is_newest && !is_expired_tombstone
    }
}
