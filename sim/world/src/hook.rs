//! Implements the macros of `milena_probe` during a run: counts marks, decides when `buggify!` sites fire, and
//! samples expensive checks. Each site has its own random stream, so that a new site does not change the others.

use std::collections::BTreeMap;
use std::rc::Rc;

use milena_probe::Hook;
use milena_runtime::sync::oneshot;

use crate::entropy::{Ratio, Salt, Stream};
use crate::node::Node;
use crate::trace::digest;
use crate::world::{DRIVER, World};

/// The share of sites that a seed enables.
const ARMED: Ratio = Ratio::new(1, 4);
/// How often an enabled site fires.
const FIRES: Ratio = Ratio::new(1, 4);
/// The share of expensive checks that run.
const EXPENSIVE: Ratio = Ratio::new(1, 20);

/// The marks and sites reached so far.
pub(crate) struct Marks {
    seed: u64,
    buggify: bool,
    /// The sites that no longer fire.
    stopped: Vec<&'static str>,
    passed: BTreeMap<&'static str, u64>,
    sites: BTreeMap<&'static str, Site>,
    /// The faults that wait for a mark. Each learns the node that reached it.
    waiting: Vec<(&'static str, oneshot::Sender<usize>)>,
}

struct Site {
    armed: bool,
    fired: u64,
    stream: Stream,
}

impl Marks {
    pub(crate) fn new(seed: u64, buggify: bool) -> Marks {
        Marks {
            seed,
            buggify,
            stopped: Vec::new(),
            passed: BTreeMap::new(),
            sites: BTreeMap::new(),
            waiting: Vec::new(),
        }
    }

    /// Tells those that wait for the mark `name` that `node` has reached it.
    fn reached(&mut self, name: &str, node: usize) {
        for (_, waiter) in self.waiting.extract_if(.., |(awaited, _)| *awaited == name) {
            // it may have stopped waiting
            let _ = waiter.send(node);
        }
    }

    fn fires(&mut self, name: &'static str) -> bool {
        if !self.buggify || self.stopped.contains(&name) {
            return false;
        }
        let seed = self.seed;
        let site = self.sites.entry(name).or_insert_with(|| {
            let mut stream = Stream::new(seed, Salt::Buggify, name);
            Site { armed: stream.chance(ARMED), fired: 0, stream }
        });
        let fires = site.armed && site.stream.chance(FIRES);
        site.fired += u64::from(fires);
        fires
    }

    /// The marks and the sites that fired, with their counts.
    pub(crate) fn take(&mut self) -> (BTreeMap<&'static str, u64>, BTreeMap<&'static str, u64>) {
        let fired = self.sites.iter().map(|(name, site)| (*name, site.fired)).collect();
        (std::mem::take(&mut self.passed), fired)
    }
}

impl World {
    /// Waits until a node reaches the mark `name`, and returns that node before virtual time goes on.
    pub async fn next_mark(&self, name: &'static str) -> Node {
        let (waiter, reached) = oneshot::channel();
        self.lock().marks.waiting.push((name, waiter));
        Node::new(self.clone(), reached.await.expect("the world keeps the sender until it is used"))
    }

    /// Tells those that wait for the mark `name` that `node` has reached it. For events that are seen from outside
    /// the node, such as a frame on the network.
    pub fn announce_mark(&self, name: &str, node: &Node) {
        self.lock().marks.reached(name, node.index());
    }

    /// How often the `buggify!` site `name` has fired.
    pub fn times_fired(&self, name: &str) -> u64 {
        self.lock().marks.sites.get(name).map_or(0, |site| site.fired)
    }

    /// From now on the `buggify!` site `name` does not fire.
    pub fn stop_site(&self, name: &'static str) {
        self.lock().marks.stopped.push(name);
    }

    /// From now on no `buggify!` site fires.
    pub fn stop_buggify(&self) {
        self.lock().marks.buggify = false;
    }
}

struct Probe(World);

impl Hook for Probe {
    fn mark(&self, name: &'static str) {
        let mut state = self.0.lock();
        *state.marks.passed.entry(name).or_default() += 1;
        let node = state.turn_of;
        state.marks.reached(name, node);
        state.note(DRIVER, "mark", &[digest(name.as_bytes())], || name.to_owned());
    }

    fn buggify(&self, name: &'static str) -> bool {
        let mut state = self.0.lock();
        let fires = state.marks.fires(name);
        state.note(DRIVER, "buggify", &[digest(name.as_bytes()), u64::from(fires)], || {
            format!("{name} {fires}")
        });
        fires
    }

    fn expensive(&self) -> bool {
        self.0.lock().draw_chance(Salt::Expensive, DRIVER, EXPENSIVE)
    }
}

/// Connects this thread's probes to `world`.
pub(crate) fn install(world: &World) {
    milena_probe::install(Some(Rc::new(Probe(world.clone()))));
}

/// Disconnects this thread's probes.
pub(crate) fn remove() {
    milena_probe::install(None);
}
