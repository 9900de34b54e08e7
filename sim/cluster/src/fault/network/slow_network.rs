//! A slow network with losses and little bandwidth.

use std::time::Duration;

use milena_world::Ratio;

use crate::cluster::Cluster;
use crate::fault::impact::{Impact, RETRANSMISSION, transit_time};
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::Args;
use crate::plan::typed::{Arguments, arguments};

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
        may_be_silent: false,
        impact: |args| {
            let slow = SlowNetwork::of(args);
            let transit = transit_time(slow.latency_us, slow.loss_percent);
            Impact::Client(slow.client, Some(transit + RETRANSMISSION))
        },
        ..kind!("slow-network", SlowNetwork, slow_down)
    }],
};

arguments! {
    struct SlowNetwork {
        client: i64,
        us: Duration,
        latency_us: Duration,
        loss_percent: u32,
        bytes_per_second: u64,
    }
}

async fn slow_down(cluster: Cluster, args: SlowNetwork) {
    let client = cluster.client(args.client);
    let latency_ns = (args.latency_us.as_nanos() as u64).max(1_000);
    let bandwidth = Some(args.bytes_per_second).filter(|rate| *rate > 0);
    let loss = Ratio::percent(args.loss_percent);

    for (from, to) in [(&client, &cluster.node), (&cluster.node, &client)] {
        cluster.world.link(from, to, |link| {
            link.latency_ns = (latency_ns / 4, latency_ns);
            link.loss = loss;
            link.bandwidth = bandwidth;
        });
    }

    cluster.world.sleep(args.us).await;
    for (from, to) in [(&client, &cluster.node), (&cluster.node, &client)] {
        cluster.world.link(from, to, |link| {
            let mut healed = milena_world::Link::default();
            healed.blocked = link.blocked;
            *link = healed;
        });
    }

    cluster.keep_broken_clients();
}
