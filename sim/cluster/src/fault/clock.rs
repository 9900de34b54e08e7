//! Clock faults of nodes and clients: the wall clock jumps, or both clocks run fast or slow.

use std::time::Duration;

use milena_world::Node;

use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::Args;
use crate::plan::typed::{Arguments, arguments};

/// The machine of client `client`; -1 is the node.
fn machine(cluster: &Cluster, client: i64) -> Node {
    match client {
        -1 => cluster.node.clone(),
        client => cluster.client(client),
    }
}

/// The most milliseconds that several jumps together may move a clock. Two machines then differ by
/// less than `message.timestamp.after.max.ms`, an hour.
const AHEAD_MAX_MS: i64 = 1_200_000;

/// By how much a clock moves that is `ahead` already and is to jump by `by`. A single jump is never
/// reduced, but several do not add up beyond the limit.
fn bounded(ahead: i64, by: i64) -> i64 {
    let most = AHEAD_MAX_MS.max(by.saturating_abs());
    ahead
        .saturating_add(by)
        .clamp(-most, most)
        .saturating_sub(ahead)
}

/// The family.
pub(super) const FAMILY: Family = Family {
    name: "clock",
    what: "the wall clock jumps, or both clocks run fast or slow",
    counter: "node: clock faults",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let client = schedule.client() as i64;
            let is_of_node = schedule.random.below(2) == 0;
            let args = Args::new().with("client", if is_of_node { -1 } else { client });

            if schedule.random.below(2) == 0 {
                let ms = schedule.random.between(0, 2 * AHEAD_MAX_MS as u64) as i64 - AHEAD_MAX_MS;
                schedule.add(at, "clock-jump", args.with("ms", ms));
            } else {
                let ppm = schedule.random.between(0, 200_000) as i64 - 100_000;
                let us = schedule.span(100_000, 20_000_000);
                schedule.add(at, "clock-drift", args.with("ppm", ppm).with("us", us));
            }
        }
    },
    kinds: &[
        Kind {
            may_be_silent: false,
            // Only the clock of a coordinator times a transaction out.
            impact: |args| match Jump::of(args).client {
                -1 => Impact::Clock,
                _ => Impact::Nothing,
            },
            ..kind!("clock-jump", Jump, jump)
        },
        kind!("clock-drift", Drift, drift),
    ],
};

arguments! {
    struct Jump {
        client: i64,
        ms: i64,
    }
}

async fn jump(cluster: Cluster, args: Jump) {
    let node = machine(&cluster, args.client);
    let by = args.ms;

    // A served clock has jumped by years to the real date. The bound would undo that.
    if cluster.is_served() {
        node.jump_wall(by);
    } else {
        node.jump_wall(bounded(node.jumped_ms(), by));
    }
}

arguments! {
    struct Drift {
        client: i64,
        ppm: i64,
        us: Duration,
    }
}

async fn drift(cluster: Cluster, args: Drift) {
    let node = machine(&cluster, args.client);
    let most = milena_world::DRIFT_PPM_MAX;
    node.set_drift(args.ppm.clamp(-most, most));
    cluster.world.sleep(args.us).await;
    node.set_drift(0);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn several_jumps_do_not_exceed_the_limit() {
        assert_eq!(bounded(0, AHEAD_MAX_MS), AHEAD_MAX_MS);
        assert_eq!(bounded(700_000, 700_000), 500_000);
        assert_eq!(bounded(-700_000, -700_000), -500_000);
        assert_eq!(bounded(1_200_000, -1_000_000), -1_000_000);
        assert_eq!(
            bounded(0, 9_000_000),
            9_000_000,
            "a single jump is not limited"
        );
    }
}
