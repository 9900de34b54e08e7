//! Once all faults are repaired, everything makes progress: nodes serve, pending records get a
//! result, consumers reach the end, and new records are accepted. The run reports what is stuck. A
//! new record that fails is an error as well.

use std::ops::Range;

use crate::observation::Observation;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{PROBES, Plan};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "liveness",
    promise: "Once all faults are repaired, everything makes progress within a time limit",
    guarantees: &["C12", "L8", "D3", "G10", "X7", "M2", "A7", "A8"],
    observes: &["Stuck", "Failed"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(Liveness {
        probes: plan.probe(0)..plan.probe(PROBES),
    })
}

pub(super) struct Liveness {
    /// The producers of new records, which no fault affects.
    probes: Range<u16>,
}

impl Oracle for Liveness {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Stuck { what } => Err(what.clone()),
            Observation::Failed { record, reason } if self.probes.contains(&record.producer) => {
                Err(format!(
                    "a new record is not accepted after all faults were repaired: {reason}"
                ))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    #[test]
    fn a_stuck_operation_is_reported() {
        assert_eq!(
            fires(&[Observation::Stuck {
                what: "the node does not serve".into()
            }]),
            ["liveness"]
        );
    }

    #[test]
    fn only_records_after_the_repair_must_not_fail() {
        let failed = |producer| Observation::Failed {
            record: record(producer, 0),
            reason: "fenced".into(),
        };
        let probe = plan().probe(1);
        assert_eq!(
            fires(&[sent(record(probe, 0)), failed(probe)]),
            ["liveness"]
        );
        assert!(fires(&[sent(record(0, 0)), failed(0)]).is_empty());
    }
}
