//! A simulation for tests: three replicas of one partition, a controller, disks that lose unsynced
//! data, and a network that delays, reorders, duplicates and drops messages. The invariants are
//! checked after every step (`invariants.rs`).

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

/// allows commits while one of three replicas is missing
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
        let controller = Controller::new(NODES.map(NodeId).collect());
        let now = Instant(1);
        let nodes = NODES
            .map(|id| Node::new(NodeId(id), durable_acks))
            .collect();
        let random = Random(SplitMix64::new(seed));
        let invariants = Invariants::default();
        let messages = Vec::new();
        let values = 0;
        let wiped = false;
        let mut simulation = Simulation {
            random,
            now,
            controller,
            nodes,
            messages,
            invariants,
            values,
            durable_acks,
            wiped,
        };

        for at in 0..simulation.nodes.len() {
            simulation.restart(at);
            simulation.catch_up(at);
        }

        for at in 0..simulation.nodes.len() {
            simulation.heartbeat(at);
        }

        simulation
    }

    fn time(&self) -> Now {
        Now {
            monotonic: self.now,
            wall: Timestamp(0),
        }
    }

    fn at(&self, node: NodeId) -> usize {
        self.nodes
            .iter()
            .position(|candidate| candidate.id == node)
            .expect("the node exists")
    }

    /// Executes one random step.
    fn step(&mut self) {
        let at = self.random.below(self.nodes.len());
        match self.random.below(1000) {
            0..90 => self.produce(at),
            90..240 => self.sync(at),
            240..640 => self.deliver(),
            640..770 => self.apply_metadata(at),
            770..890 => self.fetch(at),
            890..920 => self.advance_time(),
            920..926 => self.crash(at),
            926..956 => self.restart(at),
            956..994 => self.heartbeat(at),
            994..997 => self.controller.fence(self.nodes[at].id),
            997..999 => self.shut_down(at),
            _ => self.wipe(at),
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
        for at in 0..self.nodes.len() {
            self.check_follower_lag(at);
        }
    }
}
