//! The parts of a transaction in one partition: the first batch, which needs the coordinator's
//! confirmation, and the marker at the end.

use std::sync::Arc;

use milena_batch::{Batch, BatchBuilder, BatchHeader, Compression};
use milena_log::Log;
use milena_log::producers::{MarkerVerdict, NewMarker};
use milena_probe::sometimes;
use milena_replica::{AckWait, Acks};
use milena_types::{ErrorCode, LeaderEpoch, Offset, Sequence, Timestamp};

use crate::partition::Partition;
use crate::partition::append::Origin;
use crate::partition::refusal::Refusal;
use crate::partition::refused::Refused;
use crate::partition::verifications::{TransactionalBatch, Verification};

/// What happened to a marker for a partition of `__consumer_offsets`.
pub(crate) enum OffsetsMarker<R> {
    /// It was sent to the group coordinator, with this result.
    Sent(R),
    /// It is in the log already, and counts once this is acknowledged.
    Written(AckWait),
}

impl TransactionalBatch {
    /// The producer fields of a batch; `None` if it does not belong to a transaction.
    pub(crate) fn of(header: &BatchHeader) -> Option<TransactionalBatch> {
        let is_transactional =
            header.attributes.is_transactional() && header.producer_id.is_idempotent();
        is_transactional.then_some(TransactionalBatch {
            producer_id: header.producer_id,
            epoch: header.producer_epoch,
            first_sequence: header.base_sequence,
        })
    }
}

impl Partition {
    /// Begins to verify the transaction of `batch`. `None` if it is open here already, so that
    /// nothing must be verified. `begins_at_zero`: whether the client has a new epoch, and so new
    /// sequences, for each transaction.
    pub(crate) async fn begin_verification(
        &self,
        batch: &TransactionalBatch,
        begins_at_zero: bool,
    ) -> Result<Option<Verification>, ErrorCode> {
        let log = &self.as_leader().await?;
        let leader_epoch = self
            .state
            .with(|state| state.replica.check_append(Acks::None))
            .await?;
        if is_open(log, batch) {
            return Ok(None);
        }
        if is_fenced(log, batch) {
            // A verification could begin a transaction for a batch that is then refused.
            return Err(ErrorCode::InvalidProducerEpoch);
        }

        let now = self.runtime.clock.now();
        self.verifications
            .with(|all| {
                let verification = all.begin(batch, leader_epoch, now)?;
                all.note_sequence(batch, begins_at_zero, leader_epoch, now);
                Ok(Some(verification))
            })
            .await
    }

    /// Takes the transaction coordinator's answer to a verification.
    pub(crate) fn note_answer(&self, verification: &Verification, code: ErrorCode) {
        self.verifications
            .with_now(|all| all.note_answer(verification, code));
    }

    /// Checks that the transactions of a client's batches are open, or verified.
    pub(super) fn check_transactions(
        &self,
        log: &Log,
        batches: &[Batch],
        verification: Option<&Verification>,
        leader_epoch: LeaderEpoch,
    ) -> Result<(), Refusal> {
        for batch in batches {
            if let Some(batch) = TransactionalBatch::of(&batch.header) {
                if is_open(log, &batch) {
                    continue;
                }
                if is_fenced(log, &batch) {
                    return Err(Refusal::FencedProducer);
                }

                let verdict = self
                    .verifications
                    .with_now(|all| all.check(verification, &batch, leader_epoch));
                if verdict == Err(ErrorCode::InvalidTxnState) {
                    sometimes!("a batch came after the end of its transaction");
                    return Err(Refusal::NotInTransaction);
                }
                verdict.map_err(Refusal::Unverified)?;
            }

            if self.overtakes(log, &batch.header, leader_epoch) {
                return Err(Refusal::Overtakes);
            }
        }

        Ok(())
    }

    /// Whether an earlier batch of the same producer has begun a verification, and is still awaited.
    fn overtakes(&self, log: &Log, header: &BatchHeader, leader_epoch: LeaderEpoch) -> bool {
        let id = header.producer_id;
        if !id.is_idempotent() {
            return false;
        }

        let known = log.producers().get(id);
        let highest = self
            .verifications
            .with_now(|all| all.highest_sequence(id, known.is_some(), leader_epoch));
        if highest.is_none_or(|highest| header.base_sequence <= highest) {
            return false;
        }
        let Some(known) = known else {
            return true;
        };

        // The awaited batch may be a late copy of one in the log, and must not stop a transaction.
        // The log checks that sequence itself, and also answers for retries and other epochs.
        let is_next = header.producer_epoch == known.epoch()
            && known
                .batches()
                .last()
                .is_some_and(|last| last.last_sequence.plus(1) == header.base_sequence);
        is_next && !header.attributes.is_transactional()
    }

    /// Notes that `batch` is in the log, so that its transaction needs no more verification.
    pub(super) fn end_verification(&self, batch: &TransactionalBatch) {
        self.verifications.with_now(|all| all.end(batch));
    }

    /// Begins to verify a transaction that commits offsets in this partition of
    /// `__consumer_offsets`. Also returns whether the coordinator has confirmed it before. The log
    /// does not show whether it is open, because a marker may be waiting for the group coordinator.
    pub(crate) async fn begin_offsets_verification(
        &self,
        batch: &TransactionalBatch,
    ) -> Result<(Verification, bool), ErrorCode> {
        let log = &self.as_leader().await?;
        let leader_epoch = self
            .state
            .with(|state| state.replica.check_append(Acks::None))
            .await?;
        if is_fenced(log, batch) {
            return Err(ErrorCode::InvalidProducerEpoch);
        }

        let now = self.runtime.clock.now();
        self.verifications
            .with(|all| {
                let verification = all.begin(batch, leader_epoch, now)?;
                Ok((verification, all.is_confirmed(&verification)))
            })
            .await
    }

    /// Calls `commit` if no marker ended the transaction since `verification` began.
    pub(crate) fn with_verified<R>(
        &self,
        verification: &Verification,
        commit: impl FnOnce() -> R,
    ) -> Result<R, ErrorCode> {
        self.verifications.with_now(|all| {
            all.check_current(verification)?;
            all.confirm(verification);
            Ok(commit())
        })
    }

    /// Decides about a marker that the group coordinator writes, and calls `send` unless the marker
    /// is in the log already.
    pub(crate) async fn end_offsets<R>(
        &self,
        new: &NewMarker,
        send: impl FnOnce() -> R,
    ) -> Result<OffsetsMarker<R>, Refused> {
        let log = &self.as_leader().await?;
        let leader_epoch = self
            .state
            .with(|state| state.replica.check_append(Acks::All))
            .await?;
        if let Some(wait) = self.admit_marker(log, new, leader_epoch)? {
            return Ok(OffsetsMarker::Written(wait));
        }

        let sent = self
            .verifications
            .with(|all| {
                all.end_by_marker(&with_epoch_rule(log, new));
                send()
            })
            .await;
        Ok(OffsetsMarker::Sent(sent))
    }

    /// Writes the marker that ends a transaction, unless it is written. It counts when the result
    /// is acknowledged.
    pub(crate) async fn append_marker(
        self: &Arc<Partition>,
        new: &NewMarker,
    ) -> Result<AckWait, Refused> {
        let mut writer = self.as_leader().await?;
        let partition = self.clone();
        let new = *new;
        let append = Box::pin(async move { partition.append_marker_to(&mut writer, &new).await });
        self.unless_deposed(append).await
    }

    async fn append_marker_to(
        self: &Arc<Partition>,
        log: &mut Log,
        new: &NewMarker,
    ) -> Result<AckWait, Refused> {
        let leader_epoch = self
            .state
            .with(|state| state.replica.check_append(Acks::All))
            .await?;

        // A copy has refused the batches of this transaction, and a marker would end the source's
        // transaction with the same producer id. The coordinator would repeat a refused one for ever.
        if self.check_gate().await.is_err() {
            self.verifications.with(|all| all.end_by_marker(new)).await;
            return Ok(AckWait {
                acks: Acks::All,
                leader_epoch,
                required: log.log_end_offset(),
            });
        }

        if let Some(wait) = self.admit_marker(log, new, leader_epoch)? {
            sometimes!("a marker was sent again");
            return Ok(wait);
        }

        let ended = with_epoch_rule(log, new);
        let batch = marker_batch(new, self.runtime.clock.wall());
        let appended = self
            .append_to(
                log,
                vec![batch],
                Acks::All,
                Origin::Coordinator,
                leader_epoch,
            )
            .await?;

        self.verifications
            .with(|all| all.end_by_marker(&ended))
            .await;
        Ok(appended.wait)
    }

    /// What a marker waits for if it is in the log already; `None` if the caller must write it.
    fn admit_marker(
        &self,
        log: &Log,
        new: &NewMarker,
        leader_epoch: LeaderEpoch,
    ) -> Result<Option<AckWait>, Refused> {
        let verdict = log
            .producers()
            .judge_marker(new)
            .map_err(|error| self.refusal(error))?;
        let whole_log = AckWait {
            acks: Acks::All,
            leader_epoch,
            required: log.log_end_offset(),
        };

        let has_ended = log.producers().get(new.producer_id).is_some_and(|known| {
            known.epoch() == new.epoch
                && known.coordinator_epoch() == new.marker.coordinator_epoch
                && known.transaction_start().is_none()
        });
        let awaited = &self.awaited_markers;
        if has_ended && let Some(wait) = awaited.with_now(|all| all.repeat(new, whole_log)) {
            // It may also be the marker of a later transaction without batches.
            self.verifications.with_now(|all| all.end_by_marker(new));
            return Ok(Some(wait));
        }

        awaited.with_now(|all| all.begin(new));
        Ok((verdict == MarkerVerdict::Written).then_some(whole_log))
    }
}

/// Whether the transaction of a batch is open in the log.
fn is_open(log: &Log, batch: &TransactionalBatch) -> bool {
    let producer = log.producers().get(batch.producer_id);
    producer
        .is_some_and(|known| known.epoch() == batch.epoch && known.transaction_start().is_some())
}

/// Whether the log has a newer epoch of the batch's producer.
fn is_fenced(log: &Log, batch: &TransactionalBatch) -> bool {
    log.producers()
        .get(batch.producer_id)
        .is_some_and(|known| known.epoch() > batch.epoch)
}

/// `new`, with `raises_epoch` set if the producer has an open transaction in an older epoch.
/// WriteTxnMarkers before version 2 does not say whether a marker raises the epoch.
fn with_epoch_rule(log: &Log, new: &NewMarker) -> NewMarker {
    let open = log
        .producers()
        .get(new.producer_id)
        .filter(|known| known.transaction_start().is_some());
    NewMarker {
        raises_epoch: new.raises_epoch || open.is_some_and(|known| known.epoch() < new.epoch),
        ..*new
    }
}

pub(super) fn marker_batch(new: &NewMarker, now: Timestamp) -> Batch {
    let mut batch = BatchBuilder::new(Compression::None)
        .producer(new.producer_id, new.epoch, Sequence::NONE)
        .transactional(true);
    batch.append_control(now, new.marker.kind(), &new.marker.value());
    Batch::parse(batch.build(Offset::ZERO)).expect("a new batch is valid")
}
