//! A clean stop while a sync of records takes long. The power fails during the stop or soon after,
//! which tests what the stop has marked as synced.

use std::time::Duration;

use milena_world::{DiskEffect, DiskFault, DiskOp};

use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::typed::{Arguments, arguments};
use crate::plan::{Args, DataLoss};

/// A sync of records is usually under way within this time.
const UNDER_WAY: Duration = Duration::from_millis(100);

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "stop-power",
    what: "a node stops cleanly while a sync is slow, and the power fails during the stop or soon \
           after",
    counter: "did: stop-power",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let after = schedule.span(1_000, 2_000_000);
            let args = Args::new()
                .with("after_us", after)
                .with("down_us", schedule.span(1_000, 1_000_000))
                .with("slow_us", schedule.span(200_000, 5_000_000));
            schedule.add(at, "stop-power", args);
        }
    },
    kinds: &[Kind {
        data_loss: DataLoss::Unsynced,
        affects_disk: true,
        impact: |args| Impact::Slow(StopPower::of(args).slow_us),
        ..kind!("stop-power", StopPower, stop_and_cut_power)
    }],
};

arguments! {
    struct StopPower {
        after_us: Duration,
        down_us: Duration,
        slow_us: Duration,
    }
}

async fn stop_and_cut_power(cluster: Cluster, args: StopPower) {
    let after = args.after_us;
    let down = args.down_us;
    let slow = DiskFault::once(DiskOp::Sync, DiskEffect::Slow(args.slow_us));
    cluster.disk().inject(slow.under(cluster.topic_prefix()));
    cluster.world.sleep(UNDER_WAY).await;
    let stops = cluster.stop(after + down);
    cluster.world.sleep(after).await;

    if !cluster.is_healed() {
        cluster.power_loss(down);
        if stops {
            cluster.did("stop-power");
        }
    }
}
