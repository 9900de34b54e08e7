//! The disk is slow, or does nothing for a while.

use std::time::Duration;

use milena_world::{DiskEffect, DiskFault, DiskOp, DiskProfile, Ratio};

use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};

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
            name: "slow-disk",
            numbers: &["us", "sync_us", "write_us"],
            words: &[],
            data_loss: DataLoss::Nothing,
            needs_restart: false,
            affects_disk: true,
            act: |cluster, args| {
                Box::pin(async move {
                    let range = |key| (0, Duration::as_nanos(&args.span(key)) as u64);
                    let profile = DiskProfile {
                        sync_ns: range("sync_us"),
                        write_ns: range("write_us"),
                        ..DiskProfile::default()
                    };
                    cluster.disk().set_profile(profile);
                    cluster.world.sleep(args.span("us")).await;
                    cluster.disk().set_profile(DiskProfile::default());
                })
            },
        },
        // a few syncs of records take long, and all others are fast
        Kind {
            name: "hiccups",
            numbers: &["us", "percent", "by_us"],
            words: &[],
            data_loss: DataLoss::Nothing,
            needs_restart: false,
            affects_disk: true,
            act: |cluster, args| {
                Box::pin(async move {
                    let rate = Ratio::percent(args.number("percent").clamp(0, 100) as u32);
                    let slow =
                        DiskFault::rate(DiskOp::Sync, DiskEffect::Slow(args.span("by_us")), rate);
                    let slow = slow.under(cluster.topic_prefix());
                    cluster.disk().inject(slow.clone());
                    cluster.world.sleep(args.span("us")).await;
                    cluster.disk().withdraw(&slow);
                })
            },
        },
        Kind {
            name: "stall",
            numbers: &["us"],
            words: &[],
            data_loss: DataLoss::Nothing,
            needs_restart: false,
            affects_disk: true,
            act: |cluster, args| {
                Box::pin(async move {
                    cluster.disk().stall();
                    cluster.world.sleep(args.span("us")).await;
                    cluster.disk().unstall();
                })
            },
        },
    ],
};
