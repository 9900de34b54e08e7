//! Lets the operator of some seeds mirror, back up and recover the cluster, whatever their subject.

use milena_world::{Ratio, Salt, Stream};

use super::pick;
use crate::plan::drills::{RECOVER_QUORUM, START_BACKUP, START_MIRROR};
use crate::plan::{Act, Args, Plan};

/// How many seeds have such an operator. A second cluster about doubles the time of a run.
const CAUTIOUS: Ratio = Ratio::new(1, 8);
/// How many of those have each of the three operations.
const EACH: Ratio = Ratio::new(1, 2);

pub(super) fn add_precautions(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, "precautions");
    if !random.chance(CAUTIOUS) {
        return;
    }

    let mirror = Args::new()
        .with("replicated", pick(random, &[0, 0, 1]))
        .with("faulty", random.below(2));
    let backup = Args::new().with(
        "interval_us",
        pick(random, &[300_000, 2_000_000, 5_000_000]),
    );
    let recovery = Args::new().with("lost", random.below(2));

    let end_us = plan.safety_ms * 1_000;
    let acts = [
        Act::new(random.below(end_us / 2), 0, START_MIRROR, mirror),
        Act::new(random.below(end_us / 2), 0, START_BACKUP, backup),
        Act::new(end_us, 0, RECOVER_QUORUM, recovery),
    ];
    plan.acts
        .extend(acts.into_iter().filter(|_| random.chance(EACH)));
}
