//! The state of one transactional id, and its transitions.
//!
//! A transition returns the new state and changes nothing. The whole state is in each record, so
//! applying the record gives the same state again.

use bytes::Bytes;
use milena_probe::{always, expensive, sometimes, verify};
use milena_types::{ProducerEpoch, ProducerId, Timestamp};
use milena_wire::messages::transaction_log_value::TransactionLogValue;
use milena_wire::{TaggedField, UnknownTags};

use crate::partitions::Partitions;
use crate::status::Status;

/// The highest epoch. No producer ever gets it: it is kept to fence the last one.
const EPOCH_MAX: ProducerEpoch = ProducerEpoch(i16::MAX);

/// The client version from which each end of a transaction raises the epoch (KIP-890).
pub(crate) const CLIENT_WITH_EPOCH_BUMP: i16 = 2;

/// The timeout of transactions that never time out (KIP-939).
pub(crate) const NO_TIMEOUT_MS: i32 = i32::MAX;

/// The tag of `LastProducerEpoch` in records, which Kafka writes since 4.5. Older versions ignore
/// it.
const LAST_PRODUCER_EPOCH_TAG: u32 = 4;

/// The state of a transactional id.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Transaction {
    pub status: Status,
    /// The id and epoch of the current producer. For a decided transaction, those of its markers.
    pub producer_id: ProducerId,
    pub producer_epoch: ProducerEpoch,
    /// The producer id before the last transition.
    pub previous_producer_id: ProducerId,
    /// The producer id that replaces the current one when the transaction is complete, if its
    /// epochs are exhausted.
    pub next_producer_id: ProducerId,
    /// The epoch that the producer had before the current one. None if another producer had it.
    pub last_producer_epoch: ProducerEpoch,
    pub timeout_ms: i32,
    pub partitions: Partitions,
    /// When the transaction began.
    pub started: Timestamp,
    pub updated: Timestamp,
    /// The version of the protocol in which the client began or ended the transaction: 0 or 2.
    pub client_version: i16,
}

impl Transaction {
    /// A new transactional id. No producer has an epoch yet.
    pub(crate) fn new(producer_id: ProducerId, now: Timestamp) -> Transaction {
        Transaction {
            status: Status::Empty,
            producer_id,
            producer_epoch: ProducerEpoch::NONE,
            previous_producer_id: ProducerId::NONE,
            next_producer_id: ProducerId::NONE,
            last_producer_epoch: ProducerEpoch::NONE,
            timeout_ms: 0,
            partitions: Partitions::default(),
            started: Timestamp::NONE,
            updated: now,
            client_version: 0,
        }
    }

    /// Whether the producer id cannot get another epoch.
    pub(crate) fn is_exhausted(&self) -> bool {
        is_exhausted(self.producer_epoch)
    }

    /// Whether no producer has the current epoch: it fenced the last one.
    pub(crate) fn is_fenced_for_good(&self) -> bool {
        self.producer_epoch == EPOCH_MAX
    }

    /// Whether the last transaction ended by the rules of version 2, which raised the epoch.
    pub(crate) fn has_ended_with_epoch_bump(&self) -> bool {
        matches!(self.status, Status::CompleteCommit | Status::CompleteAbort)
            && self.client_version >= CLIENT_WITH_EPOCH_BUMP
    }

    /// The id and epoch with which the producer goes on once the transaction is complete.
    pub(crate) fn producer_after_completion(&self) -> (ProducerId, ProducerEpoch) {
        match self.next_producer_id {
            ProducerId::NONE => (self.producer_id, self.producer_epoch),
            next => (next, ProducerEpoch(0)),
        }
    }

    /// Initialized by a producer, which gets `producer_id` and `producer_epoch`.
    /// `last_producer_epoch` is its epoch before, or none for a new producer.
    pub(crate) fn initialized(
        &self,
        (producer_id, producer_epoch): (ProducerId, ProducerEpoch),
        last_producer_epoch: ProducerEpoch,
        timeout_ms: i32,
        now: Timestamp,
    ) -> Transaction {
        always!(
            self.status != Status::Ongoing && self.status.prepared().is_none(),
            "a producer is initialized only between transactions"
        );

        Transaction {
            status: Status::Empty,
            producer_id,
            producer_epoch,
            last_producer_epoch,
            timeout_ms,
            partitions: Partitions::default(),
            started: Timestamp::NONE,
            ..self.next(now)
        }
    }

    /// With more partitions. Begins a transaction if none is open.
    pub(crate) fn with_partitions(
        &self,
        added: &Partitions,
        client_version: i16,
        now: Timestamp,
    ) -> Transaction {
        always!(
            self.status.prepared().is_none(),
            "no partition joins a decided transaction"
        );

        let mut partitions = self.partitions.clone();
        partitions.extend(added);
        let started = if self.status == Status::Ongoing {
            self.started
        } else {
            now
        };

        Transaction {
            status: Status::Ongoing,
            partitions,
            started,
            client_version,
            ..self.next(now)
        }
    }

    /// Ended by its producer, or by the coordinator under version 2. Under version 2, the markers
    /// and the producer's next transaction have the next epoch; the producer id changes to
    /// `next_producer_id` if that was the last one. Without partitions, the transaction is complete
    /// at once.
    pub(crate) fn ended(
        &self,
        is_committed: bool,
        client_version: i16,
        next_producer_id: ProducerId,
        now: Timestamp,
    ) -> Transaction {
        always!(
            self.status.prepared().is_none(),
            "a decision is never changed"
        );

        let status = if is_committed {
            Status::PrepareCommit
        } else {
            Status::PrepareAbort
        };
        let mut ended = Transaction {
            status,
            client_version,
            next_producer_id,
            ..self.next(now)
        };

        if client_version >= CLIENT_WITH_EPOCH_BUMP {
            ended.producer_epoch = epoch_after(self.producer_epoch);
            ended.last_producer_epoch = self.producer_epoch;
        }

        if self.status != Status::Ongoing {
            ended.started = now;
        }

        expensive!(
            self.status == Status::Ongoing || !is_committed,
            "only an open transaction can be committed"
        );
        ended.completed_if_marked(now)
    }

    /// Aborted by the coordinator under version 1, with the next epoch. The producer cannot go on.
    pub(crate) fn fenced(&self, now: Timestamp) -> Transaction {
        always!(
            self.status == Status::Ongoing,
            "only an open transaction is fenced"
        );

        let fenced = Transaction {
            status: Status::PrepareAbort,
            producer_epoch: epoch_after(self.producer_epoch),
            last_producer_epoch: ProducerEpoch::NONE,
            client_version: 0,
            ..self.next(now)
        };
        fenced.completed_if_marked(now)
    }

    /// Complete: all its partitions have the marker.
    pub(crate) fn completed(&self, now: Timestamp) -> Transaction {
        let is_committed = self.status.prepared();
        always!(
            is_committed.is_some(),
            "only a decided transaction can be completed: {self:?}"
        );

        let (producer_id, producer_epoch) = self.producer_after_completion();
        sometimes!(
            "a producer got a new id because its epochs were exhausted",
            producer_id != self.producer_id
        );

        let status = if is_committed == Some(true) {
            Status::CompleteCommit
        } else {
            Status::CompleteAbort
        };
        Transaction {
            status,
            producer_id,
            producer_epoch,
            next_producer_id: ProducerId::NONE,
            partitions: Partitions::default(),
            ..self.next(now)
        }
    }

    /// Checks a transition to `next`. This state may come from any coordinator's record.
    pub(crate) fn check_successor(&self, next: &Transaction) {
        let is_legal = match self.status {
            Status::Empty | Status::CompleteAbort => {
                !matches!(next.status, Status::PrepareCommit | Status::CompleteCommit)
            }
            Status::CompleteCommit => next.status != Status::PrepareCommit,
            Status::Ongoing => next.status != Status::Empty,
            Status::PrepareCommit => next.status == Status::CompleteCommit,
            Status::PrepareAbort => next.status == Status::CompleteAbort,
        };
        verify!(
            is_legal,
            "{:?} cannot become {:?}",
            self.status,
            next.status
        );

        // A cluster that was restored may allocate a producer id a second time.
        expensive!(
            next.producer_id != self.producer_id || next.producer_epoch >= self.producer_epoch,
            "a producer that was fenced stays fenced: {next:?} after {self:?}"
        );
        expensive!(
            self.status != Status::Ongoing || next.partitions.contains_all(&self.partitions),
            "every partition of a transaction gets its marker: {next:?} after {self:?}"
        );
        expensive!(
            next.status != Status::Ongoing
                || (next.producer_id, next.producer_epoch)
                    == (self.producer_id, self.producer_epoch),
            "a transaction belongs to the producer that has the id: {next:?} after {self:?}"
        );
    }

    /// Completes a decided transaction at once if it has no partition that needs a marker.
    fn completed_if_marked(self, now: Timestamp) -> Transaction {
        if self.partitions.is_empty() {
            self.completed(now)
        } else {
            self
        }
    }

    /// What all transitions have in common.
    fn next(&self, now: Timestamp) -> Transaction {
        Transaction {
            previous_producer_id: self.producer_id,
            updated: now,
            ..self.clone()
        }
    }

    /// Reads the state from a record. `None` if its status is unknown.
    pub(crate) fn from_record(value: &TransactionLogValue) -> Option<Transaction> {
        Some(Transaction {
            status: Status::from_record(value.transaction_status)?,
            producer_id: ProducerId(value.producer_id),
            producer_epoch: ProducerEpoch(value.producer_epoch),
            previous_producer_id: ProducerId(value.previous_producer_id),
            next_producer_id: ProducerId(value.next_producer_id),
            last_producer_epoch: last_producer_epoch(&value.unknown_tagged_fields),
            timeout_ms: value.transaction_timeout_ms,
            partitions: Partitions::from_record(
                value.transaction_partitions.as_deref().unwrap_or_default(),
            ),
            started: Timestamp(value.transaction_start_timestamp_ms),
            updated: Timestamp(value.transaction_last_update_timestamp_ms),
            client_version: value.client_transaction_version,
        })
    }

    /// The record of the state. Version 0 lacks some fields, which are lost.
    pub(crate) fn to_record(&self, version: i16) -> TransactionLogValue {
        let partitions = (self.status != Status::Empty).then(|| self.partitions.to_record());
        let value = TransactionLogValue {
            producer_id: self.producer_id.0,
            producer_epoch: self.producer_epoch.0,
            transaction_timeout_ms: self.timeout_ms,
            transaction_status: self.status.to_record(),
            transaction_partitions: partitions,
            transaction_last_update_timestamp_ms: self.updated.0,
            transaction_start_timestamp_ms: self.started.0,
            ..TransactionLogValue::default()
        };
        if version < 1 {
            return value;
        }

        TransactionLogValue {
            previous_producer_id: self.previous_producer_id.0,
            next_producer_id: self.next_producer_id.0,
            client_transaction_version: self.client_version,
            unknown_tagged_fields: tags_with(self.last_producer_epoch),
            ..value
        }
    }
}

/// Whether a producer id with this epoch cannot get another one.
pub(crate) fn is_exhausted(epoch: ProducerEpoch) -> bool {
    epoch.0 >= EPOCH_MAX.0 - 1
}

/// The next epoch, or the highest.
pub(crate) fn epoch_after(epoch: ProducerEpoch) -> ProducerEpoch {
    ProducerEpoch(epoch.0.saturating_add(1))
}

fn last_producer_epoch(tags: &[TaggedField]) -> ProducerEpoch {
    let Some(field) = tags
        .iter()
        .find(|field| field.tag == LAST_PRODUCER_EPOCH_TAG)
    else {
        return ProducerEpoch::NONE;
    };

    match field.data[..] {
        [high, low] => ProducerEpoch(i16::from_be_bytes([high, low])),
        _ => ProducerEpoch::NONE,
    }
}

fn tags_with(last_producer_epoch: ProducerEpoch) -> UnknownTags {
    if last_producer_epoch == ProducerEpoch::NONE {
        return UnknownTags::new();
    }

    let data = Bytes::copy_from_slice(&last_producer_epoch.0.to_be_bytes());
    UnknownTags::from(vec![TaggedField {
        tag: LAST_PRODUCER_EPOCH_TAG,
        data,
    }])
}
