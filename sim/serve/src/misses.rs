//! Remembers the faults that have struck nothing, so that no test passes for lack of its fault.

use std::collections::VecDeque;

use super::Served;
use crate::cluster::Cluster;
use crate::fault::FAMILIES;
use crate::plan::Fault;

/// How many faults are remembered.
const WATCHED_MAX: usize = 1_000;

/// A number that grows when a fault strikes.
type Gauge = Box<dyn Fn(&Served) -> u64 + Send>;

/// The faults that have not struck so far.
#[derive(Default)]
pub(super) struct Misses(VecDeque<Watched>);

struct Watched {
    text: String,
    /// The gauge and its value before the fault; `None` once the fault can strike no more.
    gauge: Option<(Gauge, u64)>,
}

impl Served {
    /// Watches `fault`, which is about to begin. Returns false if it has nothing to strike.
    pub fn watch_fault(&self, fault: &Fault, member: &Cluster, text: String) -> bool {
        let node = member.node_id();
        let has_clients = self.lock().connections.values().any(|(_, to)| *to == node);

        let gauge: Gauge = match fault.kind.as_str() {
            "reset" | "hold" if !has_clients => {
                self.missed(text);
                return false;
            }
            "cut" | "slow-network" if !has_clients => {
                Box::new(move |served| served.lock().connects.get(&node).copied().unwrap_or(0))
            }
            _ => match gauge_of(fault) {
                Some(gauge) => gauge,
                None => return true,
            },
        };

        let before = gauge(self);
        self.remember(Watched {
            text,
            gauge: Some((gauge, before)),
        });
        true
    }

    /// Notes a fault or rule that is over, and has struck nothing.
    pub fn missed(&self, text: String) {
        self.note(format!("struck nothing: {text}"));
        self.remember(Watched { text, gauge: None });
    }

    /// The faults that have struck nothing so far.
    pub fn misses(&self) -> Vec<String> {
        let watched = self.take_misses();
        let texts = watched.iter().map(|fault| fault.text.clone()).collect();
        self.lock().misses.0 = watched;
        texts
    }

    /// Notes the faults that a repair ends before they have struck.
    pub fn close_misses(&self) {
        for fault in self.take_misses() {
            match fault.gauge {
                Some(_) => self.missed(fault.text),
                None => self.remember(fault),
            }
        }
    }

    /// A gauge may need the lock, so the list is taken out first.
    fn take_misses(&self) -> VecDeque<Watched> {
        let mut watched = std::mem::take(&mut self.lock().misses.0);
        watched.retain(|fault| match &fault.gauge {
            Some((gauge, before)) => gauge(self) == *before,
            None => true,
        });
        watched
    }

    fn remember(&self, fault: Watched) {
        let watched = &mut self.lock().misses.0;
        if watched.len() == WATCHED_MAX {
            watched.pop_front();
        }
        watched.push_back(fault);
    }
}

/// The gauge of a fault that waits for a step of its node, or for an operation of its disk.
fn gauge_of(fault: &Fault) -> Option<Gauge> {
    let name = fault.definition().name;
    let mut families = FAMILIES.iter();
    let family = families.find(|family| family.kinds.iter().any(|kind| kind.name == name))?;
    if family.counter.strip_prefix("did: ") == Some(name) {
        return Some(Box::new(move |served| served.cluster.times_done(name)));
    }

    let count: fn(&milena_world::DiskStats) -> u64 = match family.counter {
        "disk: failed writes" | "disk: dropped dirty writes" => {
            |disk| disk.eio_writes + disk.eio_reads + disk.eio_syncs + disk.eio_names + disk.enospc
        }
        "disk: no space" => |disk| disk.enospc,
        "disk: short reads" => |disk| disk.short_reads,
        "disk: rotten bits" => |disk| disk.rotten_bits,
        "disk: misdirected writes" => |disk| disk.misdirected,
        "disk: syncs that lied" => |disk| disk.lies,
        "disk: faults of one file" => |disk| disk.one_file,
        _ => return None,
    };
    Some(Box::new(move |served| {
        count(&served.cluster.world.disk_stats())
    }))
}
