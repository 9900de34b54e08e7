//! All connections of a client are reset on the way.

use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "reset",
    what: "all connections of a client are reset",
    counter: "net: resets",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() * 3 {
            let at = schedule.moment();
            let client = schedule.client();
            schedule.add(at, "reset", Args::new().with("client", client));
        }
    },
    kinds: &[Kind {
        name: "reset",
        numbers: &["client"],
        words: &[],
        data_loss: DataLoss::Nothing,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| {
            Box::pin(async move {
                let client = cluster.client(args.number("client"));
                cluster.world.reset_connections(&client, &cluster.node);
            })
        },
    }],
};
