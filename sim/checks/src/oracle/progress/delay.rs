//! Clients do not stall while faults last (D8). Each fault explains a wait for some time
//! (`disruptions.rs`). What is left of a wait must be short, as long as a core of nodes is up and
//! connected.

use crate::observation::Observation;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "delay",
    promise: "No record with acks=all, commit, rebalance or transaction waits much longer than the \
              faults of the moment explain",
    guarantees: &["D8"],
    observes: &["Waited"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(Delay)
}

/// Has no state.
struct Delay;

impl Oracle for Delay {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Waited(stall) if stall.unexplained > stall.limit => Err(stall.to_string()),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::observation::{Awaited, Stall};
    use crate::oracle::history::*;

    #[test]
    fn a_stall_that_no_fault_explains_is_reported() {
        let waited = |unexplained| {
            let [from, span, unexplained, limit] = [1, 12, unexplained, 2].map(Duration::from_secs);
            Observation::Waited(Stall {
                what: Awaited::Record(TP),
                from,
                span,
                unexplained,
                limit,
            })
        };
        assert!(fires(&[waited(2)]).is_empty());
        assert_eq!(fires(&[waited(3)]), ["delay"]);
    }
}
