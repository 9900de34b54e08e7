//! One connection of a client is delayed, and its others are not: its data arrives after what was
//! sent later on other connections. A request that the client has given up and retried arrives a
//! second time.

use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};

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
        name: "hold",
        numbers: &["client", "us", "which"],
        words: &[("way", &["in", "out"])],
        data_loss: DataLoss::Nothing,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| {
            Box::pin(async move {
                let client = cluster.client(args.number("client"));
                let until = cluster.world.now() + args.span("us");
                let way: String = args.get("way").expect("a fault has all its arguments");
                let which = args.number("which").unsigned_abs();

                let (from, to) = if way == "in" {
                    (&client, &cluster.node)
                } else {
                    (&cluster.node, &client)
                };
                cluster.world.hold_connection(from, to, which, until);
            })
        },
    }],
};
