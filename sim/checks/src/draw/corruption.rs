//! Corruption in seeds whose subject is not records: coordinators, security, the metadata and
//! companions. It strikes one of several brokers, so the others have all data and every check holds.

use milena_world::{Ratio, Salt, Stream};

use super::subject::Records;
use super::{Focus, SCRUB, pick};
use crate::fault::disk::{lost_journal, replaced_disk, rot_vouched};
use crate::fault::draw::draw_family;
use crate::plan::groups::REPLICAS;
use crate::plan::{Fault, Plan};

/// How many of the plans that can survive it have corruption.
const CORRUPTED: Ratio = Ratio::new(1, 6);
/// The families that several nodes survive.
const FAMILIES: [&str; 4] = [
    rot_vouched::NAME,
    rot_vouched::NAME,
    lost_journal::NAME,
    replaced_disk::NAME,
];

pub(super) fn add_corruption(plan: &mut Plan, focus: Focus) {
    let random = &mut Stream::new(plan.seed, Salt::Faults, "corruption");
    let is_wanted = focus
        .subject()
        .is_some_and(|one| one.records == Records::Few);
    let has_lone_replica = plan
        .knobs
        .iter()
        .any(|knobs| knobs.get::<u16>(REPLICAS).is_ok_and(|count| count == 1));
    let has_spare_copy = plan.min_insync_replicas() > 1 && !has_lone_replica;
    if !is_wanted || !has_spare_copy || plan.has_steps() || !random.chance(CORRUPTED) {
        return;
    }

    let family = FAMILIES[random.below(FAMILIES.len() as u64) as usize];
    let node = random.below(plan.nodes.into()) as u16;
    let disk = random.below(plan.disks.into()) as u16;

    let mut corrupted = plan.clone();
    for mut fault in draw_family(plan, family, plan.safety_ms * 1_000, random) {
        if fault.kind == rot_vouched::NAME {
            fault = Fault::new(fault.at_us, rot_vouched::OF_STATE, fault.args);
        }
        if family != lost_journal::NAME {
            fault = fault.on_node(node);
        }

        let fault = fault.on_disk(disk);
        if fault.is_possible(plan.nodes) {
            corrupted.faults.push(fault);
        }
    }

    // A bit flips only below a recovery point, and nobody may read it before the scrubber does.
    for knobs in &mut corrupted.knobs {
        *knobs = std::mem::take(knobs)
            .with("log.flush.offset.checkpoint.interval.ms", 500)
            .with(SCRUB, pick(random, &[1_000, 5_000]));
    }

    if corrupted.is_within_promises() {
        *plan = corrupted;
    }
}
