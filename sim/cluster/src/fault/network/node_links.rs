//! Network faults between nodes: nothing passes, in one direction or both, everything is slow, or
//! connections are reset. A node that the others do not hear goes on and may believe that it still
//! leads. An instance of a service has the same faults on its links to nodes and other instances.

use std::time::Duration;

use milena_world::{Node, Ratio};

use super::Way;
use crate::cluster::Cluster;
use crate::fault::impact::{Impact, RETRANSMISSION, transit_time};
use crate::fault::{Chance, Family, FaultSchedule, Kind, kind};
use crate::plan::Args;
use crate::plan::typed::{Arguments, arguments};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "between",
    what: "links between nodes are blocked in one direction or both, slow, or reset",
    counter: "did: between nodes",
    chance: Chance::Between,
    draw: |schedule| {
        for _ in 0..schedule.times() * 2 {
            let at = schedule.moment();
            match schedule.random.below(5) {
                0..=2 => cut(schedule, at),
                3 => slow(schedule, at),
                _ => schedule.add(at, "node-reset", Args::new()),
            }
        }
    },
    kinds: &[
        Kind {
            impact: |_| Impact::Brief(RETRANSMISSION),
            ..kind!("node-cut", NodeCut, cut_links)
        },
        Kind {
            impact: |args| {
                let slow = NodeSlow::of(args);
                Impact::Slow(transit_time(slow.latency_us, slow.loss_percent))
            },
            ..kind!("node-slow", NodeSlow, slow_down_links)
        },
        Kind::new("node-reset", |cluster, _| Box::pin(reset_links(cluster))),
    ],
};

fn cut(schedule: &mut FaultSchedule<'_>, at: u64) {
    let us = schedule.span(1_000, 20_000_000);
    let other = schedule.node();
    let way = schedule.pick(Way::ALL);
    let args = Args::new()
        .with("us", us)
        .with("other", other)
        .with("way", way);
    schedule.add(at, "node-cut", args);
}

fn slow(schedule: &mut FaultSchedule<'_>, at: u64) {
    let args = Args::new()
        .with("us", schedule.span(100_000, 15_000_000))
        .with("other", schedule.node())
        .with("latency_us", schedule.span(1_000, 1_500_000))
        .with("loss_percent", schedule.pick(&[0, 0, 1, 5, 20]));
    schedule.add(at, "node-slow", args);
}

/// Sets latency and loss of all links between the node and `others`.
fn set(cluster: &Cluster, others: &[Node], latency_ns: (u64, u64), loss: Ratio) {
    for other in others {
        for (from, to) in [(other, &cluster.node), (&cluster.node, other)] {
            cluster.world.link(from, to, |link| {
                link.latency_ns = latency_ns;
                link.loss = loss;
            });
        }
    }
}

/// The node that `other` names. If it is -1 or the fault's own node: all other nodes and instances.
fn others(cluster: &Cluster, other: i64) -> Vec<Node> {
    let own = cluster.node.index();
    if let Ok(named) = usize::try_from(other)
        && let Some(other) = cluster.nodes().nth(named)
        && other.node.index() != own
    {
        return vec![other.node];
    }

    let nodes = cluster.supervised().map(|member| member.node);
    nodes.filter(|node| node.index() != own).collect()
}

arguments! {
    struct NodeCut {
        us: Duration,
        other: i64,
        way: Way,
    }
}

async fn cut_links(cluster: Cluster, args: NodeCut) {
    let others = others(&cluster, args.other);
    let block = |blocked: bool| {
        for other in &others {
            args.way
                .set_blocked(&cluster.world, &cluster.node, other, blocked);
        }
    };

    block(true);
    cluster.did("between nodes");
    cluster.world.sleep(args.us).await;
    block(false);
}

arguments! {
    struct NodeSlow {
        us: Duration,
        other: i64,
        latency_us: Duration,
        loss_percent: u32,
    }
}

async fn slow_down_links(cluster: Cluster, args: NodeSlow) {
    let latency_ns = (args.latency_us.as_nanos() as u64).max(1_000);
    let loss = Ratio::percent(args.loss_percent);
    let others = others(&cluster, args.other);
    set(&cluster, &others, (latency_ns / 4, latency_ns), loss);
    cluster.did("between nodes");
    cluster.world.sleep(args.us).await;
    let usual = milena_world::Link::default();
    set(&cluster, &others, usual.latency_ns, usual.loss);
}

async fn reset_links(cluster: Cluster) {
    for other in cluster.supervised() {
        if other.node.index() != cluster.node.index() {
            cluster.world.reset_connections(&cluster.node, &other.node);
        }
    }
    cluster.did("between nodes");
}
