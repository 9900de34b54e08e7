//! A Streams application gives the output of the test driver for the same input (K5). With
//! `exactly_once_v2`, no committed record shows that an input was processed twice.

use crate::observation::{Observation, OfCompanion, StreamsOutput};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;
use crate::plan::companions::STREAMS_PROGRAM;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "streams-output",
    promise: "A Streams application ends with the output of the test driver, and with exactly-once \
              it processes no record twice",
    guarantees: &["K5"],
    observes: &["StreamsOutput", "QueryResult"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(OutputOfDriver)
}

struct OutputOfDriver;

impl Oracle for OutputOfDriver {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        if let Observation::Companion(OfCompanion::Result(result)) = seen
            && result.query == STREAMS_PROGRAM
        {
            return super::program::check(result);
        }

        let Observation::Companion(OfCompanion::Output(output)) = seen else {
            return Ok(());
        };

        if output.is_exactly_once {
            check_exact(output)?;
        }

        if output.is_final
            && let Some((key, value)) = output.first_missing()
        {
            let found = output.found_for(key);
            return Err(format!(
                "key {key} of {} never gets the value {value}; it has {found:?}",
                output.topic
            ));
        }
        Ok(())
    }
}

/// Each input record raises the value of its key. So values that are processed once rise, and stay
/// within the last one of the test driver.
fn check_exact(output: &StreamsOutput) -> Result<(), String> {
    for (key, values) in &output.found {
        let last = output.expected.get(key).and_then(|values| values.last());
        let is_rising = values.is_sorted_by(|value, next| value < next);
        if !is_rising || values.last() > last {
            return Err(format!(
                "key {key} of {} has {values:?}; the test driver ends with {last:?}",
                output.topic
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::companion::fires;

    fn counts(found: &[i64], is_final: bool) -> [OfCompanion; 1] {
        [OfCompanion::Output(StreamsOutput {
            topic: "counts".to_owned(),
            is_exactly_once: true,
            is_aggregate: true,
            found: [(7, found.to_vec())].into(),
            expected: [(7, vec![1, 2, 3])].into(),
            is_final,
        })]
    }

    #[test]
    fn a_count_may_skip_steps_but_neither_repeat_nor_exceed_them() {
        assert!(fires(counts(&[1, 3], true)).is_empty());
        assert_eq!(fires(counts(&[1, 1], false)), ["streams-output"]);
        assert_eq!(fires(counts(&[3, 4], false)), ["streams-output"]);
    }

    #[test]
    fn the_last_count_is_missing_only_at_the_end() {
        assert!(fires(counts(&[1, 2], false)).is_empty());
        assert_eq!(fires(counts(&[1, 2], true)), ["streams-output"]);
    }
}
