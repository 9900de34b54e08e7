//! A record of an idempotent producer is in the log at most once (I1, E6 duplicate).
//!
//! A replica that begins at the leader's log start knows nothing of the batches before it. If it
//! then leads, it stores a retry of such a batch again, as Kafka 4.3 does. The first copy is deleted
//! by then, so no single read has both. The copy of a log for another disk is such a replica too.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_types::Offset;

use crate::excuses::Excuses;
use crate::observation::{Observation, ReadRecord, RecordId};
use crate::oracle::trimmed::Trimmed;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Mode, Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "idempotent-duplicate",
    promise: "A record of an idempotent producer is in the log at most once",
    guarantees: &["I1", "E6 duplicate"],
    observes: &["DeleteAsked", "Fetched", "ReadAll"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(IdempotentDuplicate::new(plan))
}

pub(super) struct IdempotentDuplicate {
    producers: BTreeSet<u16>,
    places: BTreeMap<RecordId, (PlanPartition, Offset)>,
    has_replicas: bool,
    trimmed: Trimmed,
}

impl IdempotentDuplicate {
    pub(super) fn new(plan: &Plan) -> IdempotentDuplicate {
        IdempotentDuplicate {
            producers: idempotent(plan),
            places: BTreeMap::new(),
            has_replicas: plan.nodes > 1 || !plan.moved().is_empty(),
            trimmed: Trimmed::new(plan),
        }
    }

    fn check(&mut self, tp: PlanPartition, records: &[ReadRecord]) -> Result<(), String> {
        let mut in_this_read = BTreeSet::new();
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
            let (first_tp, first_offset) = first;

            let is_alone = in_this_read.insert(payload.record);
            let may_be_forgotten = self.has_replicas
                && first_tp == tp
                && self
                    .trimmed
                    .may_be_gone(tp, first_offset.min(record.offset));
            if first != place && !(is_alone && may_be_forgotten) {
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
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.trimmed.excuse(excuses);
    }

    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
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
    use crate::plan::Plan;

    #[test]
    fn a_second_copy_is_allowed_only_if_a_replica_may_have_missed_the_first() {
        let a = record(0, 0);
        let is_reported = |plan, deleted_below, later| {
            let history = [
                sent(a),
                fetched(vec![at(0, a)]),
                delete_asked(deleted_below),
                fetched(later),
            ];
            fires_in(&plan, &history).contains(&"idempotent-duplicate")
        };

        assert!(!is_reported(cluster_plan(), 1, vec![at(1, a)]));
        assert!(is_reported(cluster_plan(), 0, vec![at(1, a)]));
        assert!(is_reported(cluster_plan(), 1, vec![at(0, a), at(1, a)]));
        let lone = Plan {
            acts: Vec::new(),
            ..plan()
        };
        assert!(is_reported(lone, 1, vec![at(1, a)]));
    }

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
