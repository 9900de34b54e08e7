//! A machine is off, and has an empty disk when it is on again. A single node loses everything, but
//! must not show anything false.

use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind, Outage, kind};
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
        data_loss: DataLoss::Disk,
        affects_disk: true,
        ..kind!(NAME, Outage, replace)
    }],
};

async fn replace(cluster: Cluster, args: Outage) {
    cluster.power_loss(args.down_us);
    cluster.replace_disk();
}
