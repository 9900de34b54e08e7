//! The durable recovery point of a log is never above its durable batches. Recovery trusts it, and
//! would otherwise treat the log as damaged or lose acknowledged records.

use crate::observation::Observation;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "witness-overclaims",
    promise: "A durable recovery point is never above the durable batches of its log",
    guarantees: &["L15"],
    observes: &["Witness"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(WitnessOverclaims)
}

pub(super) struct WitnessOverclaims;

impl Oracle for WitnessOverclaims {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Witness {
                dir,
                claims,
                durable,
            } if claims > durable => Err(format!(
                "the durable recovery point of {dir} is {claims}, and its durable batches end at \
                 {durable}"
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;
    use milena_types::Offset;

    #[test]
    fn a_recovery_point_beyond_the_batches_is_reported() {
        let witness = |claims, durable| Observation::Witness {
            dir: "t0-0".into(),
            claims: Offset(claims),
            durable: Offset(durable),
        };
        assert!(fires(&[witness(5, 5), witness(0, 9)]).is_empty());
        assert_eq!(fires(&[witness(6, 5)]), ["witness-overclaims"]);
    }
}
