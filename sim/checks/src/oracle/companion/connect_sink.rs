//! A sink connector gets every record at least once (K4). Offsets are committed only after a flush,
//! so a task that starts again never begins behind a number that was not flushed.

use std::collections::BTreeMap;

use crate::observation::{Observation, OfCompanion};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;
use crate::plan::companions::PLAIN_SOURCE;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "connect-sink",
    promise: "A sink connector flushes a record only with or after all that came before it",
    guarantees: &["K4"],
    observes: &["Flushed"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(ConnectSink {
        may_reorder: plan.may_reorder_plain_source(),
        next: BTreeMap::new(),
    })
}

struct ConnectSink {
    /// Whether the source without transactions may write a number before a lower one. Then only the
    /// numbers of the other source show what the sink skips.
    may_reorder: bool,
    /// The lowest number of each counter that was not flushed yet.
    next: BTreeMap<String, i64>,
}

impl Oracle for ConnectSink {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Companion(OfCompanion::Flushed(numbers)) = seen else {
            return Ok(());
        };

        for (counter, number) in numbers {
            if self.may_reorder && counter.starts_with(PLAIN_SOURCE) {
                continue;
            }

            let next = self.next.entry(counter.clone()).or_default();
            if number > next {
                return Err(format!(
                    "the sink flushes {number} of {counter}, but has never flushed {next}"
                ));
            }
            if number == next {
                *next += 1;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::companion::fires;

    fn flushed(numbers: &[i64]) -> OfCompanion {
        let of_counter = |number: &i64| ("source/0".to_owned(), *number);
        OfCompanion::Flushed(numbers.iter().map(of_counter).collect())
    }

    #[test]
    fn a_flush_may_repeat_but_not_skip() {
        assert!(fires([flushed(&[0, 1]), flushed(&[1, 2])]).is_empty());
        assert_eq!(fires([flushed(&[0, 1]), flushed(&[3])]), ["connect-sink"]);
    }
}
