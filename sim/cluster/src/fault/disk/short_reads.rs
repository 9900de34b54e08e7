//! Reads return fewer bytes than asked for.

use milena_world::{DiskEffect, DiskFault, DiskOp, Ratio};

use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "short-reads",
    what: "reads return fewer bytes than asked for",
    counter: "disk: short reads",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let percent = schedule.pick(&[5, 20, 60]);
            let us = schedule.span(100_000, 10_000_000);
            let args = Args::new().with("percent", percent).with("us", us);
            schedule.add(at, "short-reads", args);
        }
    },
    kinds: &[Kind {
        name: "short-reads",
        numbers: &["percent", "us"],
        words: &[],
        data_loss: DataLoss::Nothing,
        needs_restart: false,
        affects_disk: true,
        act: |cluster, args| {
            Box::pin(async move {
                let rate = Ratio::percent(args.number("percent").clamp(0, 100) as u32);
                let short = DiskFault::rate(DiskOp::Read, DiskEffect::Short, rate);
                cluster.disk().inject(short.clone());
                cluster.world.sleep(args.span("us")).await;
                cluster.disk().withdraw(&short);
            })
        },
    }],
};
