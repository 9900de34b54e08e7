//! A record of an idempotent producer is in the log at most once (I1, E6 duplicate).

use std::collections::{BTreeMap, BTreeSet};

use milena_types::Offset;

use crate::observation::{Observation, ReadRecord, RecordId};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Mode, Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "idempotent-duplicate",
    promise: "A record of an idempotent producer is in the log at most once",
    guarantees: &["I1", "E6 duplicate"],
    observes: &["Fetched", "ReadAll"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(IdempotentDuplicate::new(plan))
}

pub(super) struct IdempotentDuplicate {
    producers: BTreeSet<u16>,
    places: BTreeMap<RecordId, (PlanPartition, Offset)>,
}

impl IdempotentDuplicate {
    pub(super) fn new(plan: &Plan) -> IdempotentDuplicate {
        IdempotentDuplicate {
            producers: idempotent(plan),
            places: BTreeMap::new(),
        }
    }

    fn check(&mut self, tp: PlanPartition, records: &[ReadRecord]) -> Result<(), String> {
        for record in records {
            let Ok(payload) = &record.payload else {
                continue;
            };
            if !self.producers.contains(&payload.record.producer) {
                continue;
            }

            // Two records at one offset are reported by another oracle.
            let place = (tp, record.offset);
            let first = *self.places.entry(payload.record).or_insert(place);
            if first != place {
                let (first_tp, first_offset) = first;
                return Err(format!(
                    "{} is at {first_tp}@{first_offset} and at {tp}@{}",
                    payload.record, record.offset
                ));
            }
        }

        Ok(())
    }
}

/// The plan's idempotent producers.
pub(super) fn idempotent(plan: &Plan) -> BTreeSet<u16> {
    let all = (0..).zip(&plan.producers);
    all.filter(|(_, producer)| producer.mode == Mode::Idempotent)
        .map(|(index, _)| index)
        .collect()
}

impl Oracle for IdempotentDuplicate {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Fetched { tp, records, .. } | Observation::ReadAll { tp, records, .. } => {
                self.check(*tp, records)
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::oracle::history::*;

    #[test]
    fn a_second_copy_is_reported_for_idempotent_producers_only() {
        let a = record(0, 0);
        let b = record(1, 0);
        assert_eq!(
            fires(&[sent(a), fetched(vec![at(0, a), at(1, a)])]),
            ["idempotent-duplicate"]
        );
        assert!(fires(&[sent(b), fetched(vec![at(0, b), at(1, b)])]).is_empty());
    }
}
