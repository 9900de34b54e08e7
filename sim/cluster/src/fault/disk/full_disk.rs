//! The disk fills up, and has space again later.

use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "full-disk",
    what: "the disk fills up, and has space again later",
    counter: "disk: no space",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let args = Args::new()
                .with("free_bytes", schedule.span(1, 50_000))
                .with("us", schedule.span(10_000, 5_000_000));
            schedule.add(at, "full-disk", args);
        }
    },
    kinds: &[Kind {
        name: "full-disk",
        numbers: &["free_bytes", "us"],
        words: &[],
        data_loss: DataLoss::Unsynced,
        needs_restart: false,
        affects_disk: true,
        act: |cluster, args| {
            Box::pin(async move {
                let free = u64::try_from(args.number("free_bytes")).unwrap_or(0);
                let disk = cluster.disk();
                disk.set_capacity(Some(disk.used() + free));
                cluster.world.sleep(args.span("us")).await;
                disk.set_capacity(cluster.disk_capacity());
            })
        },
    }],
};
