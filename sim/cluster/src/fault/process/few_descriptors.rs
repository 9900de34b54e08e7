//! The limit of open files is lowered, often below what the process has open. It also holds for a
//! process that starts meanwhile.

use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};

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
        name: "few-descriptors",
        numbers: &["us", "limit"],
        words: &[],
        data_loss: DataLoss::Nothing,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| {
            Box::pin(async move {
                let limit = usize::try_from(args.number("limit")).unwrap_or(0);
                cluster.node.limit_descriptors(Some(limit));
                cluster.world.sleep(args.span("us")).await;
                cluster.node.limit_descriptors(None);
            })
        },
    }],
};
