//! The seeds with thousands of producers, groups or segments.

use milena_world::{Ratio, Salt, Stream};

use super::settings::add_missing;
use crate::plan::groups::{PARTITIONS, REPLICAS};
use crate::plan::{Act, Args, Plan};
use crate::workload::operation::steps::multitude::{MultitudeArgs, OPERATION, Of};

/// How many of the seeds that last long enough are such. Each costs as much as several others.
const CROWDED: Ratio = Ratio::new(1, 6);
const SHORTEST_MS: u64 = 8_000;

pub(super) fn add_multitude(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, OPERATION.name);
    if plan.safety_ms < SHORTEST_MS || !random.chance(CROWDED) {
        return;
    }

    let of = Of::ALL[random.below(Of::ALL.len() as u64) as usize];
    let most = if of == Of::Segments { 1_500 } else { 2_500 };
    let count = random.between(1_100, most) as u32;
    plan.acts
        .push(Act::new(0, 0, OPERATION.name, MultitudeArgs { count, of }));

    let mut needed = Args::new();
    if of == Of::Groups && !plan.uses_coordinators() {
        needed = needed.with(PARTITIONS, 1).with(REPLICAS, plan.replicas());
    }
    for knobs in &mut plan.knobs {
        *knobs = std::mem::take(knobs).without("max.connections");
        add_missing(knobs, &needed);
    }
}
