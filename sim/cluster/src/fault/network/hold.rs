//! One connection of a client is delayed, and its others are not: its data arrives after what was
//! sent later on other connections. A request that the client has given up and retried arrives a
//! second time.

use std::time::Duration;

use super::Way;
use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::Args;
use crate::plan::typed::{Arguments, arguments};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "hold",
    what: "one connection of a client is delayed, so that old requests arrive after their retries",
    counter: "net: connections held",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() * 2 {
            let at = schedule.moment();
            let client = schedule.client();
            let us = schedule.span(100_000, 12_000_000);
            let which = schedule.random.below(1_000);
            let way = schedule.pick(&["in", "in", "out"]);
            let args = Args::new().with("client", client).with("us", us);
            schedule.add(at, "hold", args.with("which", which).with("way", way));
        }
    },
    kinds: &[Kind {
        words: &[("way", &["in", "out"])],
        may_be_silent: false,
        impact: |args| {
            let hold = Hold::of(args);
            Impact::Client(hold.client, Some(hold.us))
        },
        ..kind!("hold", Hold, hold)
    }],
};

arguments! {
    struct Hold {
        client: i64,
        us: Duration,
        which: u64,
        way: Way,
    }
}

async fn hold(cluster: Cluster, args: Hold) {
    let client = cluster.client(args.client);
    let until = cluster.world.now() + args.us;

    let (from, to) = if args.way == Way::In {
        (&client, &cluster.node)
    } else {
        (&cluster.node, &client)
    };
    cluster.world.hold_connection(from, to, args.which, until);
}
