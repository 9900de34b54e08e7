//! SIGKILL. The page cache survives.

use crate::fault::{Chance, Family, Kind};
use crate::plan::DataLoss;

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "kill",
    what: "a node gets SIGKILL; the page cache survives",
    counter: "node: kills",
    chance: Chance::Usual,
    draw: |schedule| schedule.add_crashes("kill"),
    kinds: &[Kind {
        name: "kill",
        numbers: &["down_us"],
        words: &[],
        data_loss: DataLoss::Unclean,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| Box::pin(async move { cluster.kill(args.span("down_us")) }),
    }],
};
