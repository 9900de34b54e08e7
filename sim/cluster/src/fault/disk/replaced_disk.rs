//! A machine is off, and has an empty disk when it is on again. A single node loses everything, but
//! must not show anything false.

use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};

/// The kind.
pub const NAME: &str = "replaced-disk";

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "a machine is off, and has an empty disk when it is on again",
    counter: "disk: replaced",
    chance: Chance::Beyond(1),
    draw: |schedule| {
        // leave enough time before and after the fault
        let at = schedule.duration_us / 4 + schedule.random.below(schedule.duration_us / 2 + 1);
        let down = schedule.span(1_000, 2_000_000);
        schedule.add(at, NAME, Args::new().with("down_us", down));
    },
    kinds: &[Kind {
        name: NAME,
        numbers: &["down_us"],
        words: &[],
        data_loss: DataLoss::Disk,
        needs_restart: false,
        affects_disk: true,
        act: |cluster, args| {
            Box::pin(async move {
                cluster.power_loss(args.span("down_us"));
                cluster.replace_disk();
            })
        },
    }],
};
