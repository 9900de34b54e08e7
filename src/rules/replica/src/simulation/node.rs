//! A node with one replica, its disk, and its position in the metadata log.

use milena_machine::React;
use milena_types::{BrokerEpoch, HighWatermark, LogEndOffset, NodeId, Offset};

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
    disk_id: u64,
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
    pub asked: u64,
}

impl Node {
    pub(super) fn new(id: NodeId, durable_acks: bool) -> Node {
        Node {
            id,
            replica: opened(id, 0, durable_acks),
            disk: Disk::default(),
            disk_id: 0,
            incarnation: None,
            clean_shutdown: true,
            applied: 0,
            serves: false,
            parked: Vec::new(),
            asked: 0,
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
    let log_end = LogEndOffset(Offset(end));
    let config = ReplicaConfig {
        min_insync_replicas: MIN_ISR as u32,
        durable_acks,
        lag_time_max: LAG_MAX,
    };

    Replica::new(
        id,
        config,
        OpenedLog {
            log_end,
            high_watermark: HighWatermark(Offset::ZERO),
        },
    )
}

impl Simulation {
    /// Passes an event to the replica and executes the resulting actions.
    pub(super) fn send(&mut self, at: usize, event: Event) {
        let time = self.time();
        let node = &mut self.nodes[at];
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
                Action::AlterPartition(asked) => {
                    node.asked += 1;
                    let from = node.id;
                    let number = node.asked;
                    let sent = self.now;
                    self.messages.push(Message::Alter {
                        from,
                        incarnation,
                        asked,
                        number,
                        sent,
                    });
                }
                Action::AdvanceHighWatermark { .. }
                | Action::ReviewWaiters
                | Action::ReviewFetch => {}
            }
        }

        self.note_committed(at);
        self.acknowledge(at);
    }

    fn acknowledge(&mut self, at: usize) {
        let node = &mut self.nodes[at];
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

    pub(super) fn produce(&mut self, at: usize) {
        let node = &self.nodes[at];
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
            self.nodes[at].disk.append(Record {
                epoch,
                value: self.values,
            });
        }

        let log_end = self.nodes[at].disk_end();
        let wait = AckWait {
            acks: Acks::All,
            leader_epoch: epoch,
            required: log_end,
        };
        self.send(at, Event::Appended { log_end });
        self.nodes[at].parked.push((wait, values));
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
    pub(super) fn sync(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        if node.runs() && node.disk.durable < node.disk.end() {
            let up_to = self.random.between(node.disk.durable + 1, node.disk.end());
            node.disk.durable = up_to;
            self.send(
                at,
                Event::Durable {
                    log_end: LogEndOffset(Offset(up_to)),
                },
            );
        }
    }

    pub(super) fn fetch(&mut self, at: usize) {
        let node = &self.nodes[at];
        let Some(incarnation) = node.incarnation else {
            return;
        };

        if let Some(asked) = node.replica.next_fetch() {
            assert_eq!(
                asked.from.get(),
                self.counted(node),
                "the fetch offset is the end of what counts as replicated"
            );

            let last_epoch = node.disk.last_epoch();
            self.messages.push(Message::Fetch {
                from: node.id,
                incarnation,
                last_epoch,
                asked,
            });
        }
    }

    /// Applies the next entry of the metadata log.
    pub(super) fn apply_metadata(&mut self, at: usize) {
        let node = &self.nodes[at];
        if node.runs() && node.applied < self.controller.log.len() {
            // sometimes the same entry arrives twice (KAFKA-12751)
            let again = self.random.chance(10);
            self.apply(at, self.nodes[at].applied);
            self.nodes[at].applied += usize::from(!again);
        }
    }

    fn apply(&mut self, at: usize, offset: usize) {
        let entry = self.controller.log[offset].clone();
        let id = self.nodes[at].id;
        self.send(at, Event::BrokersChanged(entry.active.clone()));

        let leader_epoch = entry.leader_epoch;
        let event = match entry.leader {
            Some(leader) if leader == id => Event::BecomeLeader(Leadership {
                leader_epoch,
                partition_epoch: entry.partition_epoch,
                replicas: self.controller.replicas().to_vec(),
                isr: entry.isr,
            }),
            leader => Event::Follow {
                leader_epoch,
                leader,
            },
        };
        self.send(at, event);

        let node = &mut self.nodes[at];
        node.serves |=
            node.incarnation.is_some() && entry.active.get(&id).copied() == node.incarnation;
    }

    pub(super) fn catch_up(&mut self, at: usize) {
        while self.nodes[at].runs() && self.nodes[at].applied < self.controller.log.len() {
            self.apply(at, self.nodes[at].applied);
            self.nodes[at].applied += 1;
        }
    }

    pub(super) fn check_follower_lag(&mut self, at: usize) {
        if self.nodes[at].runs() {
            self.send(at, Event::CheckFollowerLag);
        }
    }

    /// A running node that has read its own registration becomes active.
    pub(super) fn heartbeat(&mut self, at: usize) {
        let node = &self.nodes[at];
        let Some(incarnation) = node.incarnation else {
            return;
        };

        let read = node
            .applied
            .checked_sub(1)
            .map(|last| &self.controller.log[last]);
        if read.is_some_and(|read| read.epochs.get(&node.id) == Some(&incarnation)) {
            self.controller.unfence(node.id, incarnation);
        }
    }

    /// The process ends without a shutdown, and loses some of the unsynced records.
    pub(super) fn crash(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        if !node.runs() {
            return;
        }

        let unsynced = node.disk.end() - node.disk.durable;
        self.invariants.lost += if self.durable_acks { unsynced } else { 0 };
        let kept = if self.durable_acks {
            self.random.between(0, unsynced)
        } else {
            unsynced
        };
        node.disk.crash(kept);
        node.end();
        node.clean_shutdown = false;
    }

    /// An orderly shutdown: leadership moves away, everything is synced, then the process ends.
    pub(super) fn shut_down(&mut self, at: usize) {
        if !self.nodes[at].runs() {
            return;
        }

        self.controller.fence(self.nodes[at].id);
        let node = &mut self.nodes[at];
        node.disk.durable = node.disk.end();
        node.disk.crash(0);
        node.end();
        node.clean_shutdown = true;
    }

    /// Starts a new process on the disk. It reads the metadata log and then registers.
    pub(super) fn restart(&mut self, at: usize) {
        if self.nodes[at].runs() {
            return;
        }

        let (id, end, disk, clean) = {
            let node = &self.nodes[at];
            (node.id, node.disk.end(), node.disk_id, node.clean_shutdown)
        };
        let known = self.controller.log.len() - 1;
        let incarnation = self.controller.register(id, disk, clean);
        self.invariants.unknown_wipe = self.invariants.unknown_wipe.filter(|wiped| *wiped != id);

        let node = &mut self.nodes[at];
        node.replica = opened(id, end, self.durable_acks);
        node.incarnation = Some(incarnation);
        node.applied = known;
        node.clean_shutdown = false;
    }

    /// Replaces a disk by an empty one, at most once per run.
    pub(super) fn wipe(&mut self, at: usize) {
        if !self.wiped && self.random.chance(30) {
            self.replace_disk(at);
        }
    }

    fn replace_disk(&mut self, at: usize) {
        self.wiped = true;
        self.crash(at);
        let node = &mut self.nodes[at];
        node.disk = Disk::default();
        node.disk_id += 1;
        node.clean_shutdown = false;
        self.invariants.wiped = Some(node.id);
        self.invariants.unknown_wipe = Some(node.id);
    }

    /// A follower loses its disk while the leader's request to add it to the ISR is lost. It
    /// registers again and fetches, all before the leader repeats the request (KIP-903).
    pub(super) fn wipe_joining_follower(&mut self, at: usize, leader: usize) {
        self.invariants.wiped_while_joining += 1;
        self.replace_disk(at);
        self.restart(at);
        self.catch_up(at);
        self.heartbeat(at);
        self.catch_up(at);
        self.catch_up(leader);
        let waiting = self.messages.len();
        self.fetch(at);

        if self.messages.len() > waiting {
            let fetch = self.messages.pop().expect("the fetch was just sent");
            self.receive(fetch);
        }
    }
}
