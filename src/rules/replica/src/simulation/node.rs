//! A node with one replica, its disk, and its position in the metadata log.

use milena_machine::React;
use milena_types::{BrokerEpoch, DirectoryId, HighWatermark, LogEndOffset, NodeId, Offset};

use super::controller::MetadataEntry;
use super::disk::{Disk, Record};
use super::network::Message;
use super::{LAG_MAX, MIN_ISR, Simulation};
use crate::{
    AckWait, Acknowledgement, Acks, Action, Event, Leadership, OpenedLog, Replica, ReplicaConfig,
};

pub(super) struct Node {
    pub id: NodeId,
    pub replica: Replica,
    pub disk: Disk,
    /// The identity of the disk.
    pub directory: DirectoryId,
    /// The broker epoch of the running process; `None` if it is not running.
    incarnation: Option<BrokerEpoch>,
    /// Whether the last process shut down in order.
    clean_shutdown: bool,
    /// How many entries of the metadata log it has applied.
    pub applied: usize,
    /// Whether it is active, so that clients and followers reach it.
    serves: bool,
    pub parked: Vec<(AckWait, Vec<u64>)>,
    /// The number of its last AlterPartition request.
    pub last_request: u64,
}

impl Node {
    pub(super) fn new(id: NodeId, durable_acks: bool) -> Node {
        Node {
            id,
            replica: opened(id, 0, durable_acks),
            disk: Disk::default(),
            directory: DirectoryId::from_entropy(1, id.get() as u64),
            incarnation: None,
            clean_shutdown: false,
            applied: 0,
            serves: false,
            parked: Vec::new(),
            last_request: 0,
        }
    }

    pub(super) fn is_up(&self, incarnation: BrokerEpoch) -> bool {
        self.incarnation == Some(incarnation)
    }

    pub(super) fn runs(&self) -> bool {
        self.incarnation.is_some()
    }

    pub(super) fn serves(&self) -> bool {
        self.runs() && self.serves
    }

    pub(super) fn disk_end(&self) -> LogEndOffset {
        LogEndOffset(Offset(self.disk.end()))
    }

    fn end(&mut self) {
        self.incarnation = None;
        self.serves = false;
        self.parked.clear();
    }
}

fn opened(id: NodeId, end: i64, durable_acks: bool) -> Replica {
    let config = ReplicaConfig {
        min_insync_replicas: MIN_ISR as u32,
        durable_acks,
        lag_time_max: LAG_MAX,
    };
    let log = OpenedLog {
        log_end: LogEndOffset(Offset(end)),
        high_watermark: HighWatermark(Offset::ZERO),
    };
    Replica::new(id, config, log)
}

impl Simulation {
    /// Passes an event to the replica and executes the resulting actions.
    pub(super) fn send(&mut self, index: usize, event: Event) {
        let time = self.time();
        let node = &mut self.nodes[index];
        let incarnation = node.incarnation.expect("the node is running");
        let mut actions = Vec::new();
        node.replica.on_event(event, time, &mut actions);

        for action in actions {
            match action {
                Action::AssignEpochStart {
                    leader_epoch,
                    start,
                } => {
                    assert_eq!(start, node.disk_end());
                    node.disk.assign(leader_epoch, start.offset().get());
                }
                Action::AlterPartition(request) => {
                    node.last_request += 1;
                    self.messages.push(Message::Alter {
                        from: node.id,
                        incarnation,
                        request,
                        number: node.last_request,
                        sent: self.now,
                    });
                }
                Action::AdvanceHighWatermark { .. }
                | Action::ReviewWaiters
                | Action::ReviewFetch => {}
            }
        }

        self.note_committed(index);
        self.acknowledge(index);
    }

    fn acknowledge(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let replica = &node.replica;
        let invariants = &mut self.invariants;
        node.parked
            .retain(|(wait, values)| match replica.acknowledgement(*wait) {
                Acknowledgement::Wait => true,
                Acknowledgement::Done(code) => {
                    if !code.is_error() {
                        invariants.acknowledged.extend(values);
                    }
                    false
                }
            });
    }

    pub(super) fn produce(&mut self, index: usize) {
        let node = &self.nodes[index];
        if !node.serves() {
            return;
        }
        let Ok(epoch) = node.replica.check_append(Acks::All) else {
            return;
        };

        let incarnation = node.incarnation.expect("the node is running");
        self.invariants.appends_in(epoch, node.id, incarnation);

        let mut values = Vec::new();
        for _ in 0..self.random.between(1, 3) {
            self.values += 1;
            values.push(self.values);
            self.nodes[index].disk.append(Record {
                epoch,
                value: self.values,
            });
        }

        let log_end = self.nodes[index].disk_end();
        let wait = AckWait {
            acks: Acks::All,
            leader_epoch: epoch,
            required: log_end,
        };
        self.send(index, Event::Appended { log_end });
        self.nodes[index].parked.push((wait, values));
    }

    /// The offset up to which a node's log counts as replicated.
    pub(super) fn counted(&self, node: &Node) -> i64 {
        if self.durable_acks {
            node.disk.durable
        } else {
            node.disk.end()
        }
    }

    /// Some more of the appended records become durable.
    pub(super) fn sync(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        if node.runs() && node.disk.durable < node.disk.end() {
            let up_to = self.random.between(node.disk.durable + 1, node.disk.end());
            node.disk.durable = up_to;
            let log_end = LogEndOffset(Offset(up_to));
            self.send(index, Event::Durable { log_end });
        }
    }

    pub(super) fn fetch(&mut self, index: usize) {
        let node = &self.nodes[index];
        let Some(incarnation) = node.incarnation else {
            return;
        };

        if let Some(request) = node.replica.fetch_ahead() {
            let acknowledged = node.replica.own_end();
            assert_eq!(
                acknowledged.offset().get(),
                self.counted(node),
                "the fetch offset is the end of what counts as replicated"
            );

            let last_epoch = node.disk.last_epoch();
            self.messages.push(Message::Fetch {
                from: node.id,
                incarnation,
                last_epoch,
                request,
                acknowledged,
            });
        }
    }

    /// Applies the next entry of the metadata log.
    pub(super) fn apply_metadata(&mut self, index: usize) {
        let node = &self.nodes[index];
        if node.runs() && node.applied < self.controller.log.len() {
            // Sometimes the same entry arrives twice (KAFKA-12751).
            let again = self.random.chance(10);
            self.apply(index, self.nodes[index].applied);
            self.nodes[index].applied += usize::from(!again);
        }
    }

    fn apply(&mut self, index: usize, offset: usize) {
        let MetadataEntry {
            partition, active, ..
        } = &self.controller.log[offset];
        let node = &mut self.nodes[index];
        node.serves |= active.get(&node.id).is_some_and(|epoch| node.is_up(*epoch));

        let leader_epoch = partition.leader_epoch;
        let event = match partition.leader {
            Some(leader) if leader == node.id => Event::BecomeLeader(Leadership {
                leader_epoch,
                partition_epoch: partition.partition_epoch,
                replicas: partition.replicas.clone(),
                isr: partition.isr.clone(),
            }),
            leader => Event::Follow {
                leader_epoch,
                leader,
            },
        };
        self.send(index, Event::BrokersChanged(active.clone()));
        self.send(index, event);
    }

    pub(super) fn catch_up(&mut self, index: usize) {
        while self.nodes[index].runs() && self.nodes[index].applied < self.controller.log.len() {
            self.apply(index, self.nodes[index].applied);
            self.nodes[index].applied += 1;
        }
    }

    pub(super) fn check_follower_lag(&mut self, index: usize) {
        if self.nodes[index].runs() {
            self.send(index, Event::CheckFollowerLag);
        }
    }

    /// A running node that has read its own registration becomes active, and reports a new disk.
    pub(super) fn heartbeat(&mut self, index: usize) {
        let node = &self.nodes[index];
        if !node.runs() {
            return;
        }
        let Some(known) = self.controller.log[..node.applied].last() else {
            return;
        };

        // As in the broker, an empty replica waits with its report until another one leads.
        // Otherwise the controller could elect it as the last known leader.
        let has_new_disk = known.partition.directory_of(node.id) != Some(node.directory);
        let may_report = known.partition.leader.is_some() || node.disk.end() > 0;

        let is_active = self.controller.heartbeat(node.id, known.offset);
        if is_active && has_new_disk && may_report {
            self.controller.assign_directory(node.id, node.directory);
        }
    }

    /// The process ends without a shutdown, and loses some of the unsynced records.
    pub(super) fn crash(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        if !node.runs() {
            return;
        }

        let unsynced = node.disk.end() - node.disk.durable;
        let kept = if self.durable_acks {
            self.invariants.lost += unsynced;
            self.random.between(0, unsynced)
        } else {
            unsynced
        };
        node.disk.crash(kept);
        node.end();
        node.clean_shutdown = false;
    }

    /// An orderly shutdown: leadership moves away, everything is synced, then the process ends.
    pub(super) fn shut_down(&mut self, index: usize) {
        if !self.nodes[index].runs() {
            return;
        }

        self.controller.fence(self.nodes[index].id);
        let node = &mut self.nodes[index];
        node.disk.durable = node.disk.end();
        node.disk.crash(0);
        node.end();
        node.clean_shutdown = true;
    }

    /// Starts a new process on the disk. It reads the metadata log and then registers.
    pub(super) fn restart(&mut self, index: usize) {
        if self.nodes[index].runs() {
            return;
        }

        let node = &self.nodes[index];
        let id = node.id;
        let known = self.controller.log.len() - 1;
        self.controller
            .register(id, node.directory, node.clean_shutdown);
        if self.invariants.unknown_wipe == Some(id) {
            self.invariants.unknown_wipe = None;
        }

        self.open(index, known);
    }

    /// Opens the replica of a process that has just registered.
    pub(super) fn open(&mut self, index: usize, applied: usize) {
        let node = &mut self.nodes[index];
        node.replica = opened(node.id, node.disk.end(), self.durable_acks);
        node.incarnation = Some(self.controller.epoch(node.id));
        node.applied = applied;
        node.clean_shutdown = false;
    }

    /// Replaces a disk by an empty one, at most once per run.
    pub(super) fn wipe(&mut self, index: usize) {
        if !self.wiped && self.random.chance(30) {
            self.replace_disk(index);
        }
    }

    fn replace_disk(&mut self, index: usize) {
        self.wiped = true;
        self.crash(index);
        let node = &mut self.nodes[index];
        node.disk = Disk::default();
        node.directory = DirectoryId::from_entropy(2, node.id.get() as u64);
        node.clean_shutdown = false;
        self.invariants.wiped = Some(node.id);
        self.invariants.unknown_wipe = Some(node.id);
    }

    /// A follower loses its disk while the leader's request to add it to the ISR is lost. It
    /// registers again and fetches, all before the leader repeats the request (KIP-903).
    pub(super) fn wipe_joining_follower(&mut self, index: usize, leader: usize) {
        self.invariants.wiped_while_joining += 1;
        let Node { id, directory, .. } = self.nodes[index];
        self.replace_disk(index);

        // The report of a new directory raises the partition epoch, which alone would stop the
        // request. So a replica that cannot be elected loses only its records: then nothing but its
        // broker epoch keeps it out of the ISR.
        let partition = self.controller.now();
        if partition.leader.is_some() && !partition.elr.contains(&id) {
            self.nodes[index].directory = directory;
        }

        self.restart(index);
        self.catch_up(index);
        self.heartbeat(index);
        self.catch_up(index);
        self.catch_up(leader);

        let waiting = self.messages.len();
        self.fetch(index);
        if self.messages.len() > waiting {
            let fetch = self.messages.pop().expect("the fetch was just sent");
            self.receive(fetch);
        }
    }
}
