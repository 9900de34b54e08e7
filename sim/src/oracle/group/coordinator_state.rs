//! The state that a group coordinator serves is what the records of its partition add up to (G11),
//! however often it was loaded and compacted.

use crate::observation::{Observation, OfGroup};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "coordinator-state",
    promise: "A group coordinator has the members and offsets that the records of its partition \
              add up to",
    guarantees: &["G11"],
    observes: &["Group"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(CoordinatorState)
}

pub(super) struct CoordinatorState;

impl Oracle for CoordinatorState {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Group {
            group,
            what: OfGroup::State { told, replayed },
        } = seen
        else {
            return Ok(());
        };

        if told == replayed {
            Ok(())
        } else {
            Err(format!(
                "group {group} has another state than its records: {told:?}, {replayed:?}"
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Offset;

    use crate::observation::{GroupState, Observation, OfGroup};
    use crate::oracle::history::*;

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
