//! Power loss: unsynced data is lost, survives, or is torn.

use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind, Outage, kind};
use crate::plan::DataLoss;

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "power",
    what: "a machine loses power; unsynced data and file names may be lost or torn",
    counter: "disk: power losses with unsynced writes",
    chance: Chance::Usual,
    draw: |schedule| schedule.add_crashes("power"),
    kinds: &[Kind {
        data_loss: DataLoss::Unsynced,
        may_be_silent: false,
        ..kind!("power", Outage, cut_power)
    }],
};

async fn cut_power(cluster: Cluster, args: Outage) {
    cluster.power_loss(args.down_us);
}
