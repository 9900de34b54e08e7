//! SIGSTOP, or a pause of the virtual machine.

use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind, Span, Target, kind};
use crate::plan::Args;

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "pause",
    what: "a node is paused, as by SIGSTOP or a pause of its virtual machine",
    counter: "node: pauses",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let us = schedule.span(1_000, 8_000_000);
            schedule.add(at, "pause", Args::new().with("us", us));
        }
    },
    kinds: &[Kind {
        target: Target::RunningNode,
        ..kind!("pause", Span, pause)
    }],
};

async fn pause(cluster: Cluster, args: Span) {
    cluster.node.pause();
    cluster.world.sleep(args.us).await;
    cluster.node.resume();
}
