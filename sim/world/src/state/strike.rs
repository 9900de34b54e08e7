//! What faults have really done: where, when, and with which effect. A fault that only waits for its
//! operation, or finds nothing to destroy, leaves no strike. Recording draws nothing and notes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::executor::now_ns;
use crate::state::State;
use crate::volume::faults::FaultEffects;
use crate::volume::model::Volume;

/// The first time that a fault has had a certain effect on a process or its machine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Strike {
    /// The virtual time.
    pub at: Duration,
    /// The name of the machine.
    pub machine: String,
    /// The number of the process that ran there, or had run last.
    pub process: u64,
    /// What happened.
    pub effect: Effect,
}

/// What a fault has done.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Effect {
    /// The process was killed, or the machine lost power.
    Crashed,
    /// The process was refused a descriptor.
    NoDescriptor,
    /// The clocks drift by this many parts per million.
    Drifted(i64),
    /// The wall clock jumped away from this time, in milliseconds.
    JumpedFrom(i64),
    /// Something happened to the disk with this path.
    Disk(String, DiskHarm),
}

/// What a fault has done to a disk. Paths are relative to it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum DiskHarm {
    /// An operation failed with EIO.
    Failed,
    /// An operation failed with ENOSPC.
    NoSpace,
    /// A sync of this file failed, so writes that readers still see may never reach the disk.
    DroppedWrites(String),
    /// A power loss took unsynced changes of this file, or of its name.
    LostUnsynced(String),
    /// Another program changed, planted or removed this file.
    Altered(String),
    /// This file does not have the bytes that were synced. An empty path means any file.
    Corrupted(String),
    /// A mount found an empty directory instead.
    Unmounted,
    /// It was replaced by an empty one.
    Replaced,
}

#[derive(Default)]
pub(crate) struct Strikes {
    pub all: Vec<Strike>,
    /// The node, the process and the effect of each.
    known: BTreeSet<(usize, u64, Effect)>,
}

impl State {
    pub(crate) fn strike(&mut self, node: usize, effect: Effect) {
        let machine = &self.nodes[node];
        let process = machine.incarnation;
        if self.strikes.known.insert((node, process, effect.clone())) {
            self.strikes.all.push(Strike {
                at: Duration::from_nanos(now_ns()),
                machine: machine.name.to_string(),
                process,
                effect,
            });
        }
    }

    pub(crate) fn strike_disk(&mut self, node: usize, disk: &str, harm: DiskHarm) {
        self.strike(node, Effect::Disk(disk.to_owned(), harm));
    }

    /// Records the `effects` that faults have on an operation on `path`.
    pub(crate) fn strike_operation(
        &mut self,
        node: usize,
        disk: &str,
        path: &str,
        effects: &FaultEffects,
    ) {
        if effects.eio {
            self.strike_disk(node, disk, DiskHarm::Failed);
        }
        if effects.lie {
            self.strike_disk(node, disk, DiskHarm::Corrupted(path.to_owned()));
        }
        if effects.misdirect {
            self.strike_disk(node, disk, DiskHarm::Corrupted(String::new()));
        }
    }
}

/// The paths at which `volume` differs from the files that it had `before`.
pub(crate) fn changed_files(before: BTreeMap<String, Vec<u8>>, volume: &Volume) -> Vec<String> {
    let mut now = volume.files();
    let mut changed = Vec::new();
    for (path, bytes) in before {
        if now.remove(&path) != Some(bytes) {
            changed.push(path);
        }
    }
    changed.extend(now.into_keys());
    changed
}
