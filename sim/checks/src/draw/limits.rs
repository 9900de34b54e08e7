//! Counters that start near their limits, and clients that provoke refusals.

use milena_world::{Ratio, Salt, Stream};

use super::is_large;
use super::settings::add_missing;
use crate::plan::groups::{PARTITIONS, REPLICAS};
use crate::plan::limits::{Limit, NEAR_LIMIT};
use crate::plan::transactions::RESEND;
use crate::plan::{Act, Args, Plan};
use crate::workload::operation::near_limit::NearLimitArgs;
use crate::workload::operation::provoke::{self, ProvokeArgs, Script};

/// How many seeds have clients that provoke refusals. A large one has half of the scripts.
const PROVOKED: Ratio = Ratio::new(1, 4);

pub(super) fn add_near_limits(plan: &mut Plan) {
    let resends = plan.acts.iter().any(|act| act.kind == RESEND);
    for (of, one_in, is_possible) in [
        (Limit::SignedOffsets, 12, true),
        (Limit::UnsignedOffsets, 24, true),
        (Limit::Sequences, 2, resends),
        (Limit::ProducerEpochs, 4, plan.has_transactions()),
        (Limit::MetadataBatch, 8, true),
    ] {
        let random = &mut Stream::new(plan.seed, Salt::Config, of.word());
        if random.below(one_in) == 0 && is_possible {
            plan.acts
                .push(Act::new(0, 0, NEAR_LIMIT, NearLimitArgs { of }));
        }
    }
}

pub(super) fn add_provocations(plan: &mut Plan) {
    let name = provoke::OPERATION.name;
    let random = &mut Stream::new(plan.seed, Salt::Workload, name);
    if !random.chance(PROVOKED) {
        return;
    }

    let one_in = if is_large(plan.seed) { 2 } else { 6 };
    for &about in Script::ALL {
        let at_us = random.below(plan.safety_ms * 800);
        if random.below(one_in) == 0 {
            plan.acts
                .push(Act::new(at_us, 0, name, ProvokeArgs { about }));
        }
    }

    // More requests than a connection may have in flight.
    if is_large(plan.seed) || random.below(one_in) == 0 {
        let flood = Args::new().with("count", 300).with("ids", 300);
        let at_us = random.below(plan.safety_ms * 1_000);
        plan.acts.push(Act::new(at_us, 0, "pipeline", flood));
    }

    if !plan.uses_coordinators() && plan.acts.iter().any(|act| act.kind == name) {
        let needed = Args::new()
            .with(PARTITIONS, 1)
            .with(REPLICAS, plan.replicas())
            .with("group.min.session.timeout.ms", 100)
            .with("group.initial.rebalance.delay.ms", 0);
        for knobs in &mut plan.knobs {
            add_missing(knobs, &needed);
        }
    }
}
