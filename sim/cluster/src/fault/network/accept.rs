//! The node accepts connections slowly, has no file descriptors left, or refuses connections.

use std::time::Duration;

use milena_world::Ratio;

use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};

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
        name: "accept",
        numbers: &["us", "delay_us", "error_percent", "refuse_percent"],
        words: &[],
        data_loss: DataLoss::Nothing,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| {
            Box::pin(async move {
                let percent = |key| Ratio::percent(args.number(key).clamp(0, 100) as u32);
                cluster.node.set_accept(|kernel| {
                    kernel.accept_delay_ns = (0, Duration::as_nanos(&args.span("delay_us")) as u64);
                    kernel.accept_error = percent("error_percent");
                    kernel.refuse = percent("refuse_percent");
                });
                cluster.world.sleep(args.span("us")).await;
                cluster
                    .node
                    .set_accept(|kernel| *kernel = milena_world::NodeFaults::default());
            })
        },
    }],
};
