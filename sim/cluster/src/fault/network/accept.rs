//! The node accepts connections slowly, has no file descriptors left, or refuses connections.

use std::time::Duration;

use milena_world::Ratio;

use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::Args;
use crate::plan::typed::{Arguments, arguments};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "accept",
    what: "the node accepts connections slowly, has no file descriptors left, or refuses \
           connections",
    counter: "net: refused",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let args = Args::new()
                .with("us", schedule.span(100_000, 5_000_000))
                .with("delay_us", schedule.span(1_000, 2_000_000))
                .with("error_percent", schedule.pick(&[0, 10, 50]))
                .with("refuse_percent", schedule.pick(&[0, 10, 50]));
            schedule.add(at, "accept", args);
        }
    },
    kinds: &[Kind {
        impact: |args| Impact::Slow(Accept::of(args).delay_us),
        ..kind!("accept", Accept, hinder)
    }],
};

arguments! {
    struct Accept {
        us: Duration,
        delay_us: Duration,
        error_percent: u32,
        refuse_percent: u32,
    }
}

async fn hinder(cluster: Cluster, args: Accept) {
    cluster.node.set_accept(|kernel| {
        kernel.accept_delay_ns = (0, args.delay_us.as_nanos() as u64);
        kernel.accept_error = Ratio::percent(args.error_percent);
        kernel.refuse = Ratio::percent(args.refuse_percent);
    });
    cluster.world.sleep(args.us).await;
    cluster
        .node
        .set_accept(|kernel| *kernel = milena_world::NodeFaults::default());
}
