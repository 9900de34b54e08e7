//! Plans the moves that heal a cluster, with the steps of a drain and of a balance. The causes get
//! the room on the disks in this order:
//!
//! 1. The replicas of absent brokers are replaced.
//! 2. Full disks are relieved. Like the first, this gives up a rack if only another one has room.
//! 3. Replicas are spread over the racks.
//! 4. New brokers get their share of replicas.
//!
//! Unlike a balance, healing leaves a cluster alone that is merely uneven. Each partition moves for
//! one cause at a time; a later plan takes up the next.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use milena_types::NodeId;

use super::layout::Layout;
use super::terms::{Broker, Placed};
use super::{counts, racks};

/// A full disk is relieved until it is this many points below the limit. Moves that are not urgent
/// fill no disk beyond that, so they never bring back what a relief has taken away.
const RELIEF_POINTS: u64 = 10;

/// Why replicas should move, the most urgent first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Cause {
    /// The broker has stayed away for too long.
    Absent(NodeId),
    /// A disk of the broker is too full.
    FullDisk(NodeId),
    /// Replicas share a rack although another one could take them.
    Racks,
    /// The broker has less than half of the average number of replicas.
    NewBroker(NodeId),
}

/// What healing must know beside brokers and partitions. Here, a partition is its position in the
/// list of all partitions.
#[derive(Clone, Debug, Default)]
pub struct Condition {
    /// The brokers that have stayed away for too long.
    pub absent: BTreeSet<NodeId>,
    /// The disks of the brokers that report theirs. Other brokers only replace absent ones.
    pub disks: BTreeMap<NodeId, Vec<Disk>>,
    /// How full a disk may get.
    pub disk_percent: u64,
    /// The replicas that are out of sync, for the partitions that have any.
    pub lagging: BTreeMap<usize, Vec<NodeId>>,
    /// The repairs that have begun. They go on to their goal, beyond the limit that set them off.
    pub unfinished: BTreeSet<Cause>,
}

/// A log directory. All sizes are in bytes.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// The size of its volume.
    pub total: u64,
    /// What is in use now.
    pub used: u64,
    /// What replicas that catch up may still add.
    pub arriving: u64,
    /// What moves and deletions will free.
    pub leaving: u64,
    /// Whether it gets no new replicas.
    pub is_cordoned: bool,
    /// The partitions whose replicas stay on it.
    pub partitions: Vec<usize>,
}

/// What should move.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HealingPlan {
    /// For each cause that was found, the partitions with their new replicas.
    pub moves: BTreeMap<Cause, Vec<(usize, Vec<NodeId>)>>,
    /// The causes that these moves do not end, for lack of a broker with room.
    pub without_room: BTreeSet<Cause>,
    /// The open brokers without a rack, if others have one. Racks are not repaired then: the first
    /// broker to get a rack would receive a replica of every partition.
    pub without_rack: Vec<NodeId>,
}

/// Plans the healing of a cluster. `partitions` are where their moves in progress will take them.
pub fn plan_healing(
    brokers: &[Broker],
    partitions: &[Placed],
    condition: &Condition,
) -> HealingPlan {
    let mut planner = Planner {
        layout: Layout::new(brokers, partitions),
        condition,
        plan: HealingPlan::default(),
    };
    let new_brokers = planner.new_brokers();
    let limit = condition.disk_percent;
    let goal = limit.saturating_sub(RELIEF_POINTS);

    planner.allow_up_to(limit, i128::MAX);
    planner.replace_absent(partitions);

    // A receiver must not be the next full disk as soon as it grows a little.
    planner.allow_up_to(limit.midpoint(goal), -1);
    planner.relieve_disks(limit, goal);

    // The rest can wait until a partition has all its replicas in sync.
    for partition in condition.lagging.keys() {
        planner.layout.partitions[*partition].is_pinned = true;
    }
    planner.allow_up_to(goal, -1);
    planner.plan.without_rack = without_rack(brokers);
    if planner.plan.without_rack.is_empty() {
        planner.repair_racks();
    }
    planner.fill(new_brokers);

    planner.plan
}

fn without_rack(brokers: &[Broker]) -> Vec<NodeId> {
    let open = || brokers.iter().filter(|broker| broker.is_open);
    if open().all(|broker| broker.rack.is_none()) {
        return Vec::new();
    }
    open()
        .filter(|broker| broker.rack.is_none())
        .map(|broker| broker.id)
        .collect()
}

struct Planner<'a> {
    layout: Layout,
    condition: &'a Condition,
    plan: HealingPlan,
}

impl Planner<'_> {
    /// Lets brokers receive until a disk is `percent` full. A broker chooses the disk for a new
    /// replica itself, so the one with the least room counts.
    fn allow_up_to(&mut self, percent: u64, if_unknown: i128) {
        for broker in &mut self.layout.brokers {
            let disks = self.condition.disks.get(&broker.id).into_iter().flatten();
            let usable = disks.filter(|disk| !disk.is_cordoned);
            let rooms = usable.map(|disk| disk.room_below(percent) - i128::from(disk.arriving));
            broker.room = rooms.min().unwrap_or(if_unknown);
        }
    }

    /// Adds the change of `partition` to the plan, if there is one.
    fn record(&mut self, cause: Cause, partition: usize) {
        let slot = &mut self.layout.partitions[partition];
        if slot.replicas != slot.original {
            slot.is_pinned = true;
            let moves = self.plan.moves.entry(cause).or_default();
            moves.push((partition, self.layout.replica_ids(partition)));
        }
    }

    fn replace_absent(&mut self, partitions: &[Placed]) {
        let absent = &self.condition.absent;
        for (partition, placed) in partitions.iter().enumerate() {
            let first = placed.replicas.iter().find(|id| absent.contains(id));
            let Some(&first) = first.filter(|_| !placed.is_pinned) else {
                continue;
            };

            if !racks::replace(&mut self.layout, partition, |id| absent.contains(&id)) {
                let mut left = self.layout.replica_ids(partition);
                left.retain(|id| absent.contains(id));
                self.plan
                    .without_room
                    .extend(left.into_iter().map(Cause::Absent));
            }
            self.record(Cause::Absent(first), partition);
        }
    }

    fn relieve_disks(&mut self, limit: u64, goal: u64) {
        let condition = self.condition;
        let mut full = Vec::new();
        for (number, broker) in self.layout.brokers.iter_mut().enumerate() {
            let has_begun = condition.unfinished.contains(&Cause::FullDisk(broker.id));
            for disk in condition.disks.get(&broker.id).into_iter().flatten() {
                if disk.excess_over(if has_begun { goal } else { limit }) > 0 {
                    // Two disks that are both being relieved must not trade replicas.
                    broker.room = -1;
                    full.push((number, disk));
                }
            }
        }

        for (broker, disk) in full {
            self.relieve(broker, disk, disk.excess_over(goal));
        }
    }

    /// Moves at least `excess` bytes away from `disk`: the largest replicas that do not exceed that,
    /// and then the smallest of the others.
    fn relieve(&mut self, broker: usize, disk: &Disk, mut excess: i128) {
        let mut largest_first = disk.partitions.clone();
        largest_first.sort_by_key(|partition| Reverse(self.layout.partitions[*partition].bytes));

        let mut too_large = Vec::new();
        for partition in largest_first {
            if i128::from(self.layout.partitions[partition].bytes) > excess {
                too_large.push(partition);
            } else {
                excess -= self.move_off_disk(partition, broker);
            }
        }
        while excess > 0
            && let Some(partition) = too_large.pop()
        {
            excess -= self.move_off_disk(partition, broker);
        }

        if excess > 0 {
            let id = self.layout.brokers[broker].id;
            self.plan.without_room.insert(Cause::FullDisk(id));
        }
    }

    /// Returns the bytes that are freed, which are 0 if the replica must stay.
    fn move_off_disk(&mut self, partition: usize, broker: usize) -> i128 {
        let id = self.layout.brokers[broker].id;
        let slot = &self.layout.partitions[partition];
        let bytes = slot.bytes;

        // A partition that is short of a replica keeps those that work.
        let lagging = self.condition.lagging.get(&partition);
        let is_needed = lagging.is_some_and(|lagging| !lagging.contains(&id));
        if slot.is_pinned || is_needed || bytes == 0 {
            return 0;
        }
        if !racks::replace(&mut self.layout, partition, |replica| replica == id) {
            return 0;
        }

        self.record(Cause::FullDisk(id), partition);
        bytes.into()
    }

    fn repair_racks(&mut self) {
        let rack_count = racks::count(&self.layout);
        for partition in 0..self.layout.partitions.len() {
            if self.layout.partitions[partition].is_pinned || self.is_spread(partition, rack_count)
            {
                continue;
            }

            while let Some((from, to)) = racks::next_step(&self.layout, partition) {
                self.layout.move_replica(partition, from, to);
            }
            self.record(Cause::Racks, partition);

            if !self.is_spread(partition, rack_count) {
                self.plan.without_room.insert(Cause::Racks);
            }
        }
    }

    /// Whether `partition` is in as many racks as it can be.
    fn is_spread(&self, partition: usize, rack_count: usize) -> bool {
        let replicas = &self.layout.partitions[partition].replicas;
        let rack_of = |place: usize| self.layout.brokers[replicas[place]].rack;
        let is_first_in_rack =
            |place: &usize| (0..*place).all(|earlier| rack_of(earlier) != rack_of(*place));

        let used = (0..replicas.len()).filter(is_first_in_rack).count();
        used >= rack_count.min(replicas.len())
    }

    fn new_brokers(&self) -> Vec<usize> {
        let layout = &self.layout;
        let total: usize = layout.open.iter().map(|open| layout.count(*open)).sum();
        let average = total / layout.open.len().max(1);

        let mut new = layout.open.clone();
        new.retain(|broker| {
            let cause = Cause::NewBroker(layout.brokers[*broker].id);
            2 * layout.count(*broker) < average || self.condition.unfinished.contains(&cause)
        });
        new
    }

    /// Each step goes from the fullest of the other brokers to the emptiest of the `new` ones.
    fn fill(&mut self, new: Vec<usize>) {
        let mut others = self.layout.open.clone();
        others.retain(|broker| !new.contains(broker));

        let mut sources_of = BTreeMap::new();
        for broker in new {
            let slot = &self.layout.brokers[broker];
            let sizes = self
                .layout
                .partitions
                .iter()
                .map(|partition| partition.bytes);
            if slot.room < i128::from(sizes.min().unwrap_or(0)) {
                self.plan.without_room.insert(Cause::NewBroker(slot.id));
            } else {
                sources_of.insert(broker, others.clone());
            }
        }

        let mut cursors = vec![0; self.layout.brokers.len()];
        while let Some((&to, sources)) = sources_of
            .iter_mut()
            .min_by_key(|(broker, _)| self.layout.count(**broker))
        {
            let layout = &mut self.layout;
            let fullest = counts::fullest(layout, sources);
            let Some(from) = fullest.filter(|from| layout.count(*from) >= layout.count(to) + 2)
            else {
                sources_of.remove(&to);
                continue;
            };

            if let Some(partition) = counts::choose(layout, from, to, &mut cursors[from]) {
                layout.move_replica(partition, from, to);
                let cause = Cause::NewBroker(layout.brokers[to].id);
                self.record(cause, partition);
            } else {
                sources.retain(|source| *source != from);
            }
        }
    }
}

impl Disk {
    /// How full it is now, in percent.
    pub fn percent(&self) -> u64 {
        (u128::from(self.used) * 100 / u128::from(self.total.max(1))) as u64
    }

    fn room_below(&self, percent: u64) -> i128 {
        i128::from(self.total) * i128::from(percent) / 100 - i128::from(self.used)
    }

    /// The bytes by which it stays above `percent` when all that is leaving has left.
    fn excess_over(&self, percent: u64) -> i128 {
        -self.room_below(percent) - i128::from(self.leaving)
    }
}

impl Cause {
    /// The cause that is displayed as `text`.
    pub fn parse(text: &str) -> Option<Cause> {
        if text == "racks" {
            return Some(Cause::Racks);
        }

        let (kind, broker) = text.split_once(':')?;
        let broker = NodeId(broker.parse().ok()?);
        match kind {
            "absent" => Some(Cause::Absent(broker)),
            "disk" => Some(Cause::FullDisk(broker)),
            "new" => Some(Cause::NewBroker(broker)),
            _ => None,
        }
    }

    /// The broker that it is about.
    pub fn broker(self) -> Option<NodeId> {
        match self {
            Cause::Absent(id) | Cause::FullDisk(id) | Cause::NewBroker(id) => Some(id),
            Cause::Racks => None,
        }
    }

    /// Whether records are at risk until it is repaired.
    pub fn is_urgent(self) -> bool {
        matches!(self, Cause::Absent(_) | Cause::FullDisk(_))
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cause::Absent(id) => write!(f, "absent:{id}"),
            Cause::FullDisk(id) => write!(f, "disk:{id}"),
            Cause::Racks => f.write_str("racks"),
            Cause::NewBroker(id) => write!(f, "new:{id}"),
        }
    }
}
