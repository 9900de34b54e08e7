//! Seeds in which features meet on one topic. The plan's subject has drawn its topics, with their
//! retention, tiering and reassignments. This adds the kinds of clients that the plan lacks, and
//! points them at those topics.

use milena_world::{Ratio, Salt, Stream};

use super::groups::add_small_group;
use super::queues::add_small_queue;
use super::transactions::add_few_transactions;
use crate::plan::act::MOVE_REPLICA;
use crate::plan::groups::REPLICAS;
use crate::plan::queues::{SHARED_TOPIC, SharedTopic};
use crate::plan::transactions::READ_CLEANED;
use crate::plan::{Act, Fault, Plan};
use crate::workload::operation::placement::move_replica::MoveReplicaArgs;
use crate::workload::operation::queue::jobs::SharedTopicArgs;

/// How many seeds are such. They take about twice as long as others.
const SHARED: Ratio = Ratio::new(1, 4);

/// Changes the plan if its seed is such.
pub(super) fn share_topics(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, "shared topics");
    // Transactions need their offsets, and queues their group coordinator.
    let may_lose_offsets =
        plan.offsets_expire() || plan.knobs.iter().any(|knobs| knobs.has(REPLICAS));
    let has_steps = plan.has_steps() || super::steps::is_small_with_steps(plan.seed);
    if !random.chance(SHARED) || may_lose_offsets || has_steps {
        return;
    }

    // A plan with transactions has sized the coordinators' segments for the groups that it has.
    if random.below(3) == 0 && !plan.has_groups() && !plan.has_transactions() {
        add_small_group(plan, random.below(2) == 0);
    }
    if random.below(2) == 0 && !plan.has_transactions() {
        add_few_transactions(plan, random);
    }
    if random.below(4) > 0 && !plan.has_share_groups() {
        add_small_queue(plan, random);
    }

    if plan.has_share_groups() {
        let topics = topics_for_queues(plan);
        let of = topics[random.below(topics.len() as u64) as usize];
        plan.acts
            .push(Act::new(0, 0, SHARED_TOPIC, SharedTopicArgs { of }));
    }
    add_moves(plan, random);
}

fn topics_for_queues(plan: &Plan) -> &'static [SharedTopic] {
    // Bulk transactions write more jobs than workers finish in a run.
    let has_bulk = plan.acts.iter().any(|act| act.kind == READ_CLEANED);
    if plan.has_transactions() && !has_bulk {
        SharedTopic::ALL
    } else {
        &[SharedTopic::Produced]
    }
}

fn add_moves(plan: &mut Plan, random: &mut Stream) {
    // After a disk was offline, an operator may have to choose between two copies of a moved log.
    // And a node that stays away leaves too few replicas of a partition that lacks one.
    let is_possible = if plan.disks > 1 {
        !plan.faults.iter().any(Fault::needs_restart)
    } else {
        plan.nodes > 2 && !plan.faults.iter().any(Fault::outlasts_repair)
    };
    if !is_possible {
        return;
    }

    for _ in 0..random.between(2, 6) {
        let args = MoveReplicaArgs {
            which: random.below(1_000) as usize,
            node: random.below(plan.nodes.into()) as u16,
            disk: random.below(plan.disks.into()) as u16,
            rate: super::pick(random, &[0, 0, 50_000]),
        };
        let at_us = random.below(plan.safety_ms * 1_000);
        plan.acts.push(Act::new(at_us, 0, MOVE_REPLICA, args));
    }
}
