//! Faults of disks. This file has what their families share: operations by name, and adding faults
//! to the node's disk.

pub(super) mod disk_error;
pub(super) mod failed_sync;
pub(super) mod file_kind;
pub(super) mod full_disk;
pub(super) mod journal;
pub mod lost_journal;
pub(super) mod lying_sync;
pub(super) mod misdirect;
pub(super) mod one_file;
pub mod replaced_disk;
pub(super) mod rot;
pub mod rot_vouched;
pub(super) mod short_reads;
pub(crate) mod side_file;
pub(super) mod slow_disk;
pub(super) mod unmounted_disk;

use std::time::Duration;

use milena_world::{DiskEffect, DiskFault, DiskOp, Ratio, When};

use super::Kind;
use crate::cluster::Cluster;
use crate::plan::{Args, DataLoss};

/// How often [`until_struck`] checks the disk.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The operations by their names in plans.
const OPS: &[(&str, DiskOp)] = &[
    ("mount", DiskOp::Mount),
    ("open", DiskOp::Open),
    ("read", DiskOp::Read),
    ("write", DiskOp::Write),
    ("set-len", DiskOp::SetLen),
    ("sync", DiskOp::Sync),
    ("name", DiskOp::Name),
    ("list", DiskOp::List),
    ("sync-dir", DiskOp::SyncDir),
];
pub(super) const OP_NAMES: &[&str] = &[
    "mount", "open", "read", "write", "set-len", "sync", "name", "list", "sync-dir",
];

pub(super) const DISK_ERROR: Kind = Kind {
    name: "disk-error",
    numbers: &["times"],
    words: &[("op", OP_NAMES)],
    data_loss: DataLoss::Unsynced,
    needs_restart: true,
    affects_disk: true,
    act: |cluster, args| Box::pin(async move { inject(&cluster, &args, DiskEffect::Eio) }),
};

/// Every operation fails until the repair.
pub(super) const DEAD_DISK: Kind = Kind {
    name: "dead-disk",
    numbers: &[],
    words: &[],
    data_loss: DataLoss::Unsynced,
    needs_restart: true,
    affects_disk: true,
    act: |cluster, _| {
        Box::pin(async move {
            for (_, op) in OPS {
                let fault = DiskFault::rate(*op, DiskEffect::Eio, Ratio::ONE);
                cluster.disk().inject(fault);
            }
        })
    },
};

pub(super) const EVICT: Kind = Kind {
    name: "evict",
    numbers: &[],
    words: &[],
    data_loss: DataLoss::Nothing,
    needs_restart: false,
    affects_disk: true,
    act: |cluster, _| Box::pin(async move { cluster.disk().evict_cache() }),
};

/// The operation in `args`.
pub(super) fn op(args: &Args) -> DiskOp {
    let name: String = args.get("op").expect("a disk error has an operation");
    let known = OPS.iter().find(|(known, _)| *known == name);
    let (_, op) = known.expect("plans hold known operations only");
    *op
}

/// Adds a fault for the next operations in `args`.
pub(super) fn inject(cluster: &Cluster, args: &Args, effect: DiskEffect) {
    let op = op(args);
    let times = u32::try_from(args.number("times")).unwrap_or(1);
    let when = When::Next(times.max(1));
    cluster.disk().inject(DiskFault {
        when,
        ..DiskFault::once(op, effect)
    });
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
