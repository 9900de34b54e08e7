//! A clean stop, as by SIGTERM.

use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "stop",
    what: "a node stops cleanly, as by SIGTERM",
    counter: "did: stop",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let down = schedule.span(1_000, 2_000_000);
            schedule.add(at, "stop", Args::new().with("down_us", down));
        }
    },
    kinds: &[Kind {
        name: "stop",
        numbers: &["down_us"],
        words: &[],
        data_loss: DataLoss::Nothing,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| {
            Box::pin(async move {
                if cluster.stop(args.span("down_us")) {
                    cluster.did("stop");
                }
            })
        },
    }],
};
