//! Clients are cut off one after the other and reconnected in another order, so that each sees
//! another part of what happens.

use super::cut;
use crate::fault::{Chance, Family, FaultSchedule, Kind};
use crate::plan::{Args, DataLoss};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "swizzle",
    what: "clients are cut off one after the other and reconnected in another order",
    counter: "did: swizzle",
    chance: Chance::Usual,
    draw: |schedule: &mut FaultSchedule<'_>| {
        for _ in 0..schedule.times() {
            let begin = schedule.moment();
            let step = schedule.span(10_000, 1_000_000);
            let clients = u64::from(schedule.clients);
            let last = begin + step * clients;

            for client in 0..clients {
                let at = begin + step * client;
                let end = last + schedule.random.below(step * clients + 1);
                let args = Args::new()
                    .with("client", client)
                    .with("us", end - at)
                    .with("way", "both");
                schedule.add(at, "swizzle", args);
            }
        }
    },
    kinds: &[Kind {
        name: "swizzle",
        numbers: &["client", "us"],
        words: &[("way", &["both", "in", "out"])],
        data_loss: DataLoss::Nothing,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| {
            cluster.did("swizzle");
            cut::act(cluster, args)
        },
    }],
};
