//! Seeds whose only fault is a node that falls sick and stays so. Other faults are too short for
//! the controller to sideline a broker. Further seeds have a quiet cluster, which costs little. They
//! put it under a strain, compare an incident with and without sidelining, or let a node fall sick.

use milena_world::{Ratio, Salt, Stream};

use super::{Focus, is_large};
use crate::fault::process::sickness;
use crate::plan::act::{MOVE_DIRECTORY, REASSIGN, VOTERS};
use crate::plan::{Act, Plan};
use crate::workload::operation::incident::{self, Incident};
use crate::workload::operation::strain::{self, Strain, StrainArgs};

/// How many large seeds are such: without a focus, and of those about replication.
pub(super) const OF_UNFOCUSED: Ratio = Ratio::new(1, 10);
pub(super) const OF_REPLICATION: Ratio = Ratio::new(2, 3);
/// How many of the other seeds about replication have a sick node in a quiet cluster.
const QUIET_OF_REPLICATION: Ratio = Ratio::new(1, 4);
/// How often the sickness aims at the first voter, which mostly has the active controller.
const AIMED_AT_VOTER: Ratio = Ratio::new(1, 3);
/// By then the first election has ended.
const EARLIEST_US: u64 = 4_000_000;
/// With this pause, the producer of a quiet cluster is still writing when a node falls sick.
const LASTING_PAUSE_US: u64 = 150_000;
/// The time within which writes must go on assumes the defaults of these.
const DEFAULT_KNOBS: [&str; 3] = [
    "broker.heartbeat.interval.ms",
    "broker.session.timeout.ms",
    "max.connections",
];

/// Replaces the faults of the plan if its seed is among this `share`.
pub(super) fn add_sickness(plan: &mut Plan, share: Ratio) {
    let random = &mut Stream::new(plan.seed, Salt::Faults, "sickness");
    if plan.nodes >= 3 && is_large(plan.seed) && random.chance(share) {
        make_one_node_sick(plan, random);
    }
}

fn make_one_node_sick(plan: &mut Plan, random: &mut Stream) {
    // A sole controller is no minority.
    let candidates = if plan.controllers < 3 {
        plan.nodes
    } else {
        plan.node_count()
    };
    let any_node = random.below(candidates.into()) as u16;
    let first_voter = plan.voters().start;
    let is_aimed = first_voter < candidates
        && Stream::new(plan.seed, Salt::Faults, "first node sick").chance(AIMED_AT_VOTER);
    let node = if is_aimed { first_voter } else { any_node };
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

/// The plan of a seed with a quiet cluster. It has the long timeouts that its checks assume.
pub(super) fn draw_quiet_cluster(seed: u64, nodes: u16, focus: Focus) -> Option<Plan> {
    let (share, incident_share) = match focus {
        Focus::Unfocused if is_large(seed) => (Ratio::new(1, 12), Ratio::new(1, 12)),
        Focus::Replication => (Ratio::new(1, 6), Ratio::new(1, 8)),
        _ => return None,
    };
    let random = &mut Stream::new(seed, Salt::Faults, "strain");
    let incidents = &mut Stream::new(seed, Salt::Faults, "incident");
    let sicknesses = &mut Stream::new(seed, Salt::Faults, "quiet sickness");
    let has_strain = random.chance(share);
    let has_incident = incidents.chance(incident_share);
    let has_sickness =
        focus == Focus::Replication && !is_large(seed) && sicknesses.chance(QUIET_OF_REPLICATION);
    if nodes < 3 || !(has_strain || has_incident || has_sickness) {
        return None;
    }

    let text = format!(
        "milena-plan form=2\n\
         world seed={seed} nodes={nodes} controllers={} disks={} lone_acks={} safety_ms=6000\n\
         knobs broker.session.timeout.ms=9000 milena.log.journal.enable={}\n\
         topic partitions={nodes}\nproducer\nreader\n",
        random.below(2),
        random.between(1, 2),
        random.chance(Ratio::new(1, 2)),
        random.chance(super::JOURNALED),
    );
    let mut plan: Plan = text.parse().expect("the plan is valid");

    if has_strain {
        let how = Strain::ALL[random.below(Strain::ALL.len() as u64) as usize];
        let act = Act::new(0, 0, strain::OPERATION.name, StrainArgs { how });
        plan.acts.push(act);
    } else if has_incident {
        let act = Act::new(0, 0, incident::OPERATION.name, Incident::draw(incidents));
        plan.acts.push(act);
    } else {
        // A separate controller would be the only one, and could not fall sick.
        plan.controllers = 0;
        plan.producers[0].pause_us = LASTING_PAUSE_US;
        make_one_node_sick(&mut plan, sicknesses);
    }
    Some(plan)
}
