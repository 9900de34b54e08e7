//! The disk fills up, and has space again later.

use std::time::Duration;

use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::typed::arguments;
use crate::plan::{Args, DataLoss};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "full-disk",
    what: "the disk fills up, and has space again later",
    counter: "disk: no space",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let args = Args::new()
                .with("free_bytes", schedule.span(1, 50_000))
                .with("us", schedule.span(10_000, 5_000_000));
            schedule.add(at, "full-disk", args);
        }
    },
    kinds: &[Kind {
        data_loss: DataLoss::Unsynced,
        affects_disk: true,
        impact: |_| Impact::Slow(Duration::ZERO),
        ..kind!("full-disk", FullDisk, fill)
    }],
};

arguments! {
    struct FullDisk {
        free_bytes: u64,
        us: Duration,
    }
}

async fn fill(cluster: Cluster, args: FullDisk) {
    let disk = cluster.disk();
    disk.set_capacity(Some(disk.used() + args.free_bytes));
    cluster.world.sleep(args.us).await;
    disk.set_capacity(cluster.disk_capacity());
}
