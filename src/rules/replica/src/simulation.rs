//! A simulation for tests: three replicas of one partition, the real controller, disks that lose
//! unsynced data, and a network that delays, reorders, duplicates and drops messages. The
//! invariants are checked after every step (`invariants.rs`).

mod controller;
mod disk;
mod invariants;
mod network;
mod node;
mod random_tests;

use std::time::Duration;

use milena_machine::{Now, Rng, SplitMix64};
use milena_types::{Instant, NodeId, Timestamp};

use controller::Controller;
use invariants::Invariants;
use network::Message;
use node::Node;

/// Allows commits while one of three replicas is missing.
const MIN_ISR: usize = 2;
const LAG_MAX: Duration = Duration::from_secs(10);
const NODES: std::ops::RangeInclusive<i32> = 1..=3;

/// The same seed gives the same run.
struct Random(SplitMix64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        (self.0.next_u64() % bound as u64) as usize
    }

    /// A number from `low` to `high`, inclusive.
    fn between(&mut self, low: i64, high: i64) -> i64 {
        low + self.below((high - low + 1) as usize) as i64
    }

    fn chance(&mut self, percent: usize) -> bool {
        self.below(100) < percent
    }
}

struct Simulation {
    random: Random,
    now: Instant,
    controller: Controller,
    nodes: Vec<Node>,
    messages: Vec<Message>,
    invariants: Invariants,
    values: u64,
    /// Whether acknowledgements wait for disks. If not, crashes end only the process, and its
    /// unsynced data survives in the page cache.
    durable_acks: bool,
    /// Whether a disk was already replaced by an empty one. This happens at most once per run,
    /// because `min.insync.replicas` is 2.
    wiped: bool,
}

impl Simulation {
    fn new(seed: u64, durable_acks: bool) -> Simulation {
        let nodes = Vec::from_iter(NODES.map(|id| Node::new(NodeId(id), durable_acks)));
        let directories = Vec::from_iter(nodes.iter().map(|node| (node.id, node.directory)));
        let mut simulation = Simulation {
            random: Random(SplitMix64::new(seed)),
            now: Instant(1),
            controller: Controller::new(&directories, durable_acks),
            nodes,
            messages: Vec::new(),
            invariants: Invariants::default(),
            values: 0,
            durable_acks,
            wiped: false,
        };

        for index in 0..simulation.nodes.len() {
            simulation.open(index, 0);
        }

        simulation
    }

    fn time(&self) -> Now {
        Now {
            monotonic: self.now,
            wall: Timestamp(0),
        }
    }

    fn index_of(&self, node: NodeId) -> usize {
        self.nodes
            .iter()
            .position(|candidate| candidate.id == node)
            .expect("the node exists")
    }

    /// Executes one random step.
    fn step(&mut self) {
        let index = self.random.below(self.nodes.len());
        match self.random.below(1000) {
            0..90 => self.produce(index),
            90..240 => self.sync(index),
            240..640 => self.deliver(),
            640..770 => self.apply_metadata(index),
            770..890 => self.fetch(index),
            890..920 => self.advance_time(),
            920..926 => self.crash(index),
            926..956 => self.restart(index),
            956..994 => self.heartbeat(index),
            994..997 => self.controller.fence(self.nodes[index].id),
            997..999 => self.shut_down(index),
            _ => self.wipe(index),
        }

        self.check_invariants();
    }

    fn advance_time(&mut self) {
        let span = if self.random.chance(15) {
            LAG_MAX
        } else {
            Duration::from_millis(500)
        };
        self.now = self.now.after(span);
        for index in 0..self.nodes.len() {
            self.check_follower_lag(index);
        }
    }
}
