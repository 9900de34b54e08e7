//! Implements the macros of `milena_probe` during a run: counts marks, decides when `buggify!` sites fire, and
//! samples expensive checks. Each site has its own random stream, so that a new site does not change the others.

use std::collections::BTreeMap;
use std::rc::Rc;

use milena_probe::Hook;

use crate::entropy::{Ratio, Salt, Stream};
use crate::trace::digest;
use crate::world::{DRIVER, World};

/// The share of sites that a seed enables.
const ARMED: Ratio = Ratio::new(1, 4);
/// How often an enabled site fires.
const FIRES: Ratio = Ratio::new(1, 4);
/// The share of expensive checks that run.
const EXPENSIVE: Ratio = Ratio::new(1, 20);

/// The sites that are faults. With a short session, lost heartbeats move coordinators faster than a group rebalances.
const FAULTS: [&str; 1] = ["heartbeat: one is left out"];

/// The marks and sites reached so far.
pub(crate) struct Marks {
    seed: u64,
    buggify: bool,
    is_healed: bool,
    passed: BTreeMap<&'static str, u64>,
    sites: BTreeMap<&'static str, Site>,
}

struct Site {
    armed: bool,
    fired: u64,
    stream: Stream,
}

impl Marks {
    pub(crate) fn new(seed: u64, buggify: bool) -> Marks {
        Marks { seed, buggify, is_healed: false, passed: BTreeMap::new(), sites: BTreeMap::new() }
    }

    /// From now on the sites that are faults do not fire.
    pub(crate) fn heal(&mut self) {
        self.is_healed = true;
    }

    fn fires(&mut self, name: &'static str) -> bool {
        if !self.buggify || (self.is_healed && FAULTS.contains(&name)) {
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

struct Probe(World);

impl Hook for Probe {
    fn mark(&self, name: &'static str) {
        let mut state = self.0.lock();
        *state.marks.passed.entry(name).or_default() += 1;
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
