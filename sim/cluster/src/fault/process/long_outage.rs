//! Faults of one node that the repair leaves as they are: it has no power, is frozen, or is cut off.
//! They last until the other nodes have shown that they go on without it. Every record that they
//! acknowledged together must still be there, whenever the fault began.

use std::time::Duration;

use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss, Fault, Plan};

/// The kind for a node without power.
const NAME: &str = "absent";
/// The kind for a node that keeps its process.
const LASTING: &str = "lasting";
/// What is wrong with such a node: it does not run, or nothing gets in, out, or neither.
const HOW: &[&str] = &["frozen", "deaf", "mute", "isolated"];
/// How soon the fault is back after the repair, or after the end of another fault, has lifted it.
const RENEWAL: Duration = Duration::from_millis(20);

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "a node stays without power, frozen or cut off; once everything else is repaired, the \
           others must accept records, offsets and transactions without it",
    counter: "did: absent",
    chance: Chance::Between,
    draw: |schedule| {
        let at = schedule.moment();
        if schedule.random.below(2) == 0 {
            schedule.add(at, NAME, Args::new());
        } else {
            let how = schedule.pick(HOW);
            schedule.add(at, LASTING, Args::new().with("how", how));
        }
    },
    kinds: &[
        Kind {
            name: NAME,
            numbers: &[],
            words: &[],
            data_loss: DataLoss::Unsynced,
            needs_restart: false,
            affects_disk: false,
            act: |cluster, _| Box::pin(async move { cluster.power_off() }),
        },
        Kind {
            name: LASTING,
            numbers: &[],
            words: &[("how", HOW)],
            data_loss: DataLoss::Nothing,
            needs_restart: false,
            affects_disk: false,
            act: |cluster, args| Box::pin(keep_broken(cluster, args)),
        },
    ],
};

async fn keep_broken(cluster: Cluster, args: Args) {
    let how: String = args.get("how").expect("a fault has all its arguments");
    if cluster.is_healed() {
        return;
    }

    cluster.give_up();
    cluster.did(LASTING);
    while cluster.is_away() {
        set_broken(&cluster, &how, true);
        cluster.world.sleep(RENEWAL).await;
    }

    set_broken(&cluster, &how, false);
    cluster.keep_broken_clients();
}

/// Begins or ends the fault. Clients lose their links to the node too: as in Kafka, they could stay
/// with a fenced broker that still answers.
fn set_broken(cluster: &Cluster, how: &str, is_broken: bool) {
    let world = &cluster.world;
    let node = &cluster.node;
    if how == "frozen" {
        return if is_broken {
            node.pause()
        } else {
            node.resume()
        };
    }

    for other in world.nodes() {
        let inward = (how != "mute").then_some((&other, node));
        let outward = (how != "deaf").then_some((node, &other));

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
        self.kind == NAME || self.kind == LASTING
    }
}

impl Plan {
    /// Whether a controller stays out until the others have shown that they go on. None of them may
    /// leave the quorum in the meantime.
    pub fn misses_a_voter(&self) -> bool {
        self.faults.iter().any(Fault::outlasts_repair)
    }
}
