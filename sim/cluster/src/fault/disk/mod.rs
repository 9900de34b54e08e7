//! Faults of disks. This file has what their families share: operations by name, and adding faults
//! to the node's disk.

pub(super) mod disk_error;
pub(super) mod failed_sync;
pub(super) mod file_kind;
pub mod folders;
pub(super) mod full_disk;
pub(super) mod journal;
pub mod lost_journal;
pub(super) mod lying_sync;
pub(super) mod misdirect;
pub mod old_disk;
pub(super) mod one_file;
pub mod replaced_disk;
pub(super) mod rot;
pub mod rot_vouched;
pub(super) mod short_reads;
pub(crate) mod side_file;
pub(super) mod slow_disk;
pub(super) mod tamper;
pub(super) mod unmounted_disk;

use std::time::Duration;

use milena_world::{DiskEffect, DiskFault, DiskOp, Ratio, When};

use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Kind, kind};
use crate::plan::DataLoss;
use crate::plan::typed::{arguments, words};

/// How often [`until_struck`] checks the disk.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// So many operations that no run has them all. A fault that lasts shows retries without an end,
/// and work that waits behind them.
const UNTIL_REPAIR: u64 = 1_000_000;

words! {
    /// An operation of a disk, as plans and scenarios name it.
    Op {
        /// Mounts the disk.
        Mount = "mount",
        /// Opens a file.
        Open = "open",
        /// Reads or sends a file.
        Read = "read",
        /// Writes to a file.
        Write = "write",
        /// Sets the length of a file.
        SetLen = "set-len",
        /// Syncs a file.
        Sync = "sync",
        /// Changes a name in a directory.
        Name = "name",
        /// Lists a directory.
        List = "list",
        /// Syncs a directory.
        SyncDir = "sync-dir",
    }
}

impl From<Op> for DiskOp {
    fn from(op: Op) -> DiskOp {
        match op {
            Op::Mount => DiskOp::Mount,
            Op::Open => DiskOp::Open,
            Op::Read => DiskOp::Read,
            Op::Write => DiskOp::Write,
            Op::SetLen => DiskOp::SetLen,
            Op::Sync => DiskOp::Sync,
            Op::Name => DiskOp::Name,
            Op::List => DiskOp::List,
            Op::SyncDir => DiskOp::SyncDir,
        }
    }
}

pub(super) const DISK_ERROR: Kind = Kind {
    data_loss: DataLoss::Unsynced,
    needs_restart: true,
    affects_disk: true,
    impact: |_| Impact::Disk,
    ..kind!("disk-error", Failure, fail)
};

/// Every operation fails until the repair.
pub(super) const DEAD_DISK: Kind = Kind {
    data_loss: DataLoss::Unsynced,
    needs_restart: true,
    affects_disk: true,
    impact: |_| Impact::Disk,
    ..Kind::new("dead-disk", |cluster, _| Box::pin(fail_everything(cluster)))
};

pub(super) const EVICT: Kind = Kind {
    affects_disk: true,
    may_be_silent: false,
    ..Kind::new("evict", |cluster, _| {
        Box::pin(async move { cluster.disk().evict_cache() })
    })
};

arguments! {
    struct Failure {
        times: u64,
        op: Op,
    }
}

async fn fail(cluster: Cluster, args: Failure) {
    cluster
        .disk()
        .inject(repeated(args.op, DiskEffect::Eio, args.times));
}

/// A fault of the next `times` operations `op`, and at least of one.
fn repeated(op: Op, effect: DiskEffect, times: u64) -> DiskFault {
    DiskFault {
        when: When::Next(times.clamp(1, u32::MAX.into()) as u32),
        ..DiskFault::once(op.into(), effect)
    }
}

/// Adds `fault` and waits until an operation meets it. Returns false, and withdraws it, if none does
/// within `timeout`.
pub(super) async fn until_struck(cluster: &Cluster, fault: DiskFault, timeout: Duration) -> bool {
    let disk = cluster.disk();
    disk.inject(fault.clone());

    let until = cluster.world.now() + timeout;
    while disk.holds(&fault) && cluster.world.now() < until {
        cluster.world.sleep(POLL_INTERVAL).await;
    }

    let has_struck = !disk.holds(&fault);
    disk.withdraw(&fault);
    has_struck
}

async fn fail_everything(cluster: Cluster) {
    for &op in Op::ALL {
        let fault = DiskFault::rate(op.into(), DiskEffect::Eio, Ratio::ONE);
        cluster.disk().inject(fault);
    }
}
