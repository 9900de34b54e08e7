//! Some syncs succeed without doing anything, and the power fails later. Milena does not promise to
//! survive that, but the remaining data must be correct.

use milena_world::{DiskEffect, DiskFault, DiskOp, Ratio};

use crate::fault::{Chance, Family, Kind};
use crate::observation::{Observation, Rot};
use crate::plan::{Args, DataLoss};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "lying-sync",
    what: "some syncs succeed without doing anything, and the power fails later",
    counter: "disk: syncs that lied",
    chance: Chance::Beyond(1),
    draw: |schedule| {
        let at = schedule.moment();
        let us = schedule.span(10_000, 5_000_000);
        let percent = schedule.pick(&[10, 50, 100]);
        let args = Args::new().with("us", us).with("percent", percent);
        schedule.add(at, "lying-sync", args);

        let later = at + schedule.span(1_000, 5_000_000);
        let down = schedule.span(1_000, 500_000);
        schedule.add(later, "power", Args::new().with("down_us", down));
    },
    kinds: &[Kind {
        name: "lying-sync",
        numbers: &["us", "percent"],
        words: &[],
        data_loss: DataLoss::Corruption,
        needs_restart: false,
        affects_disk: true,
        act: |cluster, args| {
            Box::pin(async move {
                cluster.observe(&Observation::Rotted {
                    tp: None,
                    rot: Rot::Anywhere,
                });

                let rate = Ratio::percent(args.number("percent").clamp(0, 100) as u32);
                let lie = DiskFault::rate(DiskOp::Sync, DiskEffect::Lie, rate);
                cluster.disk().inject(lie.clone());
                cluster.world.sleep(args.span("us")).await;
                cluster.disk().withdraw(&lie);
            })
        },
    }],
};
