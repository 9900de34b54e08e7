//! The planner's model of a cluster: which broker has which replica. Brokers, racks and partitions
//! are numbered from 0, so that a step costs no search.

use std::collections::BTreeMap;

use milena_types::NodeId;

use super::terms::{Broker, Load, Placed};

/// A cluster during the planning.
pub(super) struct Layout {
    pub brokers: Vec<BrokerSlot>,
    pub partitions: Vec<PartitionSlot>,
    /// The brokers that take part.
    pub open: Vec<usize>,
}

pub(super) struct BrokerSlot {
    pub id: NodeId,
    pub rack: usize,
    pub is_open: bool,
    /// The partitions of which it has a replica, in no order.
    pub held: Vec<usize>,
    pub bytes: u128,
    /// The bytes that the plan has moved to it. Those that leave make room only much later.
    received: i128,
    /// The most bytes that it may receive. Below 0, it does not even take an empty replica.
    pub room: i128,
}

pub(super) struct PartitionSlot {
    /// The brokers that have it now, preferred leader first.
    pub replicas: Vec<usize>,
    /// Its position in `held` of each of these brokers.
    positions: Vec<usize>,
    /// The brokers that had it at first.
    pub original: Vec<usize>,
    pub bytes: u64,
    pub is_pinned: bool,
}

impl Layout {
    pub(super) fn new(brokers: &[Broker], partitions: &[Placed]) -> Layout {
        let mut layout = Layout {
            brokers: Vec::new(),
            partitions: Vec::with_capacity(partitions.len()),
            open: Vec::new(),
        };

        let mut racks: BTreeMap<Option<&str>, usize> = BTreeMap::new();
        let mut numbers: BTreeMap<NodeId, usize> = BTreeMap::new();
        for broker in brokers {
            let next_rack = racks.len();
            let rack = *racks.entry(broker.rack.as_deref()).or_insert(next_rack);
            numbers.insert(
                broker.id,
                layout.add_broker(broker.id, rack, broker.is_open),
            );
        }

        for (partition, placed) in partitions.iter().enumerate() {
            let bytes = placed.bytes;
            let mut replicas = Vec::with_capacity(placed.replicas.len());
            let mut positions = Vec::with_capacity(placed.replicas.len());
            for id in &placed.replicas {
                // A broker that is no longer registered has no known rack.
                let broker = *numbers
                    .entry(*id)
                    .or_insert_with(|| layout.add_broker(*id, usize::MAX, false));
                replicas.push(broker);
                positions.push(layout.brokers[broker].take(partition, bytes));
            }

            layout.partitions.push(PartitionSlot {
                original: replicas.clone(),
                replicas,
                positions,
                bytes,
                is_pinned: placed.is_pinned,
            });
        }

        layout
    }

    fn add_broker(&mut self, id: NodeId, rack: usize, is_open: bool) -> usize {
        let number = self.brokers.len();
        self.brokers.push(BrokerSlot {
            id,
            rack,
            is_open,
            held: Vec::new(),
            bytes: 0,
            received: 0,
            room: i128::MAX,
        });
        if is_open {
            self.open.push(number);
        }
        number
    }

    /// The number of replicas on `broker`.
    pub(super) fn count(&self, broker: usize) -> usize {
        self.brokers[broker].held.len()
    }

    /// The number of replicas that `partition` has in the rack of `broker`.
    pub(super) fn in_rack_of(&self, partition: usize, broker: usize) -> usize {
        let rack = self.brokers[broker].rack;
        let replicas = self.partitions[partition].replicas.iter();
        replicas
            .filter(|replica| self.brokers[**replica].rack == rack)
            .count()
    }

    /// Whether `broker` has no replica of `partition` yet, and room for one.
    pub(super) fn can_take(&self, partition: usize, broker: usize) -> bool {
        let slot = &self.partitions[partition];
        let receiver = &self.brokers[broker];
        receiver.received + i128::from(slot.bytes) <= receiver.room
            && !slot.replicas.contains(&broker)
    }

    /// Whether the replica of `partition` on `from` may move to `to`. The partition must stay at
    /// least as well spread over the racks as it is.
    pub(super) fn may_move(&self, partition: usize, from: usize, to: usize) -> bool {
        if self.partitions[partition].is_pinned || !self.can_take(partition, to) {
            return false;
        }

        self.brokers[from].rack == self.brokers[to].rack
            || self.in_rack_of(partition, to) < self.in_rack_of(partition, from)
    }

    /// Moves the replica of `partition` on `from` to `to`.
    pub(super) fn move_replica(&mut self, partition: usize, from: usize, to: usize) {
        let slot = &mut self.partitions[partition];
        let replica = slot.replica_on(from);
        let position = slot.positions[replica];
        slot.replicas[replica] = to;
        slot.positions[replica] = self.brokers[to].take(partition, slot.bytes);
        self.brokers[to].received += i128::from(slot.bytes);

        let source = &mut self.brokers[from];
        source.bytes -= u128::from(slot.bytes);
        source.held.swap_remove(position);

        // The last partition of the source has filled the gap.
        if let Some(&last) = source.held.get(position) {
            let slot = &mut self.partitions[last];
            let replica = slot.replica_on(from);
            slot.positions[replica] = position;
        }
    }

    /// Makes `broker`, which has a replica of `partition`, its preferred leader.
    pub(super) fn prefer(&mut self, partition: usize, broker: usize) {
        self.partitions[partition].put_at(0, broker);
    }

    /// Gives each replica that has stayed, or has come back, its original place in the order.
    pub(super) fn restore_order(&mut self) {
        for slot in &mut self.partitions {
            for place in 0..slot.original.len() {
                let broker = slot.original[place];
                if slot.replicas.contains(&broker) {
                    slot.put_at(place, broker);
                }
            }
        }
    }

    /// The node ids of the replicas of `partition`.
    pub(super) fn replica_ids(&self, partition: usize) -> Vec<NodeId> {
        let replicas = self.partitions[partition].replicas.iter();
        replicas.map(|broker| self.brokers[*broker].id).collect()
    }

    /// The number of partitions that each broker is the preferred leader of.
    pub(super) fn leader_counts(&self) -> Vec<usize> {
        let mut counts = vec![0; self.brokers.len()];
        for slot in &self.partitions {
            if let Some(leader) = slot.replicas.first() {
                counts[*leader] += 1;
            }
        }
        counts
    }

    /// What each broker holds.
    pub(super) fn loads(&self) -> BTreeMap<NodeId, Load> {
        let mut loads = BTreeMap::new();
        for (broker, leaders) in self.brokers.iter().zip(self.leader_counts()) {
            let load = Load {
                replicas: broker.held.len(),
                leaders,
                bytes: u64::try_from(broker.bytes).unwrap_or(u64::MAX),
            };
            loads.insert(broker.id, load);
        }
        loads
    }
}

impl BrokerSlot {
    /// Adds a replica, and returns its position.
    fn take(&mut self, partition: usize, bytes: u64) -> usize {
        self.bytes += u128::from(bytes);
        self.held.push(partition);
        self.held.len() - 1
    }
}

impl PartitionSlot {
    fn replica_on(&self, broker: usize) -> usize {
        self.replicas
            .iter()
            .position(|replica| *replica == broker)
            .expect("the broker has a replica")
    }

    /// Lets the replica on `broker` change places with the one at `place`.
    fn put_at(&mut self, place: usize, broker: usize) {
        let replica = self.replica_on(broker);
        self.replicas.swap(place, replica);
        self.positions.swap(place, replica);
    }
}
