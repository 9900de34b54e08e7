//! Lets the controller of some seeds heal by itself, and so soon that ordinary faults set it off.
//! In all other seeds it only advises.

use milena_world::{Ratio, Salt, Stream};

use super::settings::add_missing;
use crate::plan::Plan;
use crate::plan::act::REASSIGN;
use crate::settings::table::HEALING;

/// How many of the seeds heal in which a replica can have another broker to go to.
const ACTS: Ratio = Ratio::new(1, 3);

pub(super) fn add_healing(plan: &mut Plan) {
    let may_shrink = plan.nodes > 2 && plan.acts.iter().any(|act| act.kind == REASSIGN);
    let has_spare_broker = plan.nodes > plan.replicas() || may_shrink;

    let random = &mut Stream::new(plan.seed, Salt::Config, "healing");
    if has_spare_broker && random.chance(ACTS) {
        let settings = HEALING.draw(random);
        for knobs in &mut plan.knobs {
            add_missing(knobs, &settings);
        }
    }
}
