//! The state of one producer in one partition: its epoch, its last batches and its open
//! transaction.

use std::collections::VecDeque;

use milena_probe::{always, expensive};
use milena_types::{Offset, ProducerEpoch, Sequence, Timestamp};

use super::ProducerBatch;
use crate::AppendError;

/// The number of batches per producer that are kept to recognise retries: the maximum that a client
/// may have in flight.
pub const BATCHES_RETAINED: usize = 5;

/// The coordinator epoch of a producer without a completed transaction.
pub const NO_COORDINATOR_EPOCH: i32 = -1;

/// Far longer than the two minutes for which a client repeats a batch by default.
const RETRY_GRACE_MAX_MS: i64 = 15 * 60_000;

/// A batch that was appended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchMetadata {
    /// Its first sequence.
    pub first_sequence: Sequence,
    /// Its last sequence.
    pub last_sequence: Sequence,
    /// Its first offset.
    pub first_offset: Offset,
    /// Its last offset.
    pub last_offset: Offset,
    /// Its largest timestamp.
    pub max_timestamp: Timestamp,
}

/// The state of a producer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProducerEntry {
    epoch: ProducerEpoch,
    batches: VecDeque<BatchMetadata>,
    last_timestamp: Timestamp,
    last_seen: Timestamp,
    coordinator_epoch: i32,
    transaction_start: Option<Offset>,
}

impl Default for ProducerEntry {
    fn default() -> ProducerEntry {
        ProducerEntry {
            epoch: ProducerEpoch::NONE,
            batches: VecDeque::new(),
            last_timestamp: Timestamp::NONE,
            last_seen: Timestamp::NONE,
            coordinator_epoch: NO_COORDINATOR_EPOCH,
            transaction_start: None,
        }
    }
}

impl ProducerEntry {
    /// The newest producer epoch.
    pub fn epoch(&self) -> ProducerEpoch {
        self.epoch
    }

    /// The last batches of this epoch, oldest first.
    pub fn batches(&self) -> impl Iterator<Item = &BatchMetadata> {
        self.batches.iter()
    }

    /// The last sequence of this epoch, or -1.
    pub fn last_sequence(&self) -> Sequence {
        self.batches
            .back()
            .map_or(Sequence::NONE, |batch| batch.last_sequence)
    }

    /// The largest timestamp of the newest batch.
    pub fn last_timestamp(&self) -> Timestamp {
        self.last_timestamp
    }

    /// When this node appended the producer's newest batch or opened the log, by its own clock.
    pub fn last_seen(&self) -> Timestamp {
        self.last_seen
    }

    /// The epoch of the coordinator that wrote the last transaction marker, or -1.
    pub fn coordinator_epoch(&self) -> i32 {
        self.coordinator_epoch
    }

    /// The first offset of the producer's open transaction.
    pub fn transaction_start(&self) -> Option<Offset> {
        self.transaction_start
    }

    pub(super) fn forget_transaction(&mut self) {
        self.transaction_start = None;
    }

    /// The earlier batch of which `batch` is a retry.
    pub(super) fn duplicate_of(&self, batch: &ProducerBatch) -> Option<BatchMetadata> {
        if batch.epoch != self.epoch || batch.is_control {
            return None;
        }

        let duplicate = self.batches.iter().find(|known| {
            known.first_sequence == batch.first_sequence
                && known.last_sequence == batch.last_sequence
        });
        duplicate.copied()
    }

    /// Checks that a client's batch is the next one of this producer.
    pub(super) fn check(&self, batch: &ProducerBatch) -> Result<(), AppendError> {
        self.check_epochs(batch)?;
        if batch.is_control {
            return Ok(());
        }

        let last = if batch.epoch == self.epoch {
            self.last_sequence()
        } else {
            Sequence::NONE
        };
        let expected = if last == Sequence::NONE {
            Sequence(0)
        } else {
            last.plus(1)
        };

        if batch.first_sequence != expected {
            return Err(AppendError::OutOfOrderSequence {
                producer_id: batch.producer_id,
                sequence: batch.first_sequence,
                last: self.last_sequence(),
            });
        }

        if self.transaction_start.is_some() && !batch.is_transactional {
            return Err(AppendError::InvalidTxnState {
                producer_id: batch.producer_id,
            });
        }

        Ok(())
    }

    /// Rejects the batch of a producer, or the marker of a coordinator, that was replaced.
    pub(super) fn check_epochs(&self, batch: &ProducerBatch) -> Result<(), AppendError> {
        let producer_id = batch.producer_id;
        let epoch = batch.epoch;
        if epoch < self.epoch {
            return Err(AppendError::InvalidProducerEpoch {
                producer_id,
                epoch,
                current: self.epoch,
            });
        }

        if let Some(marker) = batch.marker
            && marker.coordinator_epoch < self.coordinator_epoch
        {
            return Err(AppendError::CoordinatorFenced {
                producer_id,
                epoch: marker.coordinator_epoch,
                current: self.coordinator_epoch,
            });
        }

        Ok(())
    }

    /// Updates the state with a batch at `base`. Returns the first offset of the transaction that
    /// it ends, if any.
    pub(super) fn learn(
        &mut self,
        batch: &ProducerBatch,
        base: Offset,
        now: Timestamp,
    ) -> Option<Offset> {
        if batch.is_control && batch.marker.is_none() {
            // compaction removed its records, and the transaction that it ended with them
            return None;
        }

        if batch.epoch != self.epoch {
            self.batches.clear();
            self.epoch = batch.epoch;
        }

        self.last_timestamp = batch.max_timestamp;

        // setting the clock back must not make a producer look older
        self.last_seen = self.last_seen.max(now);
        if let Some(marker) = batch.marker {
            self.coordinator_epoch = marker.coordinator_epoch;
            return self.transaction_start.take();
        }

        if batch.is_transactional && self.transaction_start.is_none() {
            self.transaction_start = Some(base);
        }

        expensive!(
            self.batches
                .back()
                .is_none_or(|last| last.last_offset < base),
            "a producer's batches are learned once, and in the order of the log"
        );
        if self.batches.len() == BATCHES_RETAINED {
            self.batches.pop_front();
        }

        self.batches.push_back(BatchMetadata {
            first_sequence: batch.first_sequence,
            last_sequence: batch.last_sequence,
            first_offset: base,
            last_offset: base.plus(i64::from(batch.last_offset_delta)),
            max_timestamp: batch.max_timestamp,
        });

        always!(self.batches.len() <= BATCHES_RETAINED);
        None
    }

    pub(super) fn copy_age(&mut self, known: &ProducerEntry) {
        self.last_seen = known.last_seen;
    }

    /// Restores an entry from a snapshot. `batches`: oldest first.
    pub(super) fn restored(
        epoch: ProducerEpoch,
        last_timestamp: Timestamp,
        coordinator_epoch: i32,
        transaction_start: Option<Offset>,
        batches: VecDeque<BatchMetadata>,
        now: Timestamp,
    ) -> ProducerEntry {
        always!(batches.len() <= BATCHES_RETAINED);
        ProducerEntry {
            epoch,
            batches,
            last_timestamp,
            last_seen: now,
            coordinator_epoch,
            transaction_start,
        }
    }

    /// Takes over `batches` if they end with the last known batch, and reach further back. Returns
    /// whether they do.
    pub(super) fn remember(&mut self, batches: VecDeque<BatchMetadata>) -> bool {
        if let (Some(known), Some(last)) = (self.batches.back(), batches.back())
            && batches.len() > self.batches.len()
            && known.last_sequence == last.last_sequence
            && known.last_offset == last.last_offset
        {
            self.batches = batches;
            return true;
        }

        false
    }

    /// See [`super::Producers::expire`].
    pub(super) fn is_expired(
        &self,
        now: Timestamp,
        expiration_ms: i64,
        loaded_at: Timestamp,
    ) -> bool {
        let idle_ms = now.get().saturating_sub(self.last_seen.get());
        let looks_expired = now.get().saturating_sub(self.last_timestamp.get()) >= expiration_ms;
        let idle_max_ms = if looks_expired && self.last_seen <= loaded_at {
            (expiration_ms / 10).min(RETRY_GRACE_MAX_MS)
        } else {
            expiration_ms
        };
        self.transaction_start.is_none() && idle_ms >= idle_max_ms
    }
}
