//! A simulation of up to five replicas. Their disks lose unsynced data in a crash. Their network
//! loses, duplicates, delays and reorders messages, and can be cut in each direction. A seed
//! determines everything. After every event the invariants of `lib.rs` are checked
//! (`invariants.rs`). At the end all faults are healed, and the replicas must agree and commit new
//! records.
//!
//! `disk.rs` holds what survives a crash, `network.rs` delivers messages, `actions.rs` is a small
//! shell, `faults.rs` draws the faults, `defect.rs` breaks rules on purpose. The tests are in
//! `random_tests.rs`, `leader_tests.rs` and `defect_tests.rs`.

mod actions;
mod defect;
mod defect_tests;
mod disk;
mod faults;
mod invariants;
mod leader_tests;
mod network;
mod random_tests;

use std::collections::BTreeMap;
use std::time::Duration;

use milena_machine::{Now, React};
use milena_types::{Instant, NodeId, Offset, Timestamp};

use crate::jitter::Jitter;
use crate::voters::tests::voter;
use crate::{Event, Quorum, ReplicaKey, Setup, Timeouts, Voter, VoterSet, Voters, VotersOrigin};

use defect::Defect;
use disk::Disk;
use faults::Knobs;
use invariants::Invariants;
use network::{Flight, Network};

/// A scheduled event.
#[derive(Clone, Debug)]
enum Scheduled {
    Deliver(Flight),
    Persisted { node: usize, incarnation: u32 },
    Synced { node: usize, incarnation: u32 },
    Timer { node: usize, incarnation: u32 },
    Fault,
}

struct Node {
    key: ReplicaKey,
    quorum: Option<Quorum>,
    incarnation: u32,
    disk: Disk,
    /// Until when the node is frozen, while time goes on.
    paused: Instant,
    timer: Option<Instant>,
    sync_under_way: bool,
    /// Requests that the node has not answered yet.
    unanswered: BTreeMap<u64, network::Inbound>,
}

struct Simulation {
    rng: Jitter,
    now: Instant,
    agenda: BTreeMap<(Instant, u64), Scheduled>,
    sequence: u64,
    nodes: Vec<Node>,
    voters: usize,
    network: Network,
    invariants: Invariants,
    knobs: Knobs,
    defect: Option<Defect>,
    /// Whether voters are added and removed.
    dynamic: bool,
    /// Whether observers ask to become voters.
    joins: bool,
    /// Whether the run starts with `kraft.version` 0 and raises it later.
    upgrades: bool,
    /// The records of the fetch answer that is being processed.
    arrived: Vec<disk::Entry>,
    stats: Stats,
}

/// Counts what happened, so that a test can require that its runs were eventful.
#[derive(Clone, Copy, Default, Debug)]
struct Stats {
    events: u64,
    elections: u64,
    crashes: u64,
    lost_bytes: u64,
    truncations: u64,
    snapshots: u64,
    installed: u64,
    changes: u64,
    upgrades: u64,
    committed: u64,
    lost_messages: u64,
}

fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// The durable part of each node's log.
fn durable_logs(nodes: &[Node]) -> Vec<&[disk::Entry]> {
    nodes
        .iter()
        .map(|node| &node.disk.log[..node.disk.synced])
        .collect()
}

impl Simulation {
    fn new(
        seed: u64,
        voters: usize,
        observers: usize,
        knobs: Knobs,
        defect: Option<Defect>,
    ) -> Simulation {
        let mut simulation = Simulation {
            rng: Jitter::new(seed),
            now: Instant::default(),
            agenda: BTreeMap::new(),
            sequence: 0,
            nodes: Vec::new(),
            voters,
            network: Network::new(voters + observers),
            invariants: Invariants::new(voters + observers, (1 << voters) - 1),
            knobs,
            defect,
            dynamic: knobs.changes,
            joins: knobs.joins,
            upgrades: knobs.upgrades,
            arrived: Vec::new(),
            stats: Stats::default(),
        };

        for index in 0..voters + observers {
            simulation.nodes.push(Node {
                key: voter(index as i32 + 1).key,
                quorum: None,
                incarnation: 0,
                disk: Disk::default(),
                paused: Instant::default(),
                timer: None,
                sync_under_way: false,
                unanswered: BTreeMap::new(),
            });
        }

        for index in 0..simulation.nodes.len() {
            simulation.start(index);
        }

        simulation
    }

    fn member(index: usize) -> Voter {
        let mut member = voter(index as i32 + 1);
        member.endpoints[0].port = network::FIRST_PORT + index as u16;
        member
    }

    fn index_of(id: NodeId) -> usize {
        id.get() as usize - 1
    }

    /// Starts a node from its disk.
    fn start(&mut self, index: usize) {
        let seed = self.rng.below(u64::MAX);
        let known = if self.dynamic {
            self.nodes.len()
        } else {
            self.voters
        };
        let bootstrap = (0..known)
            .map(|index| Simulation::member(index).endpoints[0].clone())
            .collect();
        let (voters, earlier_voters) = self.voters_of(index);
        let node = &mut self.nodes[index];
        node.incarnation += 1;

        let setup = Setup {
            endpoints: Simulation::member(index).endpoints,
            bootstrap,
            earlier_voters,
            auto_join: self.joins,
            saved: if self.defect == Some(Defect::ForgetVotes) {
                None
            } else {
                node.disk.saved
            },
            log: node.disk.end(),
            epochs: node.disk.epochs(),
            log_start: Offset(node.disk.start as i64),
            snapshots: node.disk.snapshots,
            timeouts: Timeouts::default(),
            seed,
            ..Setup::new(node.key, voters)
        };
        let quorum = Quorum::new(setup);
        self.invariants.starts(index, quorum.epoch());
        self.nodes[index].quorum = Some(quorum);
        self.event(index, Event::Started);
    }

    /// The voter sets on a node's disk: the one in force, and those before it.
    fn voters_of(&self, index: usize) -> (Voters, Vec<Voters>) {
        let set = if self.dynamic && index >= self.voters {
            // The node was formatted to join a running quorum.
            VoterSet::unknown()
        } else {
            disk::set_of((1 << self.voters) - 1)
        };

        let is_formatted_with_voters = self.dynamic && !self.upgrades;
        let first = if is_formatted_with_voters {
            Voters {
                set,
                kraft_version: 1,
                origin: VotersOrigin::Bootstrap,
            }
        } else {
            Voters {
                set: set.without_disks(),
                kraft_version: 0,
                origin: VotersOrigin::Bootstrap,
            }
        };

        let mut sets = vec![first];
        sets.extend(Disk::voters(&self.nodes[index].disk.log));
        let in_force = sets.pop().expect("at least one");
        (in_force, sets)
    }

    /// Crashes a node. Its disk loses some or all of the unsynced data.
    fn crash(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        if node.quorum.take().is_none() {
            return;
        }

        self.stats.crashes += 1;
        self.stats.lost_bytes += node.disk.crash(&mut self.rng);
        node.timer = None;
        node.sync_under_way = false;
        let inbound = std::mem::take(&mut node.unanswered);
        self.fail_requests(index, inbound.into_values());
    }

    fn schedule(&mut self, after: Duration, scheduled: Scheduled) {
        self.sequence += 1;
        self.agenda
            .insert((self.now.after(after), self.sequence), scheduled);
    }

    /// Passes an event to a node's core and executes the resulting actions.
    fn event(&mut self, index: usize, event: Event) {
        let now = Now {
            monotonic: self.now,
            wall: Timestamp(0),
        };

        let mut events = std::collections::VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            let Some(quorum) = &mut self.nodes[index].quorum else {
                return;
            };

            let mut actions = Vec::new();
            quorum.on_event(event, now, &mut actions);
            self.stats.events += 1;
            for action in actions {
                self.perform(index, action, &mut events);
            }
        }

        self.check_node(index);
        self.set_timer(index);
    }

    fn set_timer(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let Some(deadline) = node.quorum.as_ref().and_then(Quorum::next_deadline) else {
            return;
        };

        assert!(
            deadline > self.now,
            "the deadline is in the past: the shell would spin"
        );
        if node
            .timer
            .is_some_and(|timer| timer > self.now && timer <= deadline)
        {
            return;
        }

        node.timer = Some(deadline);
        let timer = Scheduled::Timer {
            node: index,
            incarnation: node.incarnation,
        };
        self.schedule(deadline.since(self.now), timer);
    }

    /// Checks the invariants that can be seen from outside the node.
    fn check_node(&mut self, index: usize) {
        let node = &self.nodes[index];
        let Some(quorum) = &node.quorum else { return };
        let leadership = quorum.leadership();
        self.invariants.sees_epoch(index, leadership.epoch);
        if let Some(leader) = leadership.leader {
            self.invariants.sees_leader(index, leadership.epoch, leader);
        }

        assert_eq!(
            quorum.log_end(),
            node.disk.end(),
            "the core and the disk disagree about the log"
        );

        let newest = node.disk.log.iter().rposition(|entry| entry.voters != 0);
        if let Some(at) = newest {
            let in_force = (disk::mask_of(&quorum.voters().set), quorum.voters().origin);
            let expected = (
                node.disk.log[at].voters,
                VotersOrigin::Log(Offset(at as i64)),
            );
            assert_eq!(
                in_force, expected,
                "C6: the newest voters in the log are in force"
            );
        }
    }

    /// Runs the next scheduled event, if it is due before `until`.
    fn step(&mut self, until: Instant) -> bool {
        let Some(next) = self.agenda.first_entry() else {
            return false;
        };
        let (due, _) = *next.key();
        if due > until {
            return false;
        }

        let scheduled = next.remove();
        self.now = self.now.max(due);

        match scheduled {
            Scheduled::Fault if self.knobs.fault_every_ms == 0 => {}
            Scheduled::Fault => self.fault(),
            Scheduled::Deliver(flight) => {
                let wait = self.nodes[flight.to].paused.since(self.now);
                if wait > Duration::ZERO {
                    self.schedule(wait, Scheduled::Deliver(flight));
                } else {
                    self.deliver(flight);
                }
            }
            Scheduled::Timer { node, incarnation } if self.is_same(node, incarnation) => {
                let wait = self.nodes[node].paused.since(self.now);
                if wait > Duration::ZERO {
                    self.schedule(wait, Scheduled::Timer { node, incarnation });
                } else {
                    self.nodes[node].timer = None;
                    self.event(node, Event::Timer);
                }
            }
            Scheduled::Persisted { node, incarnation } if self.is_same(node, incarnation) => {
                if let Some(state) = self.nodes[node].disk.persisted()
                    && self.defect != Some(Defect::EarlyPersisted)
                {
                    self.event(node, Event::Persisted(state));
                }
            }
            Scheduled::Synced { node, incarnation } if self.is_same(node, incarnation) => {
                self.synced(node)
            }
            Scheduled::Timer { .. } | Scheduled::Persisted { .. } | Scheduled::Synced { .. } => {}
        }

        true
    }

    fn is_same(&self, node: usize, incarnation: u32) -> bool {
        let node = &self.nodes[node];
        node.incarnation == incarnation && node.quorum.is_some()
    }

    /// Runs the simulation for `span`.
    fn run(&mut self, span: Duration) {
        let until = self.now.after(span);
        while self.step(until) {}
        self.now = until;
    }

    /// The node that claims to lead in the highest epoch.
    fn leader(&self) -> Option<usize> {
        let mut leaders = Vec::new();
        for (index, node) in self.nodes.iter().enumerate() {
            if let Some(quorum) = &node.quorum
                && quorum.leadership().is_self
            {
                leaders.push((quorum.epoch(), index));
            }
        }

        leaders.into_iter().max().map(|(_, index)| index)
    }
}
