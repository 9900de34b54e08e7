//! All connections of a client are reset on the way.

use crate::cluster::Cluster;
use crate::fault::impact::{Impact, RETRANSMISSION};
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::Args;
use crate::plan::typed::{Arguments, arguments};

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
        may_be_silent: false,
        impact: |args| Impact::Client(Reset::of(args).client, Some(RETRANSMISSION)),
        ..kind!("reset", Reset, reset)
    }],
};

arguments! {
    struct Reset {
        client: i64,
    }
}

async fn reset(cluster: Cluster, args: Reset) {
    let client = cluster.client(args.client);
    cluster.world.reset_connections(&client, &cluster.node);
}
