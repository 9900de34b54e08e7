//! A slow network with losses and little bandwidth.

use milena_world::Ratio;

use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "slow-network",
    what: "the link between a client and the node has high latency, losses and little bandwidth",
    counter: "net: lost segments",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let client = schedule.client();
            let args = Args::new()
                .with("client", client)
                .with("us", schedule.span(100_000, 15_000_000))
                .with("latency_us", schedule.span(500, 300_000))
                .with("loss_percent", schedule.pick(&[0, 0, 1, 5, 20]))
                .with("bytes_per_second", schedule.pick(&[0, 0, 20_000, 200_000]));
            schedule.add(at, "slow-network", args);
        }
    },
    kinds: &[Kind {
        name: "slow-network",
        numbers: &[
            "client",
            "us",
            "latency_us",
            "loss_percent",
            "bytes_per_second",
        ],
        words: &[],
        data_loss: DataLoss::Nothing,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| {
            Box::pin(async move {
                let client = cluster.client(args.number("client"));
                let latency_ns = args.number("latency_us").max(1) as u64 * 1000;
                let bandwidth = u64::try_from(args.number("bytes_per_second"))
                    .ok()
                    .filter(|rate| *rate > 0);
                let loss = Ratio::percent(args.number("loss_percent").clamp(0, 100) as u32);

                for (from, to) in [(&client, &cluster.node), (&cluster.node, &client)] {
                    cluster.world.link(from, to, |link| {
                        link.latency_ns = (latency_ns / 4, latency_ns);
                        link.loss = loss;
                        link.bandwidth = bandwidth;
                    });
                }

                cluster.world.sleep(args.span("us")).await;
                for (from, to) in [(&client, &cluster.node), (&cluster.node, &client)] {
                    cluster.world.link(from, to, |link| {
                        let mut healed = milena_world::Link::default();
                        healed.blocked = link.blocked;
                        *link = healed;
                    });
                }

                cluster.keep_broken_clients();
            })
        },
    }],
};
