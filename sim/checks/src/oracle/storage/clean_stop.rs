//! After a clean stop the next start does not read the logs but trusts their recovery points. So a
//! stop may only be marked as clean if each log ends at its recovery point, and not if a log could
//! not be opened (KAFKA-15375). The journal must be empty, and no log may have a marker for it.

use crate::observation::Observation;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "clean-stop",
    promise: "A stop is marked as clean only if every log ends at its recovery point, and the \
              journal is empty",
    guarantees: &["L15"],
    observes: &["CleanStop", "JournalStopped"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(CleanStop)
}

pub(super) struct CleanStop;

impl Oracle for CleanStop {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::CleanStop {
                dir,
                claims,
                durable,
            } if claims != durable => Err(format!(
                "a clean stop says that {dir} ends at {claims}, and its durable batches end at \
                 {durable}"
            )),
            Observation::JournalStopped { left } if !left.is_empty() => Err(format!(
                "a clean stop has left work for a replay: {}",
                left.join(", ")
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
    fn a_log_that_does_not_end_at_its_recovery_point_is_reported() {
        let stop = |claims, durable| Observation::CleanStop {
            dir: "t0-0".into(),
            claims: Offset(claims),
            durable: Offset(durable),
        };
        assert!(fires(&[stop(5, 5), stop(0, 0)]).is_empty());
        assert_eq!(fires(&[stop(5, 9)]), ["clean-stop"]);
        assert_eq!(fires(&[stop(5, 4)]), ["clean-stop"]);
    }

    #[test]
    fn a_journal_that_is_not_empty_is_reported() {
        let stop = |left| Observation::JournalStopped { left };
        assert!(fires(&[stop(Vec::new())]).is_empty());
        assert_eq!(
            fires(&[stop(vec![".milena-journal".into()])]),
            ["clean-stop"]
        );
    }
}
