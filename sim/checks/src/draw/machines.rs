//! The machines beside the brokers: whether a cluster has separate controllers, and the faults of
//! controllers, services and clients. Each machine has its own random stream, so that adding one
//! does not change the faults of the others.

use milena_world::{Ratio, Salt, Stream};

use super::{is_large, pick};
use crate::fault::draw::{aim, draw_family};
use crate::fault::process::quorum_timing;
use crate::plan::{Args, Fault, Machine, Plan, ServiceKind};

/// How many clusters have separate controllers.
const SEPARATE_CONTROLLERS: Ratio = Ratio::new(1, 3);
/// How many of these have brokers that take turns in serving alone.
const LONE_BROKERS: Ratio = Ratio::new(1, 2);
/// How many clusters have their first voters in the metadata log.
const DYNAMIC_QUORUM: Ratio = Ratio::new(1, 3);

/// The families that can strike any process that the supervisor restarts.
const OF_PROCESSES: &[&str] = &[
    "kill",
    "power",
    "stop",
    "pause",
    "between",
    "clock",
    "accept",
    "few-descriptors",
];
/// Those that can strike any disk, and leave what was synced.
const OF_DISKS: &[&str] = &[
    "slow-disk",
    "full-disk",
    "short-reads",
    "disk-error",
    "failed-sync",
    "one-file",
];
/// Those of the link between a client and a server.
const OF_LINKS: &[&str] = &["cut", "reset", "slow-network", "hold"];

/// How many machines have each family that is typical for them, and each of the others.
const OFTEN: Ratio = Ratio::new(1, 4);
const RARELY: Ratio = Ratio::new(1, 10);
/// How many of those a small seed keeps.
const IN_SMALL_SEEDS: Ratio = Ratio::new(1, 4);

/// Decides where the controllers of a cluster run, and how they first find each other.
pub(super) fn draw_quorum(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Config, "quorum");
    plan.dynamic_quorum = random.chance(DYNAMIC_QUORUM);
    if random.chance(SEPARATE_CONTROLLERS) {
        plan.controllers = pick(random, &[1, 3]) as u16;
    }
}

/// Adds faults of the plan's controllers, services and clients. `only` limits them to these
/// families.
pub(super) fn add_machine_faults(plan: &mut Plan, only: Option<&[String]>) {
    let machines: Vec<Machine> = plan.machines().collect();
    for machine in machines {
        let random = &mut Stream::new(plan.seed, Salt::Faults, &machine.to_string());
        for (family, share) in families_of(plan, machine) {
            let is_allowed = only.is_none_or(|only| only.iter().any(|name| name == family));
            let fits = only.is_some() || is_large(plan.seed) || random.chance(IN_SMALL_SEEDS);
            if random.chance(share) && is_allowed && fits {
                let faults = draw_family(plan, family, plan.safety_ms * 1_000, random);
                let moved = faults.into_iter().map(|fault| aim(fault, machine, random));
                plan.faults.extend(moved);
            }
        }
    }

    if plan.controllers > 0 {
        aim_at_voters(plan);

        let random = &mut Stream::new(plan.seed, Salt::Faults, "lone brokers");
        if only.is_none() && random.chance(LONE_BROKERS) {
            add_lone_brokers(plan, random);
        }
    }

    plan.faults.sort_by_key(|fault| fault.at_us);
}

/// The families that can strike `machine`, each with the share of such machines that have it.
fn families_of(plan: &Plan, machine: Machine) -> Vec<(&'static str, Ratio)> {
    let groups: &[(&[&'static str], Ratio)] = match machine {
        // brokers have their faults already
        _ if plan.is_broker(machine) => &[],
        Machine::Node(_) => &[(OF_PROCESSES, OFTEN), (OF_DISKS, RARELY)],
        // these keep nothing on a disk
        Machine::Instance(ServiceKind::Registry | ServiceKind::Connect, _) => {
            &[(OF_PROCESSES, OFTEN), (OF_LINKS, RARELY)]
        }
        Machine::Instance(ServiceKind::Streams | ServiceKind::Sql, _) => &[
            (OF_PROCESSES, OFTEN),
            (OF_LINKS, RARELY),
            (OF_DISKS, RARELY),
            (&["replaced-disk"], OFTEN),
        ],
        // `milena_sim_app` draws theirs
        Machine::Instance(ServiceKind::App, _) => &[],
        // their links, their clocks and their end are drawn with the faults of the brokers
        Machine::Client(_) => &[(&["pause"], RARELY)],
    };

    let mut families = Vec::new();
    for (names, share) in groups {
        families.extend(names.iter().map(|name| (*name, *share)));
    }
    families
}

/// Moves the faults that wait for a step of the quorum from brokers to the separate controllers.
fn aim_at_voters(plan: &mut Plan) {
    for fault in std::mem::take(&mut plan.faults) {
        let node = fault.node();
        if fault.kind != quorum_timing::NAME || node >= plan.nodes {
            plan.faults.push(fault);
        } else if node < plan.controllers {
            plan.faults.push(fault.on_node(plan.nodes + node));
        }
    }
}

/// Takes out all brokers but one, and then all but another. Each leads alone for a while and writes
/// records that the next one lacks, so that logs differ more than once (KIP-279). Only separate
/// controllers can still elect a leader then.
fn add_lone_brokers(plan: &mut Plan, random: &mut Stream) {
    let end_us = plan.safety_ms * 1_000;
    let session_us = plan.session().as_micros() as u64;
    let brokers = u64::from(plan.nodes);

    let mut at_us = random.between(end_us / 10, end_us / 2);
    let mut lone = random.below(brokers);
    for _ in 0..random.between(2, 5) {
        let kind = ["node-cut", "node-cut", "kill", "power"][random.below(4) as usize];

        // a silent broker is replaced only when its session has expired
        let noticed_us = if kind == "kill" { 0 } else { session_us };
        let span_us = noticed_us + random.between(100_000, 2_000_000.min(end_us / 8));
        let args = if kind == "node-cut" {
            let cut = Args::new().with("other", -1).with("way", "both");
            cut.with("us", span_us)
        } else {
            Args::new().with("down_us", span_us)
        };

        for broker in (0..brokers).filter(|broker| *broker != lone) {
            let fault = Fault::new(at_us, kind, args.clone());
            plan.faults.push(fault.on_node(broker as u16));
        }

        // sometimes the next one has time to catch up
        at_us += span_us + pick(random, &[1_000, 1_000, 50_000, 500_000]);
        lone = (lone + random.between(1, brokers - 1)) % brokers;
        if at_us > end_us {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_machine_beside_the_brokers_has_valid_faults() {
        let text = "milena-plan form=2\nworld seed=0 nodes=2 controllers=3 clients=2\n\
                    service kind=registry instances=1\nservice kind=streams instances=2\n";
        let calm: Plan = text.parse().unwrap();

        let mut struck = BTreeSet::new();
        for seed in 0..60 {
            let mut plan = Plan {
                seed,
                ..calm.clone()
            };
            add_machine_faults(&mut plan, None);

            assert!(plan.is_within_promises(), "seed {seed}");
            struck.extend(plan.faults.iter().map(Fault::machine));
            assert_eq!(plan.to_string().parse(), Ok(plan), "seed {seed}");
        }
        assert_eq!(struck, calm.machines().collect());
    }
}
