//! A clean stop, as by SIGTERM.

use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind, Outage, Target, kind};
use crate::plan::Args;

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "stop",
    what: "a node stops cleanly, as by SIGTERM",
    counter: "did: stop",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let down = schedule.span(1_000, 2_000_000);
            schedule.add(at, "stop", Args::new().with("down_us", down));
        }
    },
    kinds: &[Kind {
        may_be_silent: false,
        target: Target::RunningNode,
        ..kind!("stop", Outage, stop)
    }],
};

async fn stop(cluster: Cluster, args: Outage) {
    if cluster.stop(args.down_us) {
        cluster.did("stop");
    }
}
