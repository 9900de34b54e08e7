//! The world: the state that all nodes share, behind one lock, and the controls for tests and faults. The lock is
//! never held while a future or connection is polled or dropped, because their `Drop` takes it.

use std::fmt::Display;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Waker;
use std::time::Duration;

use crate::disk::DiskStats;
use crate::entropy::{Ratio, Salt, Stream};
use crate::executor::{Delay, nanos, now_ns};
use crate::hook::Marks;
use crate::net::Net;
use crate::node::{Node, NodeState};
use crate::run::{Failure, Options};
use crate::trace::{Data, Event, Trace, digest, digest_of};

/// The index of the driver among the nodes. It runs tasks, has no machine and never dies.
pub(crate) const DRIVER: usize = 0;

/// The simulated world of a run. Clones stand for the same world.
#[derive(Clone)]
pub struct World(Arc<Mutex<State>>);

pub(crate) struct State {
    pub(crate) options: Options,
    pub(crate) trace: Trace,
    pub(crate) nodes: Vec<NodeState>,
    pub(crate) net: Net,
    pub(crate) marks: Marks,
    pub(crate) failure: Option<Failure>,
    /// The run has ended, and nothing changes its result any more.
    pub(crate) over: bool,
    pub(crate) driver: Option<Waker>,
    pub(crate) next_task: u64,
    pub(crate) next_serial: u64,
    /// When a task of a node last ran.
    pub(crate) last_turn_ns: u64,
    /// The node on which a task last ran.
    pub(crate) turn_of: usize,
    /// By node and salt.
    streams: Vec<[Option<Stream>; Salt::COUNT]>,
}

impl World {
    pub(crate) fn new(options: Options) -> World {
        let driver = NodeState::new("world");
        World(Arc::new(Mutex::new(State {
            trace: Trace::new(options.record),
            marks: Marks::new(options.seed, options.buggify),
            options,
            nodes: vec![driver],
            net: Net::default(),
            failure: None,
            over: false,
            driver: None,
            next_task: 0,
            next_serial: 0,
            last_turn_ns: 0,
            turn_of: DRIVER,
            streams: Vec::new(),
        })))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The root seed of the run.
    pub fn seed(&self) -> u64 {
        self.lock().options.seed
    }

    /// The virtual time since the run began, independent of the nodes' clocks.
    pub fn now(&self) -> Duration {
        Duration::from_nanos(now_ns())
    }

    /// Waits for `span` of virtual time.
    pub async fn sleep(&self, span: Duration) {
        Delay::after(nanos(span)).await;
    }

    /// Waits until virtual time `at`.
    pub async fn sleep_until(&self, at: Duration) {
        Delay::until(nanos(at)).await;
    }

    /// Draws from one of the world's streams. Each draw is part of the trace.
    pub fn random(&self, salt: Salt) -> Random {
        Random { world: self.clone(), salt }
    }

    /// The node called `name`, which is also its host name. It is created without a process if it does not exist.
    pub fn node(&self, name: &str) -> Node {
        let mut state = self.lock();
        let index = match state.nodes.iter().position(|node| &*node.name == name) {
            Some(index) => index,
            None => {
                state.nodes.push(NodeState::new(name));
                state.nodes.len() - 1
            }
        };
        drop(state);
        Node::new(self.clone(), index)
    }

    /// All nodes in the order of their creation.
    pub fn nodes(&self) -> Vec<Node> {
        let count = self.lock().nodes.len();
        (DRIVER + 1..count).map(|index| Node::new(self.clone(), index)).collect()
    }

    /// Ends the run as failed: `oracle` names the broken rule. Only the first failure counts.
    pub fn fail(&self, oracle: &'static str, message: impl Display) {
        let at = self.now();
        self.lock().fail(Failure::Oracle { oracle, message: message.to_string(), at });
    }

    /// Notes an event of the driver in the trace.
    pub fn note(&self, kind: &'static str, detail: impl Display) {
        self.lock().note(DRIVER, kind, &[digest_of(&detail)], || detail.to_string());
    }

    /// Adds an annotation to the list of events, on the node whose task runs. It is not part of the hash.
    pub fn annotate(&self, kind: &'static str, reported: impl FnOnce() -> (String, Data)) {
        let state = &mut *self.lock();
        if !state.over {
            state.trace.annotate(now_ns(), &state.nodes[state.turn_of].name, kind, reported);
        }
    }

    /// The events recorded so far.
    pub fn events_so_far(&self) -> Vec<Event> {
        self.lock().trace.so_far()
    }

    /// A number that is unique in this run.
    pub fn serial(&self) -> u64 {
        self.lock().serial()
    }

    /// What happened to all disks.
    pub fn disk_stats(&self) -> DiskStats {
        self.lock().disk_stats()
    }
}

impl State {
    pub(crate) fn note(
        &mut self,
        node: usize,
        kind: &'static str,
        numbers: &[u64],
        detail: impl FnOnce() -> String,
    ) {
        if !self.over {
            self.trace.note(now_ns(), &self.nodes[node].name, kind, numbers, detail);
        }
    }

    pub(crate) fn fail(&mut self, failure: Failure) {
        if self.failure.is_none() && !self.over {
            let text = failure.to_string();
            self.note(DRIVER, "failure", &[digest(text.as_bytes())], || text);
            self.failure = Some(failure);
            if let Some(driver) = self.driver.take() {
                driver.wake();
            }
        }
    }

    /// The stream of `salt` for `node`.
    pub(crate) fn stream(&mut self, salt: Salt, node: usize) -> &mut Stream {
        if self.streams.len() <= node {
            self.streams.resize_with(node + 1, Default::default);
        }
        let (seed, name) = (self.options.seed, &self.nodes[node].name);
        self.streams[node][salt as usize].get_or_insert_with(|| Stream::new(seed, salt, name))
    }

    /// Draws a number and notes it.
    pub(crate) fn draw(&mut self, salt: Salt, node: usize, draw: impl FnOnce(&mut Stream) -> u64) -> u64 {
        let drawn = draw(self.stream(salt, node));
        self.note(node, "draw", &[salt as u64, drawn], || format!("{} {drawn}", salt.name()));
        drawn
    }

    pub(crate) fn draw_between(&mut self, salt: Salt, node: usize, (low, high): (u64, u64)) -> u64 {
        if low >= high { low } else { self.draw(salt, node, |stream| stream.between(low, high)) }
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

/// A random stream of the world, for the driver and its workloads.
#[derive(Clone)]
pub struct Random {
    world: World,
    salt: Salt,
}

impl Random {
    fn draw(&self, draw: impl FnOnce(&mut Stream) -> u64) -> u64 {
        self.world.lock().draw(self.salt, DRIVER, draw)
    }

    /// 64 random bits.
    pub fn next_u64(&self) -> u64 {
        self.draw(Stream::next_u64)
    }

    /// A number below `bound`, which must not be zero.
    pub fn below(&self, bound: u64) -> u64 {
        self.draw(|stream| stream.below(bound))
    }

    /// A number from `low` to `high`, both included.
    pub fn between(&self, low: u64, high: u64) -> u64 {
        self.draw(|stream| stream.between(low, high))
    }

    /// True with probability `ratio`.
    pub fn chance(&self, ratio: Ratio) -> bool {
        self.draw(|stream| u64::from(stream.chance(ratio))) == 1
    }

    /// One of `items`, which must not be empty.
    pub fn pick<'a, T>(&self, items: &'a [T]) -> &'a T {
        &items[self.below(items.len() as u64) as usize]
    }

    /// A span from `low` to `high`.
    pub fn span(&self, low: Duration, high: Duration) -> Duration {
        Duration::from_nanos(self.between(nanos(low), nanos(high)))
    }
}
