//! The state of a coordinator of groups or transactions is what the records of its partition add up
//! to (G11), however often it was loaded and compacted.
//!
//! The coordinator's auditor compares the whole state at each load and after each round of
//! decisions, so also at each fault. It replays with the product's own code. At the end of a run,
//! a client therefore adds up the records itself, and compares that with what it is told.

use crate::observation::{Observation, OfCoordinator, OfGroup};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "coordinator-state",
    promise: "A coordinator has the groups, offsets and transactions that the records of its \
              partition add up to, after every decision and every load",
    guarantees: &["G11"],
    observes: &["Coordinator", "Group"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(CoordinatorState)
}

pub(super) struct CoordinatorState;

impl Oracle for CoordinatorState {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Coordinator {
                what: OfCoordinator::Differs { .. },
                ..
            } => Err(seen.to_string()),
            Observation::Group {
                group,
                what: OfGroup::State { told, replayed },
            } if told != replayed => Err(format!(
                "group {group} has another state than its records: {told:?}, {replayed:?}"
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Offset;

    use crate::observation::{GroupState, Observation, OfCoordinator, OfGroup};
    use crate::oracle::history::*;

    #[test]
    fn a_difference_that_the_auditor_finds_is_reported() {
        let seen = |what| {
            let partition = "__transaction_state-0".to_owned();
            fires(&[Observation::Coordinator { partition, what }])
        };
        let differs = OfCoordinator::Differs {
            is_loaded: true,
            difference: "transactional id x".to_owned(),
        };
        assert_eq!(seen(differs), ["coordinator-state"]);
        assert!(seen(OfCoordinator::Loaded { end: Offset(3) }).is_empty());
    }

    #[test]
    fn another_state_than_that_of_the_records_is_reported() {
        let state = |offset| {
            let offsets = [("t0-0".to_owned(), (Offset(offset), -1, String::new()))].into();
            GroupState {
                offsets,
                ..GroupState::default()
            }
        };

        let seen = |told, replayed| {
            let what = OfGroup::State {
                told: state(told),
                replayed: state(replayed),
            };
            fires(&[Observation::Group {
                group: "g0".to_owned(),
                what,
            }])
        };
        assert_eq!(seen(1, 2), ["coordinator-state"]);
        assert!(seen(2, 2).is_empty());
    }
}
