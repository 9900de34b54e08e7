//! A sync fails and drops dirty pages.

use super::{EVICT, Failure, fail};
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::{Args, DataLoss};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "failed-sync",
    what: "a sync fails and drops dirty pages",
    counter: "disk: dropped dirty writes",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let op = if schedule.random.below(4) == 0 {
                "sync-dir"
            } else {
                "sync"
            };
            let args = Args::new().with("op", op).with("times", 1);
            schedule.add(at, "failed-sync", args);
            let later = at + schedule.span(100, 3_000_000);
            schedule.add(later, "evict", Args::new());
        }
    },
    kinds: &[
        Kind {
            words: &[("op", &["sync", "sync-dir"])],
            data_loss: DataLoss::Unsynced,
            needs_restart: true,
            affects_disk: true,
            may_be_silent: false,
            impact: |_| Impact::Disk,
            ..kind!("failed-sync", Failure, fail)
        },
        EVICT,
    ],
};
