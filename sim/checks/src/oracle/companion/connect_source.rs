//! A source connector skips no record, wherever its tasks move. One that writes exactly once
//! repeats none either (K3). The sources of a run count from 0, so their topics show both.

use crate::observation::{Observation, OfCompanion};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "connect-source",
    promise: "A source connector skips no record, and with exactly-once it repeats none",
    guarantees: &["K3"],
    observes: &["Counted"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(ConnectSource {
        may_reorder: plan.may_reorder_plain_source(),
    })
}

struct ConnectSource {
    /// Whether the source without transactions may write a number before a lower one.
    may_reorder: bool,
}

impl Oracle for ConnectSource {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Companion(OfCompanion::Counted {
            counter,
            is_exactly_once,
            numbers,
        }) = seen
        else {
            return Ok(());
        };

        let mut numbers = numbers.clone();
        if self.may_reorder && !is_exactly_once {
            numbers.sort_by_key(|(_, number)| *number);
        }

        let mut next = 0;
        for (offset, number) in &numbers {
            let is_allowed_repeat = *number < next && !is_exactly_once;
            if *number == next {
                next += 1;
            } else if !is_allowed_repeat {
                return Err(format!(
                    "{counter} has {number} instead of {next} at offset {offset}"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Offset;

    use super::*;
    use crate::oracle::companion::fires;

    fn counted(is_exactly_once: bool, numbers: &[i64]) -> [OfCompanion; 1] {
        [OfCompanion::Counted {
            counter: "source/0".to_owned(),
            is_exactly_once,
            numbers: (0..).map(Offset).zip(numbers.iter().copied()).collect(),
        }]
    }

    #[test]
    fn a_gap_is_always_reported_and_a_repeat_with_exactly_once() {
        assert!(fires(counted(true, &[0, 1, 2])).is_empty());
        assert!(fires(counted(false, &[0, 1, 1, 2])).is_empty());
        assert_eq!(fires(counted(true, &[0, 1, 1, 2])), ["connect-source"]);
        assert_eq!(fires(counted(false, &[0, 2])), ["connect-source"]);
    }

    #[test]
    fn a_source_that_gives_up_batches_may_fill_a_gap_later() {
        let passes = |is_exactly_once, numbers: &[i64]| {
            let [seen] = counted(is_exactly_once, numbers);
            let mut check = ConnectSource { may_reorder: true };
            check.observe(&Observation::Companion(seen), 0).is_ok()
        };

        assert!(passes(false, &[0, 2, 1, 2]));
        assert!(!passes(false, &[0, 2, 3]));
        assert!(!passes(true, &[0, 2, 1]));
    }
}
