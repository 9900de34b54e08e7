//! Counts marks, and decides when `buggify!` sites fire. Each site has its own random stream, so
//! that a new site does not change the others.

use std::collections::BTreeMap;

use milena_runtime::sync::oneshot;

use crate::entropy::{Ratio, Salt, Stream};

/// The share of sites that a seed enables.
const ARMED: Ratio = Ratio::new(1, 4);
/// How often an enabled site fires.
const FIRES: Ratio = Ratio::new(1, 4);
/// Sites whose names begin with this bring a limit close. Checks must know of that, so such a site
/// fires only on request, and then always.
const ON_REQUEST: &str = "limit: ";

/// The marks and sites reached so far.
pub(crate) struct Marks {
    seed: u64,
    pub(crate) buggify: bool,
    /// The sites that no longer fire.
    pub(crate) stopped: Vec<&'static str>,
    /// The sites that always fire.
    pub(crate) started: Vec<&'static str>,
    pub(crate) passed: BTreeMap<&'static str, u64>,
    sites: BTreeMap<&'static str, Site>,
    /// The faults that wait for a mark. Each learns the node that reached it.
    pub(crate) waiting: Vec<(&'static str, oneshot::Sender<usize>)>,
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
            started: Vec::new(),
            passed: BTreeMap::new(),
            sites: BTreeMap::new(),
            waiting: Vec::new(),
        }
    }

    /// Tells those that wait for the mark `name` that `node` has reached it.
    pub(crate) fn reached(&mut self, name: &str, node: usize) {
        for (_, waiter) in self.waiting.extract_if(.., |(awaited, _)| *awaited == name) {
            // it may have stopped waiting
            let _ = waiter.send(node);
        }
    }

    /// How often the site `name` has fired.
    pub(crate) fn fired(&self, name: &str) -> u64 {
        self.sites.get(name).map_or(0, |site| site.fired)
    }

    /// Decides whether the site `name` fires now.
    pub(crate) fn fires(&mut self, name: &'static str) -> bool {
        if name.starts_with(ON_REQUEST) {
            return self.started.contains(&name);
        }
        if !self.buggify || self.stopped.contains(&name) {
            return false;
        }

        let seed = self.seed;
        let site = self.sites.entry(name).or_insert_with(|| {
            let mut stream = Stream::new(seed, Salt::Buggify, name);
            Site {
                armed: stream.chance(ARMED),
                fired: 0,
                stream,
            }
        });
        let fires = site.armed && site.stream.chance(FIRES);
        site.fired += u64::from(fires);
        fires
    }

    /// The marks and the sites that fired, with their counts.
    pub(crate) fn take(&mut self) -> (BTreeMap<&'static str, u64>, BTreeMap<&'static str, u64>) {
        let fired = self
            .sites
            .iter()
            .map(|(name, site)| (*name, site.fired))
            .collect();
        (std::mem::take(&mut self.passed), fired)
    }
}
