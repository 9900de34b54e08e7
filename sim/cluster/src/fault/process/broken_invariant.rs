//! A `verify!` fails although its condition holds, and the node handles that as in production: it
//! stops only the owner of the state. A `verify!` that fails by itself still fails the run.
//!
//! The fault counts the different `verify!`s of one kind of owner that its node runs, and spoils the
//! one with the number `which`. So a high number waits for a rare step, such as a truncation.

use std::time::Duration;

use milena_probe::{Check, audit};
use milena_runtime::Lane;

use crate::cluster::{Cluster, Hindered};
use crate::excuses::Circumstance;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, FaultSchedule, Kind, Target, kind};
use crate::plan::typed::{arguments, words};
use crate::plan::{Args, DataLoss, Machine};

/// The family.
pub const NAME: &str = "broken-invariant";
/// The kind for a partition, which stays out of service until its node is restarted.
const OF_PARTITION: &str = "broken-partition";
/// The kind for a state that is loaded again.
const OF_STATE: &str = "broken-state";
/// The kind for the metadata log, without which a node ends.
const OF_METADATA_LOG: &str = "broken-metadata-log";

/// The longest pause of a coordinator between two attempts to load.
const RELOAD_PAUSE: Duration = Duration::from_secs(10);

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "a `verify!` fails as in production, and stops a partition, a coordinator, a share \
           partition or a round of tiering; the last three fail again for a while. One of the \
           metadata log ends the node",
    counter: "did: broken-invariant",
    chance: Chance::Aimed,
    draw: |schedule| {
        let owner = schedule.pick(Owner::ALL);
        draw(schedule, owner);
    },
    kinds: &[
        Kind {
            words: &[("of", &["log", "replica"])],
            data_loss: DataLoss::Unclean,
            needs_restart: true,
            target: Target::PartOfPlan,
            impact: |_| Impact::Nothing,
            ..kind!(OF_PARTITION, BrokenPartition, break_partition)
        },
        Kind {
            words: &[("of", &["coordinator", "queue", "tiering"])],
            may_be_silent: false,
            target: Target::PartOfPlan,
            impact: |_| Impact::Nothing,
            ..kind!(OF_STATE, BrokenState, break_state)
        },
        Kind {
            data_loss: DataLoss::Unclean,
            target: Target::PartOfPlan,
            impact: |_| Impact::Nothing,
            ..kind!(OF_METADATA_LOG, BrokenMetadataLog, break_metadata_log)
        },
    ],
};

words! {
    /// The owner of the state that a `verify!` checks.
    Owner {
        /// The log of a partition.
        Log = "log",
        /// The replica of a partition.
        Replica = "replica",
        /// A coordinator of groups or transactions.
        Coordinator = "coordinator",
        /// A share partition.
        Queue = "queue",
        /// A round of tiered storage.
        Tiering = "tiering",
        /// The metadata log.
        MetadataLog = "metadata-log",
    }
}

/// A `verify!` that the fault lets fail. `audit!` shows it at that moment.
#[derive(Clone, Copy, Debug)]
pub struct Spoiled {
    /// Who must stop.
    pub owner: Owner,
    /// The `verify!`.
    pub check: Check,
}

arguments! {
    struct BrokenPartition {
        which: usize,
        of: Owner,
    }
}

arguments! {
    struct BrokenState {
        which: usize,
        /// For how long the same `verify!` fails again.
        us: Duration,
        of: Owner,
    }
}

arguments! {
    struct BrokenMetadataLog {
        which: usize,
    }
}

impl Owner {
    fn of(check: Check, lane: Lane) -> Option<Owner> {
        let mut path = check.module.split("::");
        Some(match (path.next()?, path.next()) {
            ("milena_log", _) if lane == Lane::Data => Owner::Log,
            // Outside of an append, a failure in the metadata log ends the process with a panic.
            _ if check.module == "milena_log::write::append" => Owner::MetadataLog,
            ("milena_replica", _) | ("milena_broker", Some("partition")) => Owner::Replica,
            ("milena_coordinator" | "milena_group" | "milena_transaction", _) => Owner::Coordinator,
            ("milena_share", _) => Owner::Queue,
            ("milena_broker", Some("tier")) => Owner::Tiering,
            _ => return None,
        })
    }
}

/// Adds a fault for this kind of owner.
pub fn draw(schedule: &mut FaultSchedule<'_>, of: Owner) {
    let at = schedule.moment() * 3 / 4;
    let sites = match of {
        Owner::Log | Owner::Replica => schedule.pick(&[6, 12]),
        Owner::Coordinator => schedule.pick(&[1, 1, 3]),
        Owner::Queue => schedule.pick(&[3, 6]),
        Owner::Tiering => 1,
        Owner::MetadataLog => 2,
    };
    let which = schedule.random.below(sites) as usize;

    if of == Owner::MetadataLog {
        let args = Args::from(BrokenMetadataLog { which });
        let node = schedule.node();
        return schedule.add(at, OF_METADATA_LOG, args.with("node", node));
    }

    if matches!(of, Owner::Log | Owner::Replica) {
        let args = Args::from(BrokenPartition { which, of });
        let node = schedule.node();
        return schedule.add(at, OF_PARTITION, args.with("node", node));
    }

    // Every replica gets the same data, so such a state is broken on whichever node loads it.
    let us = schedule.random.below(2) * schedule.random.below(schedule.duration_us / 3 + 1);
    let us = Duration::from_micros(us);
    for node in 0..schedule.nodes {
        let args = Args::from(BrokenState { which, us, of });
        schedule.add(at, OF_STATE, args.with("node", node));
    }
}

async fn break_partition(cluster: Cluster, args: BrokenPartition) {
    spoil(cluster, args.of, args.which, Duration::ZERO);
}

async fn break_state(cluster: Cluster, args: BrokenState) {
    spoil(cluster, args.of, args.which, args.us);
}

async fn break_metadata_log(cluster: Cluster, args: BrokenMetadataLog) {
    spoil(cluster, Owner::MetadataLog, args.which, Duration::ZERO);
}

fn spoil(cluster: Cluster, owner: Owner, which: usize, span: Duration) {
    let mut seen = Vec::new();
    let mut first_failure = None;

    let world = cluster.world.clone();
    world.add_spoiler(move |node, lane, check| {
        // A node that starts opens its metadata log on the data lane.
        let is_own = node.index() == cluster.node.index() && Owner::of(check, lane) == Some(owner);
        if !is_own || cluster.is_healed() || !cluster.is_up() {
            return false;
        }

        let site = (check.module, check.condition);
        if !seen.contains(&site) {
            seen.push(site);
        }
        let now = cluster.world.now();
        let is_due = first_failure.is_none_or(|first| now < first + span);
        if seen.get(which) != Some(&site) || !is_due {
            return false;
        }

        if first_failure.is_none() {
            first_failure = Some(now);
            let name = node.name();
            let condition = check.condition;
            cluster.world.note(
                "fault",
                format_args!("{NAME} hits a {owner} of {name}: `{condition}`"),
            );
            cluster.did(NAME);
        }
        match (owner, cluster.machine()) {
            (Owner::Log | Owner::Replica, Machine::Node(number)) => {
                cluster.excuses.note(Circumstance::StoppedReplica(number));
            }
            (Owner::MetadataLog, Machine::Node(number)) => {
                let broken = Circumstance::BrokenMetadataLog(number, node.incarnation());
                cluster.excuses.note(broken);
            }
            _ => cluster.hinder(Hindered::UsersOfCoordinators, RELOAD_PAUSE),
        }
        audit!(&Spoiled { owner, check }, ());
        true
    });
}
