//! Faults of one node that the repair leaves as they are: it has no power, is frozen, cut off or sick.
//! They last until the other nodes have shown that they go on without it. Every record that they
//! acknowledged together must still be there, whenever the fault began.

use std::time::Duration;

use super::sickness;
use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::typed::{arguments, words};
use crate::plan::{Args, DataLoss, Fault, Plan};

/// The kind for a node without power.
const NAME: &str = "absent";
/// The kind for a node that keeps its process.
const LASTING: &str = "lasting";
/// How soon the fault is back after the repair, or after the end of another fault, has lifted it.
const RENEWAL: Duration = Duration::from_millis(20);

words! {
    /// What is wrong with a node: it does not run, or nothing gets in, out, or either way.
    How {
        Frozen = "frozen",
        Deaf = "deaf",
        Mute = "mute",
        Isolated = "isolated",
    }
}

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "a node stays without power, frozen, cut off or sick; once everything else is repaired, the \
           others must accept records, offsets and transactions without it",
    counter: "did: absent",
    chance: Chance::Between,
    draw: |schedule| {
        let at = schedule.moment();
        if schedule.random.below(2) == 0 {
            schedule.add(at, NAME, Args::new());
        } else {
            let how = schedule.pick(How::ALL);
            schedule.add(at, LASTING, Args::new().with("how", how));
        }
    },
    kinds: &[
        Kind {
            data_loss: DataLoss::Unsynced,
            may_be_silent: false,
            ..Kind::new(NAME, |cluster, _| {
                Box::pin(async move { cluster.power_off() })
            })
        },
        kind!(LASTING, Lasting, keep_broken),
        sickness::KIND,
    ],
};

arguments! {
    struct Lasting {
        how: How,
    }
}

async fn keep_broken(cluster: Cluster, args: Lasting) {
    if cluster.is_healed() {
        return;
    }

    cluster.give_up();
    cluster.did(LASTING);
    while cluster.is_away() {
        set_broken(&cluster, args.how, true);
        cluster.world.sleep(RENEWAL).await;
    }

    set_broken(&cluster, args.how, false);
    cluster.keep_broken_clients();
}

/// Begins or ends the fault. Clients lose their links to the node too: as in Kafka, they could stay
/// with a fenced broker that still answers.
fn set_broken(cluster: &Cluster, how: How, is_broken: bool) {
    let world = &cluster.world;
    let node = &cluster.node;
    if how == How::Frozen {
        return if is_broken {
            node.pause()
        } else {
            node.resume()
        };
    }

    for other in world.nodes() {
        let inward = (how != How::Mute).then_some((&other, node));
        let outward = (how != How::Deaf).then_some((node, &other));

        for (from, to) in inward.into_iter().chain(outward) {
            if from.index() != to.index() && world.is_blocked(from, to) != is_broken {
                world.link(from, to, |link| link.blocked = is_broken);
            }
        }
    }
}

impl Fault {
    /// Whether it is of this family.
    pub fn outlasts_repair(&self) -> bool {
        [NAME, LASTING, sickness::NAME].contains(&self.kind.as_str())
    }
}

impl Plan {
    /// Whether a controller stays out until the others have shown that they go on. None of them may
    /// leave the quorum in the meantime.
    pub fn misses_a_voter(&self) -> bool {
        self.faults.iter().any(Fault::outlasts_repair)
    }
}
