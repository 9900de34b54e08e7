//! One partition of a producer: its queue, its batches in flight and its sequences. It decides
//! about order and sequences.

use std::collections::{BTreeMap, VecDeque};

use milena_probe::{always, expensive};
use milena_types::{Instant, ProducerEpoch, ProducerId, Sequence};

use super::batch::{Batch, Stamp};

/// The state of the producer id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum IdentityState {
    /// The producer is not idempotent.
    NotNeeded,
    /// It must be requested.
    Missing,
    /// It was requested.
    Requested,
    /// It is in use.
    Ready(Identity),
}

/// A broker remembers the last five batches of a producer, so it cannot recognize duplicates among
/// more unresolved ones.
pub(super) const UNRESOLVED_MAX: usize = 5;

/// How many sequence numbers there are before they start again at 0.
const SEQUENCE_COUNT: i64 = 1 << 31;

/// A producer id and its epoch.
pub(crate) type Identity = (ProducerId, ProducerEpoch);

#[derive(Debug)]
pub(super) struct Partition<T> {
    /// Batches to send, ordered by number. So retries come first.
    pub(super) queue: VecDeque<Batch<T>>,
    /// Batches in flight, by number.
    pub(super) in_flight: BTreeMap<u64, Batch<T>>,
    /// The identity that the current sequences belong to; `None` before the first batch.
    identity: Option<Identity>,
    /// The sequence of the next record.
    next: Sequence,
    /// The sequence after the last acknowledged record.
    acked: Sequence,
    /// Whether a batch was acknowledged under this identity. Before that, the leader may not know
    /// the producer and accept any sequence.
    is_known_to_leader: bool,
    /// A batch with sequences failed, so the broker may lack them.
    pub(super) gap: bool,
}

impl<T> Default for Partition<T> {
    fn default() -> Self {
        Partition {
            queue: VecDeque::new(),
            in_flight: BTreeMap::new(),
            identity: None,
            next: Sequence(0),
            acked: Sequence(0),
            is_known_to_leader: false,
            gap: false,
        }
    }
}

impl<T> Partition<T> {
    pub(super) fn is_idle(&self) -> bool {
        self.queue.is_empty() && self.in_flight.is_empty()
    }

    /// Inserts a batch at the position of its number.
    pub(super) fn enqueue(&mut self, batch: Batch<T>) {
        let index = self
            .queue
            .partition_point(|other| other.number < batch.number);
        self.queue.insert(index, batch);
        expensive!(
            self.queue.iter().is_sorted_by_key(|batch| batch.number),
            "the queue is sorted"
        );
    }

    /// The number of unresolved batches with sequences.
    fn unresolved(&self) -> usize {
        let stamped = |batch: &&Batch<T>| batch.stamp.is_some();
        self.queue.iter().filter(stamped).count() + self.in_flight.values().filter(stamped).count()
    }

    /// The number of the first batch whose sequences the broker must still accept.
    pub(super) fn first_unresolved(&self) -> Option<u64> {
        let open = |batch: &&Batch<T>| batch.stamp.is_some() && !batch.held;
        let queued = self.queue.iter().find(open).map(|batch| batch.number);
        let in_flight = self.in_flight.values().find(open).map(|batch| batch.number);
        queued.into_iter().chain(in_flight).min()
    }

    /// The queue index of the batch that may be sent now. With idempotence, only the first
    /// unresolved batch is retried, and no new batch is sent while there is a gap. With
    /// `one_at_a_time`, nothing is sent while a batch is in flight.
    pub(super) fn sendable(
        &self,
        now: Instant,
        identity: IdentityState,
        one_at_a_time: bool,
    ) -> Option<usize> {
        if one_at_a_time && !self.in_flight.is_empty() {
            return None;
        }

        let index = self.queue.iter().position(|batch| !batch.held)?;
        let batch = &self.queue[index];
        if batch.not_before > now {
            return None;
        }
        if identity == IdentityState::NotNeeded {
            return Some(index);
        }

        let is_retry = batch.stamp.is_some();
        if is_retry {
            let is_first = self.first_unresolved() == Some(batch.number);
            return is_first.then_some(index);
        }

        let IdentityState::Ready(identity) = identity else {
            return None;
        };
        let may_start = !self.gap && self.unresolved() < UNRESOLVED_MAX;

        // Sequences of two identities must not be unresolved at the same time. And if the first
        // batch under an identity got lost, the leader would accept the second as the first.
        let may_follow = (self.uses(identity) && self.is_known_to_leader) || self.unresolved() == 0;
        (may_start && may_follow).then_some(index)
    }

    /// Assigns sequences to `batch` under `identity`.
    pub(super) fn stamp(&mut self, batch: &mut Batch<T>, identity: Identity) {
        always!(
            batch.stamp.is_none() && !self.gap,
            "sequences are assigned once, and never after a gap"
        );

        if self.identity != Some(identity) {
            always!(
                self.unresolved() == 0,
                "sequences of two identities are never unresolved at once"
            );
            self.identity = Some(identity);
            self.next = Sequence(0);
            self.acked = Sequence(0);
            self.is_known_to_leader = false;
        }

        always!(
            self.is_known_to_leader || self.unresolved() == 0,
            "the first batch under an identity is sent alone"
        );

        let (id, epoch) = identity;
        batch.stamp = Some(Stamp {
            id,
            epoch,
            base: self.next,
        });
        self.next = self.next.plus(batch.count());
    }

    /// `batch` was appended.
    pub(super) fn accepted(&mut self, batch: &Batch<T>) {
        let Some(stamp) = batch.stamp else { return };
        if Some((stamp.id, stamp.epoch)) != self.identity {
            return;
        }

        self.is_known_to_leader = true;
        let end = stamp.base.plus(batch.count());

        // Sequences wrap around, so their distance tells which one is later.
        let distance = i64::from(end.get()) - i64::from(self.acked.get());
        let is_later = distance.rem_euclid(SEQUENCE_COUNT) < SEQUENCE_COUNT / 2;
        if is_later {
            self.acked = end;
        }
    }

    /// Whether there is a gap, and every batch with sequences is resolved. Only then is it known
    /// whether the broker lacks sequences.
    pub(super) fn is_gap_decided(&self) -> bool {
        self.gap && self.in_flight.is_empty() && self.first_unresolved().is_none()
    }

    /// Whether the broker has reported missing sequences, or has not acknowledged the last ones.
    pub(super) fn broker_lacks_sequences(&self) -> bool {
        let has_held = self.queue.iter().any(|batch| batch.held);
        has_held || self.acked != self.next
    }

    /// Whether the current sequences belong to `identity`.
    pub(super) fn uses(&self, identity: Identity) -> bool {
        self.identity == Some(identity)
    }

    /// Drops the sequences with the gap. Held batches get new ones when they are sent.
    pub(super) fn reset_sequences(&mut self) {
        always!(self.in_flight.is_empty() && self.first_unresolved().is_none());
        for batch in self.queue.iter_mut().filter(|batch| batch.held) {
            always!(
                !batch.ambiguous,
                "a batch that may have been appended never gets new sequences"
            );
            batch.held = false;
            batch.stamp = None;
        }

        self.gap = false;
        self.identity = None;
    }
}
