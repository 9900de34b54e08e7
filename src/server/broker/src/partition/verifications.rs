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

use crate::partition::first_sequence::FirstSequence;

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
    /// Whether the coordinator has confirmed that the partition belongs to the transaction. Only
    /// used for offsets.
    is_confirmed: bool,
    until: Instant,
}

struct NotedSequence {
    first: FirstSequence,
    /// It holds only in this epoch, since another leader may append the awaited batch.
    leader_epoch: LeaderEpoch,
    until: Instant,
}

/// The verifications of a partition. They begin, and markers end them, only while its log is locked
/// for writing.
#[derive(Default)]
pub(crate) struct Verifications {
    pending: BTreeMap<(ProducerId, ProducerEpoch), Pending>,
    first_sequences: BTreeMap<ProducerId, NotedSequence>,
    /// When the expired ones of `first_sequences` are removed next.
    sweep_at: Option<Instant>,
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

        let (producer_id, epoch) = producer;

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
                known.until = until;
                known.number
            }
            None => {
                self.next += 1;
                let pending = Pending {
                    leader_epoch,
                    number: self.next,
                    requests: 1,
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

    /// Notes the sequence of a batch whose verification has begun.
    pub(crate) fn note_sequence(
        &mut self,
        batch: &TransactionalBatch,
        begins_at_zero: bool,
        leader_epoch: LeaderEpoch,
        now: Instant,
    ) {
        let until = now.after(RETENTION);
        if self.sweep_at.is_none_or(|due| due <= now) {
            self.first_sequences.retain(|_, noted| noted.until > now);
            self.sweep_at = Some(until);
        }
        if self.first_sequences.len() > PENDING_MAX {
            self.first_sequences
                .retain(|id, _| has_producer(&self.pending, *id));
        }

        match self.first_sequences.get_mut(&batch.producer_id) {
            Some(noted) if noted.leader_epoch == leader_epoch && noted.until > now => {
                noted.first.note(batch.epoch, batch.first_sequence);
                noted.until = until;
            }
            _ => {
                let first = FirstSequence::new(batch.epoch, batch.first_sequence, begins_at_zero);
                let noted = NotedSequence {
                    first,
                    leader_epoch,
                    until,
                };
                self.first_sequences.insert(batch.producer_id, noted);
            }
        }
    }

    /// See [`FirstSequence::highest_allowed`]. `None` if no batch of the producer is awaited.
    pub(crate) fn highest_sequence(
        &self,
        id: ProducerId,
        is_known: bool,
        leader_epoch: LeaderEpoch,
    ) -> Option<Sequence> {
        let noted = self.first_sequences.get(&id)?;
        (noted.leader_epoch == leader_epoch).then(|| noted.first.highest_allowed(is_known))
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
        self.check_current(verification)
    }

    /// Checks that no marker ended the verification.
    pub(crate) fn check_current(&self, verification: &Verification) -> Result<(), ErrorCode> {
        match self.pending.get(&verification.producer()) {
            Some(pending) if pending.number == verification.number => Ok(()),
            // A retry in a later leader epoch has taken its place. The transaction may go on, so the
            // error must not be a fatal one.
            Some(pending) if pending.leader_epoch != verification.leader_epoch => {
                Err(ErrorCode::NotLeaderOrFollower)
            }
            _ => Err(ErrorCode::InvalidTxnState),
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
    /// the verification ends, unless other requests share it. The batch's sequence still counts, as
    /// in Kafka, unless its producer id is made up.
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

        let id = verification.producer_id;
        if code == InvalidProducerIdMapping && !has_producer(&self.pending, id) {
            self.first_sequences.remove(&id);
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

        let noted = self.first_sequences.get(&new.producer_id);
        if noted.is_some_and(|noted| !noted.first.follows(new)) {
            self.first_sequences.remove(&new.producer_id);
        }
    }

    /// Ends the verification of a batch that was appended, so that its transaction is open.
    pub(crate) fn end(&mut self, batch: &TransactionalBatch) {
        self.end_before(batch.producer_id, batch.epoch);
        self.pending.remove(&(batch.producer_id, batch.epoch));
        self.first_sequences.remove(&batch.producer_id);
    }

    fn end_before(&mut self, id: ProducerId, epoch: ProducerEpoch) {
        let earlier = (id, ProducerEpoch(i16::MIN))..(id, epoch);
        while let Some((&producer, _)) = self.pending.range(earlier.clone()).next() {
            self.pending.remove(&producer);
        }
    }
}

fn has_producer(pending: &BTreeMap<(ProducerId, ProducerEpoch), Pending>, id: ProducerId) -> bool {
    let all_epochs = (id, ProducerEpoch(i16::MIN))..=(id, ProducerEpoch(i16::MAX));
    pending.range(all_epochs).next().is_some()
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
        all.end(&first);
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
    fn a_verification_of_an_earlier_leader_epoch_can_be_repeated() {
        let mut all = Verifications::default();
        let offsets = batch(1, 0, 0);
        let early = all.begin(&offsets, EPOCH, NOW).unwrap();
        let retry = all.begin(&offsets, LeaderEpoch(6), NOW).unwrap();

        assert_eq!(all.check_current(&retry), Ok(()));
        assert_eq!(
            all.check_current(&early),
            Err(ErrorCode::NotLeaderOrFollower)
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
        let id = ProducerId(1);
        for (epoch, sequence, highest) in [(1, 5, 5), (1, 3, 3), (1, 4, 3), (0, 0, 3), (2, 7, 7)] {
            all.note_sequence(&batch(1, epoch, sequence), false, EPOCH, NOW);
            assert_eq!(
                all.highest_sequence(id, false, EPOCH),
                Some(Sequence(highest))
            );
        }
        assert_eq!(all.highest_sequence(id, false, LeaderEpoch(6)), None);

        all.end(&batch(1, 2, 7));
        all.note_sequence(&batch(1, 3, 5), true, EPOCH, NOW);
        assert_eq!(all.highest_sequence(id, false, EPOCH), Some(Sequence(0)));
    }

    #[test]
    fn a_refused_batch_is_not_awaited_for_ever() {
        let mut all = Verifications::default();
        all.note_sequence(&batch(1, 0, 3), false, EPOCH, NOW);
        all.note_sequence(&batch(2, 0, 3), false, EPOCH, NOW);

        all.note_sequence(&batch(1, 0, 10), false, EPOCH, NOW.after(RETENTION));
        let highest = |id| all.highest_sequence(ProducerId(id), false, EPOCH);
        assert_eq!(highest(1), Some(Sequence(10)));
        assert_eq!(highest(2), None);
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

        let made_up = all.begin(&first, EPOCH, NOW).unwrap();
        all.note_sequence(&first, true, EPOCH, NOW);
        all.note_answer(&made_up, ErrorCode::InvalidProducerIdMapping);
        assert!(all.first_sequences.is_empty());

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
