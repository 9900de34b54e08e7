//! A future that has begun a disk operation is never dropped; only waits may be.

use crate::observation::Observation;
use crate::oracle::{ALWAYS, Oracle, Rule};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "effects-dropped",
    promise: "No disk operation is cancelled while its process runs",
    guarantees: &["D2"],
    observes: &["EffectsDropped"],
    holds: ALWAYS,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(EffectsDropped)
}

pub(super) struct EffectsDropped;

impl Oracle for EffectsDropped {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::EffectsDropped { count } if *count > 0 => Err(format!(
                "{count} disk operations were cancelled while their process ran"
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    #[test]
    fn a_cancelled_operation_is_reported() {
        assert_eq!(
            fires(&[Observation::EffectsDropped { count: 1 }]),
            ["effects-dropped"]
        );
        assert!(fires(&[Observation::EffectsDropped { count: 0 }]).is_empty());
    }
}
