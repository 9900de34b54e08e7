//! A node starts while one of its disks is not mounted, so that an empty directory is in its place.
//! At the next start the disk is back with all its data.

use std::time::Duration;

use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::typed::arguments;
use crate::plan::{Args, DataLoss};

/// The kind.
pub const NAME: &str = "unmounted-disk";

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "a disk is not mounted when its node starts, and is mounted at the next start",
    counter: "disk: not mounted",
    chance: Chance::Usual,
    draw: |schedule| {
        let args = Args::new()
            .with("away_us", schedule.span(100_000, 3_000_000))
            .with("down_us", schedule.span(1_000, 500_000));
        let at = schedule.moment();
        schedule.add(at, NAME, args);
    },
    kinds: &[Kind {
        data_loss: DataLoss::Unclean,
        // if the repair comes before the mount, the disk is only found at the next start
        needs_restart: true,
        affects_disk: true,
        impact: |_| Impact::Disk,
        ..kind!(NAME, Unmounted, unmount)
    }],
};

arguments! {
    struct Unmounted {
        away_us: Duration,
        down_us: Duration,
    }
}

async fn unmount(cluster: Cluster, args: Unmounted) {
    // a disk that is missing at the first start was never part of the node
    if !cluster.has_run() {
        return;
    }

    cluster.kill(args.down_us);
    cluster.disk().unmount();
    cluster.world.sleep(args.down_us + args.away_us).await;

    if !cluster.is_healed() {
        cluster.kill(args.down_us);
        cluster.disk().mount();
    }
}
