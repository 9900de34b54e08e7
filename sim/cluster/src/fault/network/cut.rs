//! Links between a client and the node are blocked for a while.

use milena_runtime::BoxFuture;

use super::set_blocked;
use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};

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
            let way = schedule.pick(&["both", "in", "out"]);
            let args = Args::new()
                .with("client", client)
                .with("us", us)
                .with("way", way);
            schedule.add(at, "cut", args);
        }
    },
    kinds: &[Kind {
        name: "cut",
        numbers: &["client", "us"],
        words: &[("way", &["both", "in", "out"])],
        data_loss: DataLoss::Nothing,
        needs_restart: false,
        affects_disk: false,
        act,
    }],
};

/// Blocks the links of a client, and unblocks them later.
pub(super) fn act(cluster: Cluster, args: Args) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let way: String = args.get("way").expect("a cut has a direction");
        let client = cluster.client(args.number("client"));

        set_blocked(&cluster, &client, &way, true);
        cluster.world.sleep(args.span("us")).await;
        set_blocked(&cluster, &client, &way, false);
        cluster.keep_broken_clients();
    })
}
