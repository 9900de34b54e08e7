//! The producers whose transaction is not open in a partition yet, while the transaction
//! coordinator is asked whether the partition belongs to it (KIP-890). Without this, a delayed
//! batch could open a transaction that never ends. Pure.
//!
//! The marker of a transaction ends the verification, so that a batch that was verified before the
//! marker cannot be appended after it.
//!
//! Each epoch of a producer has a verification of its own. Until the coordinator answers, an epoch
//! is only a client's claim, and must not fence anybody.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_log::producers::NewMarker;
use milena_types::{ErrorCode, Instant, LeaderEpoch, ProducerEpoch, ProducerId, Sequence};

/// How long a verification is kept after the last batch of its producer. It takes a few requests,
/// each with a timeout.
const RETENTION: Duration = Duration::from_secs(300);

/// The most verifications of a partition. Further producers must try again.
pub(crate) const PENDING_MAX: usize = 10_000;

/// The producer fields of a transactional batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct TransactionalBatch {
    pub producer_id: ProducerId,
    pub epoch: ProducerEpoch,
    pub first_sequence: Sequence,
}

/// A verification that was begun. It permits an append if the coordinator confirms the transaction,
/// and no marker was written meanwhile.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Verification {
    producer_id: ProducerId,
    epoch: ProducerEpoch,
    leader_epoch: LeaderEpoch,
    number: u64,
}

impl Verification {
    fn producer(&self) -> (ProducerId, ProducerEpoch) {
        (self.producer_id, self.epoch)
    }
}

struct Pending {
    leader_epoch: LeaderEpoch,
    /// Tells this verification from an earlier one of the same producer.
    number: u64,
    /// How many requests have joined it, without those whose producer the coordinator denied.
    requests: u64,
    /// The lowest sequence that the producer sent. Later batches must not be appended before it.
    lowest_sequence: Sequence,
    /// Whether the coordinator has confirmed that the partition belongs to the transaction. Only
    /// used for offsets.
    is_confirmed: bool,
    until: Instant,
}

/// The verifications of a partition. They begin, and markers end them, only while its log is locked
/// for writing.
#[derive(Default)]
pub(crate) struct Verifications {
    pending: BTreeMap<(ProducerId, ProducerEpoch), Pending>,
    next: u64,
}

impl Verifications {
    /// The number of verifications that count against [`PENDING_MAX`].
    pub(crate) fn count(&self, now: Instant) -> usize {
        let pending = self.pending.values();
        pending.filter(|pending| pending.until > now).count()
    }

    /// Begins a verification, or joins that of the producer's earlier batches.
    pub(crate) fn begin(
        &mut self,
        batch: &TransactionalBatch,
        leader_epoch: LeaderEpoch,
        now: Instant,
    ) -> Result<Verification, ErrorCode> {
        if self.pending.len() >= PENDING_MAX {
            self.pending.retain(|_, pending| pending.until > now);
        }

        let producer = (batch.producer_id, batch.epoch);
        if self.pending.len() >= PENDING_MAX && !self.pending.contains_key(&producer) {
            return Err(ErrorCode::NotEnoughReplicas);
        }

        let &TransactionalBatch {
            producer_id,
            epoch,
            first_sequence,
        } = batch;

        // The offsets of a confirmed epoch may still be on their way into the log.
        let mut later = self
            .pending
            .range(producer..=(producer_id, ProducerEpoch(i16::MAX)));
        if later.any(|(other, pending)| *other != producer && pending.is_confirmed) {
            return Err(ErrorCode::InvalidProducerEpoch);
        }

        let until = now.after(RETENTION);

        let known = self
            .pending
            .get_mut(&producer)
            .filter(|known| known.leader_epoch == leader_epoch);
        let number = match known {
            Some(known) => {
                known.requests += 1;
                known.lowest_sequence = known.lowest_sequence.min(first_sequence);
                known.until = until;
                known.number
            }
            None => {
                self.next += 1;
                let pending = Pending {
                    leader_epoch,
                    number: self.next,
                    requests: 1,
                    lowest_sequence: first_sequence,
                    is_confirmed: false,
                    until,
                };
                self.pending.insert(producer, pending);
                self.next
            }
        };

        Ok(Verification {
            producer_id,
            epoch,
            leader_epoch,
            number,
        })
    }

    /// Checks whether `verification` permits to append `batch` in `leader_epoch`.
    pub(crate) fn check(
        &self,
        verification: Option<&Verification>,
        batch: &TransactionalBatch,
        leader_epoch: LeaderEpoch,
    ) -> Result<(), ErrorCode> {
        let verification = verification.ok_or(ErrorCode::InvalidTxnState)?;
        if verification.producer() != (batch.producer_id, batch.epoch) {
            return Err(ErrorCode::InvalidTxnState);
        }
        if verification.leader_epoch != leader_epoch {
            // the marker may have come to another leader meanwhile
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        self.check_current(verification, batch)
    }

    /// Checks that no marker ended the verification, and that no earlier batch is missing.
    pub(crate) fn check_current(
        &self,
        verification: &Verification,
        batch: &TransactionalBatch,
    ) -> Result<(), ErrorCode> {
        let pending = self
            .pending
            .get(&verification.producer())
            .filter(|pending| pending.number == verification.number);

        match pending {
            None => Err(ErrorCode::InvalidTxnState),
            Some(pending) if batch.first_sequence > pending.lowest_sequence => {
                Err(ErrorCode::OutOfOrderSequenceNumber)
            }
            Some(_) => Ok(()),
        }
    }

    /// Whether the coordinator has confirmed the transaction before.
    pub(crate) fn is_confirmed(&self, verification: &Verification) -> bool {
        let pending = self.pending.get(&verification.producer());
        pending.is_some_and(|pending| pending.number == verification.number && pending.is_confirmed)
    }

    /// Notes that the coordinator has confirmed the transaction. It stays confirmed until a marker
    /// is written, and fences earlier epochs.
    pub(crate) fn confirm(&mut self, verification: &Verification) {
        let pending = self.pending.get_mut(&verification.producer());
        if let Some(pending) = pending.filter(|pending| pending.number == verification.number) {
            pending.is_confirmed = true;
            self.end_before(verification.producer_id, verification.epoch);
        }
    }

    /// Notes that the coordinator has answered a request with `code`. If it knows no such producer,
    /// the verification ends, unless other requests share it. Otherwise the batch's sequence still
    /// counts, as in Kafka: the batch may come again, and later ones must not overtake it.
    pub(crate) fn note_answer(&mut self, verification: &Verification, code: ErrorCode) {
        use ErrorCode::{InvalidProducerEpoch, InvalidProducerIdMapping, ProducerFenced};

        if !matches!(
            code,
            InvalidProducerEpoch | InvalidProducerIdMapping | ProducerFenced
        ) {
            return;
        }

        let pending = self.pending.get_mut(&verification.producer());
        if let Some(pending) = pending.filter(|pending| pending.number == verification.number) {
            pending.requests -= 1;
            if pending.requests == 0 {
                self.pending.remove(&verification.producer());
            }
        }
    }

    /// Ends the verification of the transaction that a marker ends. If that raises the epoch, a
    /// verification in the marker's epoch belongs to the next transaction, which a producer begins
    /// without waiting for markers.
    pub(crate) fn end_by_marker(&mut self, new: &NewMarker) {
        self.end_before(new.producer_id, new.epoch);
        if !new.raises_epoch {
            self.pending.remove(&(new.producer_id, new.epoch));
        }
    }

    /// Ends a verification whose transaction is now open in the partition.
    pub(crate) fn end(&mut self, verification: &Verification) {
        self.end_before(verification.producer_id, verification.epoch);
        self.pending.remove(&verification.producer());
    }

    fn end_before(&mut self, id: ProducerId, epoch: ProducerEpoch) {
        let earlier = (id, ProducerEpoch(i16::MIN))..(id, epoch);
        while let Some((&producer, _)) = self.pending.range(earlier.clone()).next() {
            self.pending.remove(&producer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EPOCH: LeaderEpoch = LeaderEpoch(5);
    const NOW: Instant = Instant(0);

    fn batch(id: i64, epoch: i16, sequence: i32) -> TransactionalBatch {
        TransactionalBatch {
            producer_id: ProducerId(id),
            epoch: ProducerEpoch(epoch),
            first_sequence: Sequence(sequence),
        }
    }

    #[test]
    fn a_verification_that_has_ended_permits_nothing() {
        let mut all = Verifications::default();
        let first = batch(1, 0, 0);
        assert_eq!(
            all.check(None, &first, EPOCH),
            Err(ErrorCode::InvalidTxnState)
        );

        let early = all.begin(&first, EPOCH, NOW).unwrap();
        assert_eq!(all.check(Some(&early), &first, EPOCH), Ok(()));
        all.end(&early);
        assert_eq!(
            all.check(Some(&early), &first, EPOCH),
            Err(ErrorCode::InvalidTxnState)
        );

        let late = all.begin(&first, EPOCH, NOW).unwrap();
        assert_eq!(
            all.check(Some(&early), &first, EPOCH),
            Err(ErrorCode::InvalidTxnState)
        );
        assert_eq!(all.check(Some(&late), &first, EPOCH), Ok(()));
        assert_eq!(
            all.check(Some(&late), &first, LeaderEpoch(6)),
            Err(ErrorCode::NotLeaderOrFollower)
        );
        assert_eq!(
            all.check(Some(&late), &batch(2, 0, 0), EPOCH),
            Err(ErrorCode::InvalidTxnState)
        );
    }

    #[test]
    fn a_marker_keeps_the_verification_of_the_next_transaction() {
        for (epoch, raises_epoch, is_kept) in [
            (4, true, true),
            (3, false, true),
            (4, false, false),
            (5, true, false),
        ] {
            let mut all = Verifications::default();
            let first = batch(1, 4, 0);
            let verification = all.begin(&first, EPOCH, NOW).unwrap();
            let marker = milena_batch::EndMarker {
                committed: true,
                coordinator_epoch: 0,
            };
            let new = NewMarker {
                producer_id: ProducerId(1),
                epoch: ProducerEpoch(epoch),
                marker,
                raises_epoch,
            };
            all.end_by_marker(&new);
            assert_eq!(
                all.check(Some(&verification), &first, EPOCH).is_ok(),
                is_kept,
                "{new:?}"
            );
        }
    }

    #[test]
    fn the_first_batch_of_a_producer_is_appended_first() {
        let mut all = Verifications::default();
        let verification = all.begin(&batch(1, 0, 0), EPOCH, NOW).unwrap();
        assert_eq!(all.begin(&batch(1, 0, 5), EPOCH, NOW), Ok(verification));
        let out_of_order = Err(ErrorCode::OutOfOrderSequenceNumber);
        assert_eq!(
            all.check(Some(&verification), &batch(1, 0, 5), EPOCH),
            out_of_order
        );
        assert_eq!(
            all.check(Some(&verification), &batch(1, 0, 0), EPOCH),
            Ok(())
        );
    }

    #[test]
    fn a_newer_epoch_fences_only_once_it_is_confirmed() {
        let mut all = Verifications::default();
        let real = batch(1, 1, 0);
        let old = all.begin(&real, EPOCH, NOW).unwrap();
        let new = all.begin(&batch(1, 2, 0), EPOCH, NOW).unwrap();
        assert_eq!(all.begin(&real, EPOCH, NOW), Ok(old));
        assert_eq!(all.check(Some(&old), &real, EPOCH), Ok(()));

        all.confirm(&new);
        assert_eq!(
            all.begin(&real, EPOCH, NOW),
            Err(ErrorCode::InvalidProducerEpoch)
        );
        assert_eq!(
            all.check(Some(&old), &real, EPOCH),
            Err(ErrorCode::InvalidTxnState)
        );
    }

    #[test]
    fn a_denied_producer_leaves_nothing_behind_and_ends_no_other_request() {
        let mut all = Verifications::default();
        let first = batch(1, 1, 0);
        let denied = all.begin(&first, EPOCH, NOW).unwrap();
        all.note_answer(&denied, ErrorCode::ProducerFenced);
        assert_eq!(all.count(NOW), 0);

        let real = all.begin(&first, EPOCH, NOW).unwrap();
        let denied = all.begin(&first, EPOCH, NOW).unwrap();
        all.note_answer(&denied, ErrorCode::InvalidProducerIdMapping);
        all.note_answer(&real, ErrorCode::ConcurrentTransactions);
        assert_eq!(all.check(Some(&real), &first, EPOCH), Ok(()));
    }

    #[test]
    fn the_number_of_verifications_is_limited() {
        let mut all = Verifications::default();
        for id in 0..PENDING_MAX as i64 {
            all.begin(&batch(id, 0, 0), EPOCH, NOW).unwrap();
        }

        let next = batch(-1, 0, 0);
        assert_eq!(
            all.begin(&next, EPOCH, NOW),
            Err(ErrorCode::NotEnoughReplicas)
        );
        assert!(
            all.begin(&batch(3, 0, 0), EPOCH, NOW).is_ok(),
            "it is known"
        );
        assert!(
            all.begin(&next, EPOCH, NOW.after(RETENTION)).is_ok(),
            "the others are too old"
        );
    }
}
