//! Clients are cut off one after the other and reconnected in another order, so that each sees
//! another part of what happens.

use super::cut::{Cut, cut};
use crate::cluster::Cluster;
use crate::fault::impact::{Impact, RETRANSMISSION};
use crate::fault::{Chance, Family, FaultSchedule, Kind, kind};
use crate::plan::Args;
use crate::plan::typed::Arguments;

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
        may_be_silent: false,
        impact: |args| Impact::Client(Cut::of(args).client, Some(RETRANSMISSION)),
        ..kind!("swizzle", Cut, swizzle)
    }],
};

async fn swizzle(cluster: Cluster, args: Cut) {
    cluster.did("swizzle");
    cut(cluster, args).await;
}
