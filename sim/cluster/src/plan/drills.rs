//! Plans that are drills: stories of whole clusters, which `milena-sim-sites` runs.

use super::{Act, Plan, PlanError};

/// The operations that make a plan a drill.
const DRILLS: [&str; 4] = ["mirror", "backup", "recovery", "healing"];
/// The operation that is a fault in a drill.
pub const SITE_FAULT: &str = "site-fault";

impl Plan {
    /// The operation that makes it a drill, if it is one.
    pub fn drill(&self) -> Option<&Act> {
        self.acts
            .iter()
            .find(|act| DRILLS.contains(&act.kind.as_str()))
    }

    /// A drill brings its own clusters and clients. This refuses all that it would ignore.
    pub(crate) fn check_drill(&self) -> Result<(), PlanError> {
        let faults = self
            .acts
            .iter()
            .filter(|act| act.kind == SITE_FAULT)
            .count();
        let Some(drill) = self.drill() else {
            if faults == 0 {
                return Ok(());
            }
            let error = PlanError::new(format!("`kind={SITE_FAULT}` needs a drill"));
            return Err(error.expected(format!("an `act` of one of {}", DRILLS.join(", "))));
        };

        let used = Plan {
            seed: self.seed,
            nodes: self.nodes,
            safety_ms: self.safety_ms,
            buggify: self.buggify,
            yield_percent: self.yield_percent,
            preempt_us: self.preempt_us,
            window_bytes: self.window_bytes,
            acts: self.acts.clone(),
            ..Plan::default()
        };
        if *self != used || self.acts.len() != faults + 1 {
            let what = format!(
                "the drill `{}` has its own clusters, clients and faults",
                drill.kind
            );
            let expected = format!("only `nodes=`, the schedule, and acts of `kind={SITE_FAULT}`");
            return Err(PlanError::new(what).expected(expected));
        }
        Ok(())
    }
}
