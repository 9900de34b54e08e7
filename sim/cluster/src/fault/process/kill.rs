//! SIGKILL. The page cache survives.

use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind, Outage, kind};
use crate::plan::DataLoss;

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "kill",
    what: "a node gets SIGKILL; the page cache survives",
    counter: "node: kills",
    chance: Chance::Usual,
    draw: |schedule| schedule.add_crashes("kill"),
    kinds: &[Kind {
        data_loss: DataLoss::Unclean,
        may_be_silent: false,
        ..kind!("kill", Outage, kill)
    }],
};

async fn kill(cluster: Cluster, args: Outage) {
    cluster.kill(args.down_us);
}
