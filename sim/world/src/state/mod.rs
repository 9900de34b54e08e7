//! The state that all nodes share, as plain data behind the lock of `World`: machines, the network,
//! buckets, marks, random streams and the trace.

pub(crate) mod buckets;
pub(crate) mod holds;
pub(crate) mod machine;
pub(crate) mod marks;
pub(crate) mod network;
pub(crate) mod slot;
pub(crate) mod strike;
pub(crate) mod threads;

use std::collections::BTreeMap;
use std::task::Waker;

use buckets::BucketState;
use holds::Holds;
use machine::NodeState;
use marks::Marks;
use milena_runtime::Lane;
use network::Net;

use crate::entropy::{Ratio, Salt, Stream};
use crate::executor::now_ns;
use crate::fact::{Fact, WorldFact};
use crate::failure::Failure;
use crate::options::Options;
use crate::state::strike::Strikes;
use crate::trace::{Trace, digest};
use crate::volume::faults::DiskStats;

/// The index of the driver among the nodes. It runs tasks, has no machine and never dies.
pub(crate) const DRIVER: usize = 0;

pub(crate) struct State {
    pub(crate) options: Options,
    /// Whether this is a stepped world, where chance neither delays nor splits anything.
    pub(crate) is_exact: bool,
    pub(crate) trace: Trace,
    pub(crate) nodes: Vec<NodeState>,
    pub(crate) net: Net,
    pub(crate) buckets: BTreeMap<String, BucketState>,
    pub(crate) marks: Marks,
    pub(crate) strikes: Strikes,
    /// The first failure.
    pub(crate) failure: Option<Failure>,
    /// Whether it is an event, and so part of the hash.
    pub(crate) traces_failures: bool,
    /// The first failure of each other rule.
    pub(crate) further_failures: Vec<Failure>,
    /// The number of polls up to which the run goes on although it has failed.
    pub(crate) goes_on_until: u64,
    /// The tasks that were ready while the run was [halted](State::is_halted).
    pub(crate) halted: Vec<Waker>,
    /// What runs before the run goes on after its first failure.
    pub(crate) before_going_on: Vec<Box<dyn FnOnce() + Send>>,
    /// The run has ended, and nothing changes its result any more.
    pub(crate) over: bool,
    /// What runs when the world ends.
    pub(crate) at_end: Vec<Box<dyn FnOnce() + Send>>,
    pub(crate) driver: Option<Waker>,
    pub(crate) next_task: u64,
    pub(crate) next_serial: u64,
    /// When a task of a node last ran.
    pub(crate) last_turn_ns: u64,
    /// The node on which a task last ran.
    pub(crate) turn_of: usize,
    /// The number and the name of that task.
    pub(crate) running_task: (u64, &'static str),
    /// Its lane.
    pub(crate) running_lane: Lane,
    /// The time that was skipped, which does not count towards the limit of the run.
    pub(crate) skipped_ns: u64,
    /// Whether some `expensive!` checks run.
    pub(crate) checks_expensive: bool,
    /// While a task with a thread of its own runs: until when it has blocked that thread.
    pub(crate) thread_free_ns: Option<u64>,
    pub(crate) holds: Holds,
    /// By node and salt.
    streams: Vec<[Option<Stream>; Salt::COUNT]>,
}

impl State {
    pub(crate) fn new(options: Options) -> State {
        let driver = NodeState::new("world");
        State {
            trace: Trace::new(options.record),
            marks: Marks::new(options.seed, options.buggify),
            options,
            is_exact: false,
            nodes: vec![driver],
            net: Net::default(),
            buckets: BTreeMap::new(),
            strikes: Strikes::default(),
            failure: None,
            traces_failures: true,
            further_failures: Vec::new(),
            goes_on_until: 0,
            halted: Vec::new(),
            before_going_on: Vec::new(),
            over: false,
            at_end: Vec::new(),
            driver: None,
            next_task: 0,
            next_serial: 0,
            last_turn_ns: 0,
            turn_of: DRIVER,
            running_task: (0, ""),
            running_lane: Lane::Data,
            skipped_ns: 0,
            checks_expensive: true,
            thread_free_ns: None,
            holds: Holds::new(),
            streams: Vec::new(),
        }
    }

    /// Adds an event to the trace, unless the run is over. `numbers` must cover `detail`.
    pub(crate) fn note(
        &mut self,
        node: usize,
        kind: &'static str,
        numbers: &[u64],
        detail: impl FnOnce() -> String,
    ) {
        if !self.over {
            self.trace
                .note(now_ns(), &self.nodes[node].name, kind, numbers, detail);
        }
    }

    /// Describes the event that was noted last, if the run is recorded.
    pub(crate) fn describe<F: Fact>(&mut self, fact: impl FnOnce() -> F) {
        if self.trace.records() && !self.over {
            let bytes = serde_json::to_vec(&fact()).expect("a fact is plain data");
            self.trace.describe(F::NAME, bytes.into());
        }
    }

    /// Records a failure, unless its rule is broken already. The first one halts the run.
    pub(crate) fn fail(&mut self, failure: Failure) {
        if self.over {
            return;
        }
        if failure.is_final() {
            self.goes_on_until = 0;
        }

        if self.failure.is_none() {
            if self.traces_failures {
                let text = failure.to_string();
                self.note(DRIVER, "failure", &[digest(text.as_bytes())], || text);
                self.describe(|| WorldFact::Failed);
            }
            self.failure = Some(failure);
        } else if self.failures().all(|known| known.rule() != failure.rule()) {
            self.further_failures.push(failure);
        }

        if self.is_halted() {
            self.wake_driver();
        }
    }

    /// The first failure, and then the further ones.
    pub(crate) fn failures(&self) -> impl Iterator<Item = &Failure> {
        self.failure.iter().chain(&self.further_failures)
    }

    /// Whether no task may run, because the run has failed and does not go on.
    pub(crate) fn is_halted(&self) -> bool {
        self.failure.is_some() && self.trace.polls() >= self.goes_on_until
    }

    pub(crate) fn wake_driver(&mut self) {
        if let Some(driver) = self.driver.take() {
            driver.wake();
        }
    }

    /// The stream of `salt` for `node`.
    pub(crate) fn stream(&mut self, salt: Salt, node: usize) -> &mut Stream {
        if self.streams.len() <= node {
            self.streams.resize_with(node + 1, Default::default);
        }
        let seed = self.options.seed;
        let name = &self.nodes[node].name;
        self.streams[node][salt as usize].get_or_insert_with(|| Stream::new(seed, salt, name))
    }

    /// Draws a number and notes it.
    pub(crate) fn draw(
        &mut self,
        salt: Salt,
        node: usize,
        draw: impl FnOnce(&mut Stream) -> u64,
    ) -> u64 {
        let drawn = draw(self.stream(salt, node));
        self.note(node, "draw", &[salt as u64, drawn], || {
            format!("{} {drawn}", salt.name())
        });
        drawn
    }

    pub(crate) fn draw_between(&mut self, salt: Salt, node: usize, (low, high): (u64, u64)) -> u64 {
        if low >= high {
            low
        } else {
            self.draw(salt, node, |stream| stream.between(low, high))
        }
    }

    /// How long something takes that is instant in a stepped world.
    pub(crate) fn draw_delay_ns(&mut self, salt: Salt, node: usize, range_ns: (u64, u64)) -> u64 {
        if self.is_exact {
            0
        } else {
            self.draw_between(salt, node, range_ns)
        }
    }

    pub(crate) fn draw_chance(&mut self, salt: Salt, node: usize, ratio: Ratio) -> bool {
        match ratio.numerator {
            0 => false,
            n if n >= ratio.denominator => true,
            _ => self.draw(salt, node, |stream| u64::from(stream.chance(ratio))) == 1,
        }
    }

    /// A number that is unique in this run.
    pub(crate) fn serial(&mut self) -> u64 {
        self.next_serial += 1;
        self.next_serial
    }

    pub(crate) fn disk_stats(&self) -> DiskStats {
        let mut sum = DiskStats::default();
        for node in &self.nodes {
            for volume in node.volumes.values() {
                sum.add(&volume.stats);
            }
        }
        sum
    }
}
