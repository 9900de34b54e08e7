//! The limit of open files is lowered, often below what the process has open. It also holds for a
//! process that starts meanwhile.

use std::time::Duration;

use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::Args;
use crate::plan::typed::arguments;

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "few-descriptors",
    what: "a node may have only a few files and sockets open",
    counter: "node: descriptors denied",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let args = Args::new()
                .with("us", schedule.span(100_000, 8_000_000))
                .with("limit", schedule.pick(&[8, 8, 16, 32, 64]));
            schedule.add(at, "few-descriptors", args);
        }
    },
    kinds: &[Kind {
        impact: |_| Impact::Slow(Duration::ZERO),
        ..kind!("few-descriptors", FewDescriptors, restrict)
    }],
};

arguments! {
    struct FewDescriptors {
        us: Duration,
        limit: usize,
    }
}

async fn restrict(cluster: Cluster, args: FewDescriptors) {
    cluster.node.limit_descriptors(Some(args.limit));
    cluster.world.sleep(args.us).await;
    cluster.node.limit_descriptors(None);
}
