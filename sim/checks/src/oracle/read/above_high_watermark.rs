//! Consumers get no record at or above the high watermark (L7): neither the one in the reply nor
//! the broker's own.

use crate::observation::Observation;
use crate::oracle::{ALWAYS, Oracle, Rule};
use crate::plan::{Damage, Plan};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "above-high-watermark",
    promise: "Consumers get no record at or above the high watermark",
    guarantees: &["L7"],
    observes: &["Fetched"],
    holds: ALWAYS,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(AboveHighWatermark { plan: plan.clone() })
}

pub(super) struct AboveHighWatermark {
    plan: Plan,
}

impl Oracle for AboveHighWatermark {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Fetched {
            tp,
            records,
            high_watermark,
            broker,
            ..
        } = seen
        else {
            return Ok(());
        };

        let Some(last) = records.last() else {
            return Ok(());
        };

        if last.offset >= *high_watermark {
            return Err(format!(
                "{tp}@{} was given with a high watermark of {high_watermark}",
                last.offset
            ));
        }

        let Some(broker) = broker else {
            return Ok(());
        };

        // The reply may have left before a power loss, a replaced disk, or a recovery that took a
        // corrupted batch for a torn tail.
        let may_have_fallen =
            self.plan.may_lose_records(tp.topic) || self.plan.damage() >= Damage::Corrupted;
        if last.offset >= *broker && !may_have_fallen {
            return Err(format!(
                "{tp}@{} was given, and the broker's high watermark is {broker}",
                last.offset
            ));
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    #[test]
    fn a_record_above_the_high_watermark_is_reported() {
        let a = record(2, 0);
        for named in [true, false] {
            let mut early = fetched(vec![at(0, a)]);
            if let Observation::Fetched {
                high_watermark,
                broker,
                ..
            } = &mut early
            {
                *(if named {
                    high_watermark
                } else {
                    broker.as_mut().unwrap()
                }) = milena_types::Offset(0);
            }

            assert_eq!(fires(&[sent(a), early]), ["above-high-watermark"]);
        }
    }
}
