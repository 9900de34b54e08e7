//! Power loss: unsynced data is lost, survives, or is torn.

use crate::fault::{Chance, Family, Kind};
use crate::plan::DataLoss;

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "power",
    what: "a machine loses power; unsynced data and file names may be lost or torn",
    counter: "disk: power losses with unsynced writes",
    chance: Chance::Usual,
    draw: |schedule| schedule.add_crashes("power"),
    kinds: &[Kind {
        name: "power",
        numbers: &["down_us"],
        words: &[],
        data_loss: DataLoss::Unsynced,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| Box::pin(async move { cluster.power_loss(args.span("down_us")) }),
    }],
};
