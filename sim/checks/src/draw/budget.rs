//! The most faults and timed operations that a seed has. A fault that strikes several nodes at one
//! moment counts once.

use std::collections::BTreeSet;

use milena_world::{Salt, Stream};

use super::small::is_large;
use crate::plan::drills::OF_OPERATORS;
use crate::plan::{Act, Fault, Plan};

/// How many moments of a run have faults, and how many have operations.
struct Budget {
    faults: usize,
    operations: usize,
}

const SMALL: Budget = Budget {
    faults: 8,
    operations: 20,
};
/// Without this ceiling, a few seeds would take most of a campaign's time.
const LARGE: Budget = Budget {
    faults: 64,
    operations: 128,
};

/// How many of a small seed's faults come from families. The rest is left for its subject.
const OF_FAMILIES: usize = 6;

/// Leaves out faults and operations until the plan is within the budget of its seed.
pub(super) fn keep_within_budget(plan: &mut Plan) {
    let budget = if is_large(plan.seed) { LARGE } else { SMALL };
    let random = &mut Stream::new(plan.seed, Salt::Faults, "budget");

    // A jump of the clocks costs nothing, and groups need it for their offsets to expire.
    let is_free = |fault: &Fault| fault.kind == "clock-jump";
    let moments = plan.faults.iter().filter(|fault| !is_free(fault));
    let kept = some_of(moments.map(|fault| fault.at_us), budget.faults, random);
    plan.faults
        .retain(|fault| is_free(fault) || kept.contains(&fault.at_us));

    let is_set_up = |act: &Act| act.at_us <= 1 || OF_OPERATORS.contains(&act.kind.as_str());
    let moments = plan.acts.iter().filter(|act| !is_set_up(act));
    let kept = some_of(moments.map(|act| act.at_us), budget.operations, random);
    plan.acts
        .retain(|act| is_set_up(act) || kept.contains(&act.at_us));
}

/// The faults of a small seed: those of `first`, and then of random other `families`. Each family
/// stays whole if it can, since its faults prepare each other.
pub(super) fn few_families(
    first: Vec<Fault>,
    mut families: Vec<Vec<Fault>>,
    random: &mut Stream,
) -> Vec<Fault> {
    let mut faults = first;
    while moments_of(&faults).len() < OF_FAMILIES - 1 && !families.is_empty() {
        let mut family = families.swap_remove(random.below(families.len() as u64) as usize);

        let room = OF_FAMILIES - moments_of(&faults).len();
        let earliest = BTreeSet::from_iter(moments_of(&family).into_iter().take(room));
        family.retain(|fault| earliest.contains(&fault.at_us));
        faults.append(&mut family);
    }
    faults
}

fn moments_of(faults: &[Fault]) -> BTreeSet<u64> {
    faults.iter().map(|fault| fault.at_us).collect()
}

/// At most `most` different ones of `moments`.
fn some_of(moments: impl Iterator<Item = u64>, most: usize, random: &mut Stream) -> Vec<u64> {
    let mut kept = Vec::from_iter(BTreeSet::from_iter(moments));
    while kept.len() > most {
        kept.swap_remove(random.below(kept.len() as u64) as usize);
    }
    kept
}
