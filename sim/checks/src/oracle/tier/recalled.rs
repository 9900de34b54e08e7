//! Consumers get exactly the records that were stored, or an error. That holds while an object is
//! damaged, and for a topic that was restored from the objects.

use std::collections::BTreeMap;

use milena_types::Timestamp;

use crate::observation::{Observation, Recall, RecallStep};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "tier-recalled",
    promise: "A topic with a damaged object, and a restored topic, give every stored record at its \
              offset, or an error",
    guarantees: &["T7"],
    observes: &["Recall"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::<Recalled>::default()
}

#[derive(Default)]
struct Recalled {
    stored: BTreeMap<PlanPartition, Vec<Timestamp>>,
}

impl Oracle for Recalled {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Recall(Recall { source, step }) = seen else {
            return Ok(());
        };

        let stored = self.stored.entry(*source).or_default();
        match step {
            RecallStep::Stored(timestamps) => stored.clone_from(timestamps),
            RecallStep::Read {
                wanted,
                offset,
                timestamp,
            } => {
                // A request that the network has held back can add a record later.
                let expected = stored.get(wanted.get() as usize).unwrap_or(timestamp);
                if offset != wanted || timestamp != expected {
                    return Err(format!(
                        "a consumer got another record than the stored {source}@{wanted}"
                    ));
                }
            }
            RecallStep::BadBatch(reason) => {
                return Err(format!("a damaged batch of {source} was served: {reason}"));
            }
            RecallStep::End(end) => {
                let count = stored.len() as i64;
                if end.get() < count {
                    return Err(format!(
                        "a consumer found only {end} of the {count} stored records of {source}"
                    ));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Offset;

    use super::*;
    use crate::oracle::history::fires;
    use crate::oracle::tier::history::partition;

    #[test]
    fn a_wrong_skipped_or_missing_record_is_reported() {
        let source = partition().tp;
        let after_two_records = |step| {
            let stored = RecallStep::Stored(vec![Timestamp(10), Timestamp(11)]);
            fires(&[stored, step].map(|step| Observation::Recall(Recall { source, step })))
        };
        let first = |offset, timestamp| RecallStep::Read {
            wanted: Offset::ZERO,
            offset: Offset(offset),
            timestamp: Timestamp(timestamp),
        };

        for right in [first(0, 10), RecallStep::End(Offset(2))] {
            assert!(after_two_records(right).is_empty());
        }
        for wrong in [
            first(0, 11),
            first(1, 10),
            RecallStep::End(Offset(1)),
            RecallStep::BadBatch("its CRC is wrong".to_owned()),
        ] {
            assert_eq!(after_two_records(wrong), ["tier-recalled"]);
        }
    }
}
