//! The faults that aim at a step of some feature, in every plan that has this feature. A focus only
//! makes those of its own subject more frequent. So a Streams application meets a coordinator that
//! is moved, and tiering a strike at the leader.

use milena_world::{Ratio, Salt, Stream};

use crate::fault::FaultSchedule;
use crate::fault::draw::draw_family;
use crate::fault::process::broken_invariant::{self, Owner};
use crate::fault::process::sickness;
use crate::plan::{Fault, Plan};

/// The only family here that can strike a separate controller.
const MID_CALL: &str = "mid-call";

/// How many of the plans that can have a family get one of its faults.
const RARELY: Ratio = Ratio::new(1, 16);
const OFTEN: Ratio = Ratio::new(1, 3);
/// How many plans have a broken invariant.
const BROKEN: Ratio = Ratio::new(1, 6);

/// Each family with its share, and whether `plan` has what it aims at.
fn families(plan: &Plan) -> [(&'static str, Ratio, bool); 9] {
    let has_queues = plan.has_share_groups();
    let has_lasting_outage = plan.faults.iter().any(Fault::outlasts_repair);
    [
        (MID_CALL, OFTEN, plan.nodes > 1),
        ("strike", RARELY, plan.nodes > 2),
        ("group-coordinator", RARELY, plan.uses_coordinators()),
        ("transaction-coordinator", RARELY, plan.uses_coordinators()),
        ("share-coordinator", RARELY, has_queues),
        ("share-group-coordinator", RARELY, has_queues),
        ("share-leader", RARELY, has_queues),
        ("tamper", RARELY, true),
        ("unregister", RARELY, plan.nodes > 2 && !has_lasting_outage),
    ]
}

pub(super) fn add_aimed_faults(plan: &mut Plan) {
    // The check of a sick node allows for no other fault.
    if plan.faults.iter().any(|fault| fault.kind == sickness::NAME) {
        return;
    }

    for (family, share, is_possible) in families(plan) {
        let random = &mut Stream::new(plan.seed, Salt::Faults, &format!("aimed {family}"));
        if is_possible && random.chance(share) {
            add_one_moment(plan, family, random);
        }
    }
    let owners = owners_in(plan);
    add_broken_invariant(plan, broken_invariant::NAME, BROKEN, &owners);
    add_broken_invariant(plan, "broken metadata log", RARELY, &[Owner::MetadataLog]);
    plan.faults.sort_by_key(|fault| fault.at_us);
}

/// Adds the faults that `family` draws for one of its moments.
fn add_one_moment(plan: &mut Plan, family: &str, random: &mut Stream) {
    let faults = draw_family(plan, family, plan.safety_ms * 1_000, random);
    let Some(at_us) = faults.first().map(|first| first.at_us) else {
        return;
    };

    let node = random.below(plan.node_count().into()) as u16;
    for fault in faults.into_iter().filter(|fault| fault.at_us == at_us) {
        if !fault.has_node() {
            let is_for_any_node = family == MID_CALL;
            let node = if is_for_any_node {
                node
            } else {
                node % plan.nodes
            };
            plan.faults.push(fault.on_node(node));
        } else if fault.node() < plan.nodes {
            plan.faults.push(fault);
        }
    }
}

/// The owners of state that a node survives.
fn owners_in(plan: &Plan) -> Vec<Owner> {
    let mut owners = vec![Owner::Log, Owner::Replica];
    for (owner, is_there) in [
        (Owner::Coordinator, plan.uses_coordinators()),
        (Owner::Queue, plan.has_share_groups()),
        (Owner::Tiering, plan.has_tiering()),
    ] {
        // Every plan has logs, so the rarer owners count twice.
        if is_there {
            owners.extend([owner; 2]);
        }
    }
    owners
}

/// Breaks an invariant of one of `owners` in this `share` of the plans.
fn add_broken_invariant(plan: &mut Plan, stream: &str, share: Ratio, owners: &[Owner]) {
    let random = &mut Stream::new(plan.seed, Salt::Faults, stream);
    if !random.chance(share) {
        return;
    }

    let mut schedule = FaultSchedule {
        random,
        duration_us: plan.safety_ms * 1_000,
        clients: plan.clients,
        nodes: plan.nodes,
        intensity: 1,
        faults: &mut plan.faults,
    };
    let owner = schedule.pick(owners);
    broken_invariant::draw(&mut schedule, owner);
}
