//! Disk faults as rules, the duration of disk operations, and counts of what really happened, which
//! show that a campaign had an effect.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::file_kind::FileKind;
use crate::entropy::{Ratio, Stream};
use crate::executor::nanos;

/// The operation that a fault affects.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum DiskOp {
    /// `Storage::mount`.
    Mount,
    /// `Disk::open`.
    Open,
    /// `File::read_at`, and sending a file.
    Read,
    /// `File::write_at`.
    Write,
    /// `File::set_len`.
    SetLen,
    /// `Disk::sync_many`, file by file.
    Sync,
    /// Creating and removing directories, renaming and removing files.
    Name,
    /// `Disk::list`.
    List,
    /// `Disk::sync_dir`.
    SyncDir,
}

impl DiskOp {
    /// The number of kinds.
    pub(crate) const KINDS: usize = DiskOp::SyncDir as usize + 1;
}

/// What a fault does.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum DiskEffect {
    /// The operation fails with EIO. A write may have written a part; a sync drops dirty pages and
    /// succeeds the next time.
    Eio,
    /// A write, open or extension fails with ENOSPC. A write may have written a part.
    Enospc,
    /// A read returns fewer bytes than asked for.
    Short,
    /// The operation takes this much longer.
    Slow(Duration),
    /// A write goes to another place on the disk, but not in the page cache.
    Misdirect,
    /// A sync succeeds without doing anything. No guarantee covers this.
    Lie,
}

/// When a fault happens.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum When {
    /// For each matching operation with this probability.
    Rate(Ratio),
    /// For this many of the next matching operations.
    Next(u32),
}

/// A fault that waits for an operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DiskFault {
    /// The operation.
    pub op: DiskOp,
    /// What it does.
    pub effect: DiskEffect,
    /// Only for paths with this prefix, relative to the disk; empty for all.
    pub under: String,
    /// Only for files of this kind, if given.
    pub kind: Option<FileKind>,
    /// When it happens.
    pub when: When,
}

impl DiskFault {
    /// `effect` for each `op` with probability `rate`.
    pub fn rate(op: DiskOp, effect: DiskEffect, rate: Ratio) -> DiskFault {
        DiskFault {
            op,
            effect,
            under: String::new(),
            kind: None,
            when: When::Rate(rate),
        }
    }

    /// `effect` for the next `op` only.
    pub fn once(op: DiskOp, effect: DiskEffect) -> DiskFault {
        DiskFault {
            op,
            effect,
            under: String::new(),
            kind: None,
            when: When::Next(1),
        }
    }

    /// The same for paths that start with `prefix`.
    pub fn under(self, prefix: &str) -> DiskFault {
        DiskFault {
            under: prefix.to_owned(),
            ..self
        }
    }

    /// The same for files of one kind.
    pub fn of(self, kind: FileKind) -> DiskFault {
        DiskFault {
            kind: Some(kind),
            ..self
        }
    }

    /// Whether it affects `op` on `path`.
    fn matches(&self, op: DiskOp, path: &str) -> bool {
        let is_kind = self.kind.is_none() || self.kind == FileKind::of(path);
        self.op == op && path.starts_with(&self.under) && is_kind
    }
}

/// The effects of all faults on one operation.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct FaultEffects {
    pub(crate) eio: bool,
    /// A sync that fails writes nothing at all.
    pub(crate) drops_all: bool,
    pub(crate) enospc: bool,
    pub(crate) short: bool,
    pub(crate) misdirect: bool,
    pub(crate) lie: bool,
    pub(crate) slow_ns: u64,
}

impl FaultEffects {
    /// All effects as a number, for the trace.
    pub(crate) fn bits(&self) -> u64 {
        let flags = [self.eio, self.enospc, self.short, self.misdirect, self.lie];
        flags
            .iter()
            .fold(self.slow_ns, |bits, flag| bits << 1 | u64::from(*flag))
    }
}

/// The faults of one disk.
#[derive(Clone, Default, Debug)]
pub(crate) struct Faults(Vec<DiskFault>);

impl Faults {
    pub(crate) fn inject(&mut self, fault: DiskFault) {
        self.0.push(fault);
    }

    /// Removes a fault that equals `fault`, if there is one.
    pub(crate) fn withdraw(&mut self, fault: &DiskFault) {
        if let Some(index) = self.0.iter().position(|waiting| waiting == fault) {
            self.0.remove(index);
        }
    }

    /// Whether `fault` still waits for its operation.
    pub(crate) fn holds(&self, fault: &DiskFault) -> bool {
        self.0.contains(fault)
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// The effects on an operation on `path` now.
    pub(crate) fn effects(&mut self, op: DiskOp, path: &str, random: &mut Stream) -> FaultEffects {
        let mut effects = FaultEffects::default();
        for fault in &mut self.0 {
            if !fault.matches(op, path) {
                continue;
            }

            let strikes = match &mut fault.when {
                When::Rate(rate) => random.chance(*rate),
                When::Next(0) => false,
                When::Next(left) => {
                    *left -= 1;
                    true
                }
            };
            if !strikes {
                continue;
            }

            match fault.effect {
                DiskEffect::Eio => effects.eio = true,
                DiskEffect::Enospc => effects.enospc = true,
                DiskEffect::Short => effects.short = true,
                DiskEffect::Slow(by) => effects.slow_ns = effects.slow_ns.saturating_add(nanos(by)),
                DiskEffect::Misdirect => effects.misdirect = true,
                DiskEffect::Lie => effects.lie = true,
            }
        }

        self.0.retain(|fault| fault.when != When::Next(0));
        effects
    }
}

/// What a power loss does, if that is not random.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Loss {
    /// Everything unsynced is lost.
    All,
    /// Each unsynced write is lost, survives, or is torn at a sector boundary.
    Torn,
    /// Everything survives.
    Nothing,
}

/// The planned faults of a disk, each with the number of operations before it, and what the disk
/// has done.
#[derive(Default)]
pub(crate) struct Script {
    pub(crate) fail_in: Option<u64>,
    /// Counts only the operations that need space. The disk stays full.
    pub(crate) full_in: Option<u64>,
    pub(crate) evict_in: Option<u64>,
    /// How many operations failed because of this script.
    pub(crate) failures: u64,
    /// The number of files in each sync.
    pub(crate) sync_calls: Vec<usize>,
    pub(crate) synced_dirs: Vec<String>,
    pub(crate) bytes_read: u64,
}

/// The duration of operations: least and most, in nanoseconds.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DiskProfile {
    /// A read.
    pub read_ns: (u64, u64),
    /// A write to the page cache.
    pub write_ns: (u64, u64),
    /// A sync, of a group of files or of a directory.
    pub sync_ns: (u64, u64),
    /// Everything about names.
    pub name_ns: (u64, u64),
    /// How fast a sync writes its bytes; `None` for immediately.
    pub sync_bytes_per_second: Option<u64>,
}

impl Default for DiskProfile {
    fn default() -> DiskProfile {
        DiskProfile {
            read_ns: (2_000, 100_000),
            write_ns: (2_000, 100_000),
            sync_ns: (200_000, 5_000_000),
            name_ns: (5_000, 50_000),
            sync_bytes_per_second: None,
        }
    }
}

impl DiskProfile {
    pub(crate) fn range(&self, op: DiskOp) -> (u64, u64) {
        match op {
            DiskOp::Read => self.read_ns,
            DiskOp::Write | DiskOp::SetLen => self.write_ns,
            DiskOp::Sync | DiskOp::SyncDir => self.sync_ns,
            DiskOp::Mount | DiskOp::Open | DiskOp::Name | DiskOp::List => self.name_ns,
        }
    }
}

macro_rules! stats {
    ($($(#[$doc:meta])* $name:ident,)+) => {
        /// What happened to disks.
        #[derive(Clone, PartialEq, Eq, Debug, Default)]
        pub struct DiskStats {
            $($(#[$doc])* pub $name: u64,)+
        }

        impl DiskStats {
            /// Adds the counts of `other`.
            pub fn add(&mut self, other: &DiskStats) {
                $(self.$name += other.$name;)+
            }
        }
    };
}

stats! {
    /// Reads done.
    reads,
    /// Writes done.
    writes,
    /// Files synced.
    syncs,
    /// Directories synced.
    dir_syncs,
    /// Power losses.
    crashes,
    /// Power losses that found unsynced writes.
    crashes_with_unsynced_writes,
    /// Power losses that found unsynced names.
    crashes_with_unsynced_names,
    /// Unsynced writes that survived a power loss.
    kept_writes,
    /// Unsynced writes that were lost in a power loss.
    lost_writes,
    /// Unsynced writes that a power loss tore.
    torn_writes,
    /// Unsynced changes of names that survived a power loss.
    kept_names,
    /// Unsynced changes of names that were lost in a power loss.
    lost_names,
    /// Reads that returned less than was there and asked for.
    short_reads,
    /// Reads that failed with EIO.
    eio_reads,
    /// Writes and changes of length that failed with EIO.
    eio_writes,
    /// File syncs that failed.
    eio_syncs,
    /// Opens and operations on names, directories and mounts that failed with EIO.
    eio_names,
    /// Operations that failed with ENOSPC.
    enospc,
    /// Dirty writes that a failed sync dropped.
    dropped_dirty,
    /// Syncs that succeeded without doing anything.
    lies,
    /// Bits flipped.
    rotten_bits,
    /// Writes that went to another place on the disk.
    misdirected,
    /// Operations that waited for a stalled disk.
    stalled,
    /// Writes cut by the death of their process.
    cut_writes,
    /// Operations whose future was dropped while the process lived. Production code must not do
    /// that.
    abandoned,
    /// Disks replaced by empty ones.
    replaced,
    /// Mounts that found an empty directory where a disk belongs.
    unmounted,
    /// Faults of a single file.
    one_file,
    /// Syncs that hung when the power failed.
    hung,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entropy::Salt;

    #[test]
    fn a_fault_affects_matching_operations_as_often_as_requested() {
        let mut random = Stream::new(1, Salt::Faults, "");
        let mut faults = Faults::default();
        faults.inject(DiskFault::once(DiskOp::Write, DiskEffect::Eio).under("a/"));
        assert!(!faults.effects(DiskOp::Write, "b/x", &mut random).eio);
        assert!(!faults.effects(DiskOp::Read, "a/x", &mut random).eio);
        assert!(faults.effects(DiskOp::Write, "a/x", &mut random).eio);
        assert!(
            !faults.effects(DiskOp::Write, "a/x", &mut random).eio,
            "once"
        );
        faults.inject(DiskFault::rate(
            DiskOp::Sync,
            DiskEffect::Slow(Duration::from_nanos(7)),
            Ratio::ONE,
        ));
        assert_eq!(faults.effects(DiskOp::Sync, "a", &mut random).slow_ns, 7);
        faults.clear();
        assert_eq!(faults.effects(DiskOp::Sync, "a", &mut random).bits(), 0);
    }
}
