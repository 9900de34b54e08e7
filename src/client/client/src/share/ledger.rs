//! The records that a share consumer holds, and the acknowledgements that wait to be sent. No I/O.
//!
//! An acknowledgement names only an offset. If a lock expires and the same consumer gets the record
//! again, the broker would apply a late acknowledgement of the first delivery to the second one. So
//! each delivery has a serial number, and only the newest delivery of an offset counts.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::time::Duration;

use milena_probe::reachable;
use milena_runtime::sync::oneshot;
use milena_types::{Instant, NodeId, TopicIdPartition, TopicPartition};

use super::acquired::Acquired;
use crate::{AcknowledgeError, ConsumerRecord};

pub(super) type Outcome = Result<(), AcknowledgeError>;
pub(super) type Reply = oneshot::Sender<Outcome>;

/// The types of acknowledgements, with Kafka's numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = 4,
}

/// Identifies one delivery of a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct DeliveryId {
    pub broker: NodeId,
    partition: TopicIdPartition,
    offset: i64,
    serial: u64,
}

/// A record for the application.
pub(super) struct Delivered {
    pub id: DeliveryId,
    pub record: ConsumerRecord,
    pub delivery_count: u16,
    /// The latest time at which its first lock expires.
    expired_at: Instant,
}

/// The request that has acquired or renewed locks. They began at some time during it.
#[derive(Clone, Copy)]
pub(super) struct LockTime {
    pub sent: Instant,
    pub received: Instant,
    pub duration: Duration,
}

/// An acknowledgement that is not answered yet.
pub(super) struct Queued {
    pub partition: TopicIdPartition,
    pub offsets: RangeInclusive<i64>,
    pub kind: Kind,
    /// The delivery that it concerns; `None` for offsets that the application did not get.
    delivery: Option<DeliveryId>,
    reply: Option<Reply>,
}

/// The acknowledgements for one request.
#[derive(Default)]
pub(super) struct Outgoing {
    /// Sorted by partition and offset.
    pub entries: Vec<Queued>,
    pub class: Class,
}

/// Which acknowledgements can share a request. The highest class is sent first.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Class {
    /// A renewal must arrive before the final acknowledgement of the same record.
    pub is_renewal: bool,
    /// If one lock has expired, a broker refuses all acknowledgements of that partition in the
    /// request. So those that may be too late travel apart from the others.
    pub is_overdue: bool,
}

struct Lock {
    serial: u64,
    /// The earliest time at which it expires.
    until: Instant,
}

/// What the consumer holds in its session with one broker.
#[derive(Default)]
struct Held {
    locks: BTreeMap<(TopicIdPartition, i64), Lock>,
    queued: Vec<Queued>,
}

#[derive(Default)]
pub(super) struct Ledger {
    brokers: BTreeMap<NodeId, Held>,
    /// The records that the application has not got yet.
    buffer: VecDeque<Delivered>,
    next_serial: u64,
    /// The last failure to accept or reject a record.
    pub last_failure: Option<AcknowledgeError>,
}

impl Ledger {
    /// Adds what a fetch has acquired in a partition, which has this `id` and `name`.
    pub fn add(
        &mut self,
        broker: NodeId,
        (id, name): (TopicIdPartition, &TopicPartition),
        acquired: Acquired,
        time: LockTime,
    ) {
        let held = self.brokers.entry(broker).or_default();

        for (record, delivery_count) in acquired.records {
            let serial = self.next_serial;
            self.next_serial += 1;

            let offset = record.offset.get();
            let until = time.sent.after(time.duration);
            if held
                .locks
                .insert((id, offset), Lock { serial, until })
                .is_some()
            {
                reachable!("a share consumer gets a record that it still holds");
            }

            self.buffer.push_back(Delivered {
                id: DeliveryId {
                    broker,
                    partition: id,
                    offset,
                    serial,
                },
                record: ConsumerRecord::new(name, record),
                delivery_count,
                expired_at: time.received.after(time.duration),
            });
        }

        for (ranges, kind) in [(acquired.gaps, Kind::Gap), (acquired.unread, Kind::Release)] {
            for offsets in ranges {
                let replaced = (id, *offsets.start())..=(id, *offsets.end());
                held.locks.extract_if(replaced, |_, _| true).for_each(drop);
                held.queued.push(Queued {
                    partition: id,
                    offsets,
                    kind,
                    delivery: None,
                    reply: None,
                });
            }
        }
    }

    /// The next records for the application. Those whose locks have expired are left out, because
    /// another member may be working on them.
    pub fn take(&mut self, max: usize, now: Instant) -> Vec<Delivered> {
        let mut taken = Vec::new();
        while taken.len() < max
            && let Some(delivered) = self.buffer.pop_front()
        {
            if self.locked_until(&delivered.id).is_none() {
                continue;
            }

            if now < delivered.expired_at {
                taken.push(delivered);
            } else {
                reachable!("a lock expires before the application gets the record");
                self.unlock(&delivered.id);
            }
        }
        taken
    }

    pub fn has_records(&self) -> bool {
        !self.buffer.is_empty()
    }

    /// Whether a record from `broker` is not finally acknowledged yet.
    pub fn holds(&self, broker: NodeId) -> bool {
        self.brokers
            .get(&broker)
            .is_some_and(|held| !held.locks.is_empty())
    }

    /// `None` if the delivery is acknowledged, lost or replaced.
    pub fn locked_until(&self, id: &DeliveryId) -> Option<Instant> {
        let held = self.brokers.get(&id.broker)?;
        let lock = held.locks.get(&(id.partition, id.offset))?;
        (lock.serial == id.serial).then_some(lock.until)
    }

    /// Queues an acknowledgement, or fails it if the lock is known to be lost.
    pub fn acknowledge(&mut self, id: DeliveryId, kind: Kind, reply: Option<Reply>) {
        let entry = Queued {
            partition: id.partition,
            offsets: id.offset..=id.offset,
            kind,
            delivery: Some(id),
            reply,
        };

        if self.locked_until(&id).is_some() {
            self.brokers
                .entry(id.broker)
                .or_default()
                .queued
                .push(entry);
        } else {
            self.answer(entry, Err(AcknowledgeError::LockLost));
        }
    }

    /// Takes the acknowledgements for the next request to `broker`.
    pub fn outgoing(&mut self, broker: NodeId, now: Instant) -> Outgoing {
        let queued = std::mem::take(&mut self.brokers.entry(broker).or_default().queued);

        // A fetch that was in flight may have replaced a delivery since it was acknowledged.
        let mut classified = Vec::new();
        for entry in queued {
            let is_overdue = match entry.delivery.map(|id| self.locked_until(&id)) {
                None => false,
                Some(Some(until)) => now >= until,
                Some(None) => {
                    self.answer(entry, Err(AcknowledgeError::LockLost));
                    continue;
                }
            };
            let class = Class {
                is_renewal: entry.kind == Kind::Renew,
                is_overdue,
            };
            classified.push((class, entry));
        }

        let highest = classified.iter().map(|(class, _)| *class).max();
        let mut outgoing = Outgoing {
            entries: Vec::new(),
            class: highest.unwrap_or_default(),
        };
        for (class, entry) in classified {
            if class != outgoing.class {
                self.brokers.entry(broker).or_default().queued.push(entry);
                continue;
            }

            if let Some(id) = &entry.delivery
                && !class.is_renewal
            {
                self.unlock(id);
            }
            outgoing.entries.push(entry);
        }

        outgoing
            .entries
            .sort_by_key(|entry| (entry.partition, *entry.offsets.start()));
        outgoing
    }

    /// Extends the lock of a record whose renewal the broker has confirmed.
    pub fn renewed(&mut self, entry: &Queued, time: LockTime) {
        if let Some(id) = entry.delivery
            && let Some(lock) = self.lock_mut(&id)
        {
            lock.until = time.sent.after(time.duration);
        }
    }

    /// Tells the application the outcome of an acknowledgement.
    pub fn answer(&mut self, entry: Queued, outcome: Outcome) {
        if let Err(error) = &outcome
            && matches!(entry.kind, Kind::Accept | Kind::Reject)
        {
            self.last_failure = Some(error.clone());
        }

        if let Some(reply) = entry.reply {
            // This fails if the application does not wait for the outcome.
            let _ = reply.send(outcome);
        }
    }

    /// The session with `broker` has ended, so the broker releases all its records.
    pub fn lose(&mut self, broker: NodeId) {
        self.buffer
            .retain(|delivered| delivered.id.broker != broker);

        let held = self.brokers.remove(&broker).unwrap_or_default();
        for entry in held.queued {
            self.answer(entry, Err(AcknowledgeError::LockLost));
        }
    }

    pub fn lose_all(&mut self) {
        while let Some(&broker) = self.brokers.keys().next() {
            self.lose(broker);
        }
    }

    fn lock_mut(&mut self, id: &DeliveryId) -> Option<&mut Lock> {
        let held = self.brokers.get_mut(&id.broker)?;
        let lock = held.locks.get_mut(&(id.partition, id.offset))?;
        (lock.serial == id.serial).then_some(lock)
    }

    fn unlock(&mut self, id: &DeliveryId) {
        if let Some(held) = self.brokers.get_mut(&id.broker) {
            held.locks.remove(&(id.partition, id.offset));
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_batch::Record;
    use milena_types::{Offset, PartitionIndex, Timestamp, TopicId, TopicName};

    use super::*;

    const BROKER: NodeId = NodeId(1);
    const LOCK_SECONDS: u64 = 30;

    fn at(seconds: u64) -> Instant {
        Instant(0).after(Duration::from_secs(seconds))
    }

    fn lock_time(seconds: u64) -> LockTime {
        LockTime {
            sent: at(seconds),
            received: at(seconds),
            duration: Duration::from_secs(LOCK_SECONDS),
        }
    }

    fn fetch(ledger: &mut Ledger, offset: i64, seconds: u64) {
        let record = Record {
            offset: Offset(offset),
            timestamp: Timestamp(0),
            key: None,
            value: None,
            headers: Vec::new(),
        };
        let acquired = Acquired {
            records: vec![(record, 1)],
            ..Acquired::default()
        };
        let partition = PartitionIndex(0);
        let id = TopicIdPartition {
            topic_id: TopicId::ONE,
            partition,
        };
        let topic = TopicName::new("jobs").unwrap();
        let name = TopicPartition { topic, partition };
        ledger.add(BROKER, (id, &name), acquired, lock_time(seconds));
    }

    fn deliver(ledger: &mut Ledger, offset: i64, seconds: u64) -> DeliveryId {
        fetch(ledger, offset, seconds);
        ledger.take(1, at(seconds))[0].id
    }

    fn accept(ledger: &mut Ledger, id: DeliveryId) -> oneshot::Receiver<Outcome> {
        let (reply, outcome) = oneshot::channel();
        ledger.acknowledge(id, Kind::Accept, Some(reply));
        outcome
    }

    fn send(ledger: &mut Ledger, seconds: u64) -> Vec<(i64, Kind)> {
        let entries = ledger.outgoing(BROKER, at(seconds)).entries.into_iter();
        entries
            .map(|entry| (*entry.offsets.start(), entry.kind))
            .collect()
    }

    fn is_lost(mut outcome: oneshot::Receiver<Outcome>) -> bool {
        matches!(outcome.try_recv(), Ok(Err(AcknowledgeError::LockLost)))
    }

    #[test]
    fn an_old_delivery_cannot_acknowledge_a_newer_one() {
        let mut ledger = Ledger::default();
        let first = deliver(&mut ledger, 7, 0);
        let outcome = accept(&mut ledger, first);
        let second = deliver(&mut ledger, 7, 31);

        assert_eq!(send(&mut ledger, 31), []);
        assert!(is_lost(outcome));
        assert_eq!(ledger.locked_until(&second), Some(at(61)));
    }

    #[test]
    fn renewals_and_overdue_acknowledgements_have_requests_of_their_own() {
        let mut ledger = Ledger::default();
        let overdue = deliver(&mut ledger, 1, 0);
        let renewed = deliver(&mut ledger, 3, 20);
        let plain = deliver(&mut ledger, 2, 20);
        ledger.acknowledge(renewed, Kind::Renew, None);
        for id in [renewed, plain, overdue] {
            ledger.acknowledge(id, Kind::Accept, None);
        }

        assert_eq!(send(&mut ledger, 35), [(3, Kind::Renew)]);
        assert_eq!(send(&mut ledger, 35), [(1, Kind::Accept)]);
        assert_eq!(
            send(&mut ledger, 35),
            [(2, Kind::Accept), (3, Kind::Accept)]
        );
        assert!(!ledger.holds(BROKER));
    }

    #[test]
    fn a_confirmed_renewal_extends_the_lock() {
        let mut ledger = Ledger::default();
        let id = deliver(&mut ledger, 1, 0);
        ledger.acknowledge(id, Kind::Renew, None);
        let outgoing = ledger.outgoing(BROKER, at(20));
        assert_eq!(ledger.locked_until(&id), Some(at(30)));

        ledger.renewed(&outgoing.entries[0], lock_time(20));
        assert_eq!(ledger.locked_until(&id), Some(at(50)));
    }

    #[test]
    fn the_application_gets_no_record_whose_lock_has_expired() {
        let mut ledger = Ledger::default();
        fetch(&mut ledger, 1, 0);
        fetch(&mut ledger, 2, 10);

        let taken = ledger.take(5, at(LOCK_SECONDS));
        let offsets: Vec<i64> = taken.iter().map(|delivered| delivered.id.offset).collect();
        assert_eq!(offsets, [2]);
    }

    #[test]
    fn the_application_gets_only_the_newest_delivery_of_a_record() {
        let mut ledger = Ledger::default();
        fetch(&mut ledger, 1, 0);
        fetch(&mut ledger, 1, 10);

        let taken = ledger.take(5, at(10));
        assert_eq!(taken.len(), 1);
        assert_eq!(ledger.locked_until(&taken[0].id), Some(at(40)));
    }

    #[test]
    fn the_end_of_a_session_loses_all_its_records() {
        let mut ledger = Ledger::default();
        let queued = deliver(&mut ledger, 1, 0);
        let held = deliver(&mut ledger, 2, 0);
        fetch(&mut ledger, 3, 0);
        let outcome = accept(&mut ledger, queued);

        ledger.lose(BROKER);
        assert!(is_lost(outcome));
        assert!(is_lost(accept(&mut ledger, held)));
        assert!(!ledger.has_records());
        assert!(ledger.last_failure.is_some());
    }
}
