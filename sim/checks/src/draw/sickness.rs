//! Seeds whose only fault is a node that falls sick and stays so. Other faults are too short for
//! the controller to sideline a broker.

use milena_world::{Ratio, Salt, Stream};

use crate::fault::process::sickness;
use crate::plan::Plan;
use crate::plan::act::{MOVE_DIRECTORY, REASSIGN, VOTERS};

/// How many seeds are such: without a focus, and of those about replication.
pub(super) const OF_UNFOCUSED: Ratio = Ratio::new(1, 10);
pub(super) const OF_REPLICATION: Ratio = Ratio::new(1, 4);
/// By then the first election has ended.
const EARLIEST_US: u64 = 4_000_000;
/// The time within which writes must go on assumes the defaults of these.
const DEFAULT_KNOBS: [&str; 3] = [
    "broker.heartbeat.interval.ms",
    "broker.session.timeout.ms",
    "max.connections",
];

/// Replaces the faults of the plan if its seed is among this `share`.
pub(super) fn add_sickness(plan: &mut Plan, share: Ratio) {
    let random = &mut Stream::new(plan.seed, Salt::Faults, "sickness");
    if plan.nodes < 3 || !random.chance(share) {
        return;
    }

    // A sole controller is no minority.
    let candidates = if plan.controllers < 3 {
        plan.nodes
    } else {
        plan.node_count()
    };
    let node = random.below(candidates.into()) as u16;
    let at_us = random.between(EARLIEST_US, plan.safety_ms * 1_000);
    let fault = sickness::draw(at_us, random).on_node(node);
    let disk = random.below(plan.disks_of(fault.machine()).into()) as u16;
    plan.faults = vec![fault.on_disk(disk)];
    plan.buggify = false;

    // After these no node or disk can be spared.
    plan.acts
        .retain(|act| ![VOTERS, REASSIGN, MOVE_DIRECTORY].contains(&act.kind.as_str()));
    for knobs in &mut plan.knobs {
        for key in DEFAULT_KNOBS {
            *knobs = std::mem::take(knobs).without(key);
        }
    }
}
