//! The seeds whose nodes have several cores.

use milena_world::{Ratio, Salt, Stream};

use super::pick;
use crate::plan::{Act, Plan};
use crate::workload::operation::cores::{CoresArgs, OPERATION};

/// How many seeds are such.
const SEVERAL: Ratio = Ratio::new(1, 2);

pub(super) fn add_cores(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Config, OPERATION.name);
    if random.chance(SEVERAL) {
        let count = pick(random, &[2, 2, 3, 4]) as u8;
        plan.acts
            .push(Act::new(0, 0, OPERATION.name, CoresArgs { count }));
    }
}
