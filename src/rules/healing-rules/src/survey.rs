//! Describes the cluster in the terms of the planner.
//!
//! A broker's usage is some seconds old, and the image is not. So the usage says only how large
//! things are, and the image says where they are or will be. Otherwise each round would fill the
//! room again that the moves of the last one have taken.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::placement::{Broker, Cause, Condition, Disk, Placed};
use milena_config::HealingConfig;
use milena_metadata::{DiskUsage, Image, Partition};
use milena_types::{Instant, NodeId, TopicId, TopicIdPartition, TopicPartition, Uuid};

use crate::attendance::Attendance;
use crate::ledger::{Ledger, target};

/// All that a round looks at. It shares most of its memory with the controller.
#[derive(Clone, Debug)]
pub struct View {
    /// The committed image.
    pub image: Image,
    /// What the controller has heard from the brokers.
    pub attendance: Attendance,
    /// The brokers with replicas that are kept out of their ISRs.
    pub sick: BTreeSet<NodeId>,
    /// The brokers with a disk that is at its limit, and the bytes per second that it was given.
    pub strained: BTreeMap<NodeId, u64>,
    /// When the view was taken.
    pub now: Instant,
}

impl View {
    /// Whether a broker is down, or runs only between two crashes.
    pub(crate) fn is_away(&self, id: NodeId) -> bool {
        !self.image.is_active(id) || self.attendance.is_looping(id)
    }
}

/// The cluster for the planner, and what else a round needs of all partitions.
#[derive(Default)]
pub(crate) struct Survey<'a> {
    pub brokers: Vec<Broker>,
    pub partitions: Vec<Placed>,
    pub condition: Condition,
    /// The id and the state of each of `partitions`.
    pub states: Vec<(TopicIdPartition, &'a Partition)>,
    /// The brokers that have replicas and do not serve.
    pub away: BTreeMap<NodeId, Away>,
    /// For serving brokers, the number of replicas that are offline or kept out of their ISRs.
    pub out_of_service: BTreeMap<NodeId, usize>,
    /// The number of logs that each broker has set aside on disks that are at least half full.
    pub strays: BTreeMap<NodeId, usize>,
    /// The number of moves in progress that are not healing's.
    pub foreign_moves: usize,
    /// The sizes of the replicas that moves are adding, by partition.
    pub copied: BTreeMap<usize, u64>,
    /// The position of each topic's first partition.
    firsts: BTreeMap<TopicId, usize>,
}

/// A broker that does not serve.
#[derive(Default)]
pub(crate) struct Away {
    pub duration: Duration,
    /// The number of its replicas, without those that a move is adding.
    pub replicas: usize,
    /// Whether one of those has a leader to copy from, and a broker to go to.
    pub needs_copies: bool,
    /// How many of those have no leader to copy from.
    pub leaderless: usize,
    /// How many others a person is moving.
    pub in_foreign_moves: usize,
}

impl<'a> Survey<'a> {
    pub(crate) fn new(view: &'a View, config: &HealingConfig, ledger: &Ledger) -> Survey<'a> {
        let mut survey = Survey::default();
        survey.condition.disk_percent = config.disk_percent;
        survey.condition.unfinished.clone_from(&ledger.unfinished);

        for broker in view.image.brokers() {
            survey.brokers.push(Broker {
                id: broker.id,
                is_open: may_receive(&view.image, broker.id)
                    && !view.is_away(broker.id)
                    && !view.sick.contains(&broker.id)
                    && !view.attendance.is_outdated(broker.id),
                rack: broker.rack.clone(),
            });
        }

        survey.add_partitions(view, ledger);
        survey.find_absent(view, config, ledger);
        survey.add_disks(view);
        survey
    }

    /// The position of a partition, if it exists.
    pub(crate) fn position(&self, topic: TopicId, index: i32) -> Option<usize> {
        let position = self.firsts.get(&topic)? + usize::try_from(index).ok()?;
        let (id, _) = self.states.get(position)?;
        (id.topic_id == topic).then_some(position)
    }

    /// How full the fullest disk of `broker` is, in percent.
    pub(crate) fn fullest_disk(&self, broker: NodeId) -> Option<u64> {
        self.condition
            .disks
            .get(&broker)?
            .iter()
            .map(Disk::percent)
            .max()
    }

    fn add_partitions(&mut self, view: &'a View, ledger: &Ledger) {
        for topic in view.image.topics() {
            self.firsts.insert(topic.id, self.partitions.len());

            for (&index, state) in &topic.partitions {
                let id = TopicIdPartition {
                    topic_id: topic.id,
                    partition: index,
                };
                let is_foreign = state.is_reassigning() && !ledger.moves.contains_key(&id);
                self.foreign_moves += usize::from(is_foreign);
                if state.leader.is_none() || state.isr.len() < state.replicas.len() {
                    self.add_lagging(view, state, is_foreign);
                }

                self.states.push((id, state));
                self.partitions.push(Placed {
                    partition: TopicPartition {
                        topic: topic.name.clone(),
                        partition: index,
                    },
                    replicas: target(state),
                    bytes: 0,
                    is_pinned: state.leader.is_none() || state.is_reassigning(),
                });
            }
        }
    }

    /// Notes which replicas the next partition misses.
    fn add_lagging(&mut self, view: &View, state: &Partition, is_foreign: bool) {
        let image = &view.image;
        let mut lagging = state.replicas.clone();
        lagging.retain(|id| !state.isr.contains(id) || !image.is_active(*id));

        for &id in state.replicas.iter().filter(|id| image.is_active(**id)) {
            let is_kept_out = view.sick.contains(&id) && lagging.contains(&id);
            if is_kept_out || !image.has_online_directory(state, id) {
                *self.out_of_service.entry(id).or_default() += 1;
            }
        }
        for &id in lagging.iter().filter(|id| view.is_away(**id)) {
            let away = self.away.entry(id).or_default();
            if !state.adding.contains(&id) {
                let mut others = image.brokers().filter(|other| other.is_active());
                away.needs_copies |= state.leader.is_some()
                    && others.any(|other| !state.replicas.contains(&other.id));
                away.replicas += 1;
                away.leaderless += usize::from(state.leader.is_none());
                away.in_foreign_moves += usize::from(is_foreign && state.leader.is_some());
            }
        }
        self.condition
            .lagging
            .insert(self.partitions.len(), lagging);
    }

    fn find_absent(&mut self, view: &View, config: &HealingConfig, ledger: &Ledger) {
        for (&id, away) in &mut self.away {
            away.duration = view.now.since(view.attendance.away_since(id));

            // An earlier controller has done the waiting for a repair that it began.
            let was_absent =
                ledger.unfinished.contains(&Cause::Absent(id)) && !view.attendance.has_served(id);
            if away.duration >= config.absence || was_absent {
                self.condition.absent.insert(id);
            }
        }
        self.away.retain(|_, away| away.replicas > 0);

        // A move may never complete if its target has an absent broker, so it is planned again.
        for (id, own) in &ledger.moves {
            if own.to.iter().any(|id| self.condition.absent.contains(id))
                && let Some(position) = self.position(id.topic_id, id.partition.get())
            {
                let (_, state) = self.states[position];
                self.partitions[position].is_pinned = state.leader.is_none();
            }
        }
    }

    fn add_disks(&mut self, view: &View) {
        // The bytes that each broker has of the replicas that stay with it.
        let mut present: BTreeMap<NodeId, u128> = BTreeMap::new();
        for broker in view.image.brokers().filter(|broker| broker.is_active()) {
            let Some(usage) = view.attendance.usage(broker.id) else {
                continue;
            };
            for disk in usage.disks().iter().filter(|disk| disk.total > 0) {
                *present.entry(broker.id).or_default() += self.add_disk(broker.id, disk);
            }
        }

        let mut expected: BTreeMap<NodeId, u128> = BTreeMap::new();
        for placed in &self.partitions {
            for id in &placed.replicas {
                *expected.entry(*id).or_default() += u128::from(placed.bytes);
            }
        }

        // What a broker lacks may arrive on any of its disks.
        for (id, disks) in &mut self.condition.disks {
            let expected = expected.get(id).copied().unwrap_or(0);
            let lacking = expected.saturating_sub(present[id]);
            for disk in disks {
                disk.arriving = u64::try_from(lacking).unwrap_or(u64::MAX);
            }
        }
    }

    /// Adds a disk and the sizes of its replicas. Returns the bytes of those that stay.
    fn add_disk(&mut self, broker: NodeId, usage: &DiskUsage) -> u128 {
        let mut disk = Disk {
            total: usage.total,
            used: usage.total.saturating_sub(usage.free),
            leaving: usage.deleted,
            is_cordoned: usage.is_cordoned,
            ..Disk::default()
        };

        if usage.strays > 0 {
            let strays = self.strays.entry(broker).or_default();
            *strays = strays.saturating_add(usage.strays);
        }

        let mut staying = 0;
        for (topic, sizes) in &usage.topics {
            for &(index, bytes) in sizes {
                let Some(position) = self.position(Uuid(topic.to_be_bytes()), index) else {
                    disk.leaving = disk.leaving.saturating_add(bytes);
                    continue;
                };

                let placed = &mut self.partitions[position];
                placed.bytes = placed.bytes.max(bytes);
                if placed.replicas.contains(&broker) {
                    staying += u128::from(bytes);
                    disk.partitions.push(position);
                } else {
                    disk.leaving = disk.leaving.saturating_add(bytes);
                }

                let (_, state) = self.states[position];
                if state.adding.contains(&broker) {
                    let copied = self.copied.entry(position).or_default();
                    *copied = copied.saturating_add(bytes);
                }
            }
        }

        self.condition.disks.entry(broker).or_default().push(disk);
        staying
    }
}

/// Whether a broker serves and is not cordoned.
pub(crate) fn may_receive(image: &Image, id: NodeId) -> bool {
    image.is_active(id) && !is_cordoned(image, id)
}

pub(crate) fn is_cordoned(image: &Image, id: NodeId) -> bool {
    image.is_cordoned(id)
        || image
            .broker(id)
            .is_some_and(|broker| !broker.takes_partitions())
}
