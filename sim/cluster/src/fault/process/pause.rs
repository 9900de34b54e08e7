//! SIGSTOP, or a pause of the virtual machine.

use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "pause",
    what: "a node is paused, as by SIGSTOP or a pause of its virtual machine",
    counter: "node: pauses",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let us = schedule.span(1_000, 8_000_000);
            schedule.add(at, "pause", Args::new().with("us", us));
        }
    },
    kinds: &[Kind {
        name: "pause",
        numbers: &["us"],
        words: &[],
        data_loss: DataLoss::Nothing,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| {
            Box::pin(async move {
                cluster.node.pause();
                cluster.world.sleep(args.span("us")).await;
                cluster.node.resume();
            })
        },
    }],
};
