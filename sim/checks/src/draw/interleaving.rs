//! Seeds for races between the tasks of one node: every entry into shared state yields or is
//! preempted, and a consumer fetches without a pause at the end of a partition that is written. So
//! something happens between any two reads of the same state (KAFKA-9807).

use milena_world::{Ratio, Salt, Stream};

use crate::plan::{Plan, Reader, ReaderKind};

/// How many large seeds are such.
const INTERLEAVED: Ratio = Ratio::new(1, 10);

/// Changes the plan if its seed is such.
pub(super) fn with_interleaving(mut plan: Plan) -> Plan {
    let mut random = Stream::new(plan.seed, Salt::Config, "interleaving");
    if !super::is_large(plan.seed) || !random.chance(INTERLEAVED) {
        return plan;
    }

    plan.yield_percent = 100;
    plan.preempt_us = random.between(100, 400);

    plan.readers[0] = Reader {
        topic: plan.producers[0].topic,
        kind: ReaderKind::Tail,
        wait_ms: 0,
        pause_us: 0,
        ..Reader::default()
    };

    plan
}
