//! Network faults between nodes: nothing passes, in one direction or both, everything is slow, or
//! connections are reset. A node that the others do not hear goes on and may believe that it still
//! leads. An instance of a service has the same faults on its links to nodes and other instances.

use milena_world::{Node, Ratio};

use super::set_blocked;
use crate::cluster::Cluster;
use crate::fault::{Chance, Family, FaultSchedule, Kind};
use crate::plan::{Args, DataLoss};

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
            name: "node-cut",
            numbers: &["us", "other"],
            words: &[("way", &["both", "in", "out"])],
            data_loss: DataLoss::Nothing,
            needs_restart: false,
            affects_disk: false,
            act: |cluster, args| {
                Box::pin(async move {
                    let way: String = args.get("way").expect("a cut has a way");
                    let others = others(&cluster, &args);
                    let block = |blocked: bool| {
                        for other in &others {
                            set_blocked(&cluster, other, &way, blocked);
                        }
                    };

                    block(true);
                    cluster.did("between nodes");
                    cluster.world.sleep(args.span("us")).await;
                    block(false);
                })
            },
        },
        Kind {
            name: "node-slow",
            numbers: &["us", "other", "latency_us", "loss_percent"],
            words: &[],
            data_loss: DataLoss::Nothing,
            needs_restart: false,
            affects_disk: false,
            act: |cluster, args| {
                Box::pin(async move {
                    let latency_ns = args.number("latency_us").max(1) as u64 * 1_000;
                    let loss = Ratio::percent(args.number("loss_percent").clamp(0, 100) as u32);
                    let others = others(&cluster, &args);
                    set(&cluster, &others, (latency_ns / 4, latency_ns), loss);
                    cluster.did("between nodes");
                    cluster.world.sleep(args.span("us")).await;
                    let usual = milena_world::Link::default();
                    set(&cluster, &others, usual.latency_ns, usual.loss);
                })
            },
        },
        Kind {
            name: "node-reset",
            numbers: &[],
            words: &[],
            data_loss: DataLoss::Nothing,
            needs_restart: false,
            affects_disk: false,
            act: |cluster, _| {
                Box::pin(async move {
                    for other in cluster.supervised() {
                        if other.node.index() != cluster.node.index() {
                            cluster.world.reset_connections(&cluster.node, &other.node);
                        }
                    }
                    cluster.did("between nodes");
                })
            },
        },
    ],
};

fn cut(schedule: &mut FaultSchedule<'_>, at: u64) {
    let us = schedule.span(1_000, 20_000_000);
    let other = schedule.node();
    let way = schedule.pick(&["both", "in", "out"]);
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
fn others(cluster: &Cluster, args: &Args) -> Vec<Node> {
    let own = cluster.node.index();
    if let Ok(named) = usize::try_from(args.number("other"))
        && let Some(other) = cluster.nodes().nth(named)
        && other.node.index() != own
    {
        return vec![other.node];
    }

    let nodes = cluster.supervised().map(|member| member.node);
    nodes.filter(|node| node.index() != own).collect()
}
