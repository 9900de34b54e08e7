//! Links between a client and the node are blocked for a while.

use std::time::Duration;

use super::Way;
use crate::cluster::Cluster;
use crate::fault::impact::{Impact, RETRANSMISSION};
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::Args;
use crate::plan::typed::{Arguments, arguments};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "cut",
    what: "the link between a client and the node is blocked in one direction or both",
    counter: "net: held segments",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let client = schedule.client();
            let us = schedule.span(1_000, 10_000_000);
            let way = schedule.pick(Way::ALL);
            let args = Args::new()
                .with("client", client)
                .with("us", us)
                .with("way", way);
            schedule.add(at, "cut", args);
        }
    },
    kinds: &[Kind {
        may_be_silent: false,
        impact: |args| Impact::Client(Cut::of(args).client, Some(RETRANSMISSION)),
        ..kind!("cut", Cut, cut)
    }],
};

arguments! {
    pub(super) struct Cut {
        client: i64,
        us: Duration,
        way: Way,
    }
}

/// Blocks the links of a client, and unblocks them later.
pub(super) async fn cut(cluster: Cluster, args: Cut) {
    let Cluster { world, node, .. } = &cluster;
    let client = cluster.client(args.client);

    args.way.set_blocked(world, node, &client, true);
    world.sleep(args.us).await;
    args.way.set_blocked(world, node, &client, false);
    cluster.keep_broken_clients();
}
