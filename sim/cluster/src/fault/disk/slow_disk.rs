//! The disk is slow, or does nothing for a while.

use std::time::Duration;

use milena_world::{DiskEffect, DiskFault, DiskOp, DiskProfile, Ratio};

use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, Span, kind};
use crate::plan::Args;
use crate::plan::typed::{Arguments, arguments};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "slow-disk",
    what: "some or all syncs and writes are slow, or no operation ends for a while",
    counter: "disk: waits of a stalled disk",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let us = schedule.span(10_000, 5_000_000);

            let which = schedule.random.below(4);
            if which == 0 {
                schedule.add(at, "stall", Args::new().with("us", us));
            } else if which == 1 {
                let percent = schedule.pick(&[10, 30, 60]);
                let by = schedule.span(10_000, 3_000_000);
                let args = Args::new()
                    .with("us", us * 4)
                    .with("percent", percent)
                    .with("by_us", by);
                schedule.add(at, "hiccups", args);
            } else {
                let args = Args::new()
                    .with("us", us)
                    .with("sync_us", schedule.span(1_000, 1_000_000))
                    .with("write_us", schedule.span(10, 50_000));
                schedule.add(at, "slow-disk", args);
            }
        }
    },
    kinds: &[
        Kind {
            affects_disk: true,
            impact: |_| Impact::Slow(Duration::ZERO),
            ..kind!("slow-disk", SlowDisk, slow_down)
        },
        // a few syncs of records take long, and all others are fast
        Kind {
            affects_disk: true,
            impact: |args| Impact::Slow(Hiccups::of(args).by_us),
            ..kind!("hiccups", Hiccups, hiccup)
        },
        Kind {
            affects_disk: true,
            impact: |_| Impact::Slow(Duration::ZERO),
            ..kind!("stall", Span, stall)
        },
    ],
};

arguments! {
    struct SlowDisk {
        us: Duration,
        sync_us: Duration,
        write_us: Duration,
    }
}

async fn slow_down(cluster: Cluster, args: SlowDisk) {
    let profile = DiskProfile {
        sync_ns: (0, args.sync_us.as_nanos() as u64),
        write_ns: (0, args.write_us.as_nanos() as u64),
        ..DiskProfile::default()
    };
    cluster.disk().set_profile(profile);
    cluster.world.sleep(args.us).await;
    cluster.disk().set_profile(DiskProfile::default());
}

arguments! {
    struct Hiccups {
        us: Duration,
        percent: u32,
        by_us: Duration,
    }
}

async fn hiccup(cluster: Cluster, args: Hiccups) {
    let rate = Ratio::percent(args.percent);
    let slow = DiskFault::rate(DiskOp::Sync, DiskEffect::Slow(args.by_us), rate);
    let slow = slow.under(cluster.topic_prefix());
    cluster.disk().inject(slow.clone());
    cluster.world.sleep(args.us).await;
    cluster.disk().withdraw(&slow);
}

async fn stall(cluster: Cluster, args: Span) {
    cluster.disk().stall();
    cluster.world.sleep(args.us).await;
    cluster.disk().unstall();
}
