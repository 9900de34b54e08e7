//! Records of an idempotent producer are in the order of sending, and their sequences have no gap
//! (I1, KIP-98), acknowledged or not.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::{Offset, ProducerEpoch, ProducerId, Sequence};

use super::idempotent_duplicate::idempotent;
use super::order::first_appearances_in_order;
use crate::observation::{LogBatch, Observation, RecordId};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "idempotent-order",
    promise: "Records of an idempotent producer are in the order of sending, and their sequences \
              have no gap",
    guarantees: &["I1", "X9"],
    observes: &["Failed", "ReadAll", "Log"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(IdempotentOrder::new(plan))
}

pub(super) struct IdempotentOrder {
    producers: BTreeSet<u16>,
    /// Producers with a failed record.
    failed: BTreeSet<u16>,
    /// The log start of each partition at its last read.
    starts: BTreeMap<PlanPartition, Offset>,
}

impl IdempotentOrder {
    pub(super) fn new(plan: &Plan) -> IdempotentOrder {
        IdempotentOrder {
            producers: idempotent(plan),
            failed: BTreeSet::new(),
            starts: BTreeMap::new(),
        }
    }
}

/// In one log the epochs of a producer never fall, and within an epoch each batch follows the one
/// before. The first batch has sequence 0, unless a record of its producer failed: a log without
/// state for a producer accepts any sequence (KIP-98), and failed records leave a gap. If the first
/// batches were deleted, the first remaining one may have any sequence.
fn sequences(
    tp: PlanPartition,
    batches: &[LogBatch],
    failed: &BTreeSet<u16>,
) -> Result<(), String> {
    let mut next: BTreeMap<ProducerId, (ProducerEpoch, Sequence)> = BTreeMap::new();
    let is_deleted = batches
        .first()
        .is_some_and(|first| first.base > Offset::ZERO);

    for batch in batches.iter().filter(|batch| batch.producer_id.get() >= 0) {
        let id = batch.producer_id;
        let epoch = batch.producer_epoch;
        let expected = match next.get(&id) {
            Some((last, _)) if epoch < *last => {
                return Err(format!(
                    "{tp}@{}: producer {id} fell from epoch {last} to {epoch}",
                    batch.base
                ));
            }
            Some((last, expected)) if epoch == *last => *expected,
            None if is_deleted => batch.base_sequence,
            None if batch.senders.iter().any(|sender| failed.contains(sender)) => {
                batch.base_sequence
            }
            _ => Sequence(0),
        };

        if batch.base_sequence != expected {
            let found = batch.base_sequence;
            return Err(format!(
                "{tp}@{}: producer {id} has sequence {found} instead of {expected}",
                batch.base
            ));
        }

        let count = i32::try_from(batch.next.since(batch.base)).unwrap_or(i32::MAX);
        next.insert(id, (epoch, expected.plus(count)));
    }

    Ok(())
}

impl Oracle for IdempotentOrder {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Failed { record, .. } => {
                self.failed.insert(record.producer);
                Ok(())
            }
            Observation::ReadAll {
                tp, records, start, ..
            } => {
                self.starts.insert(*tp, *start);
                let counts = |record: RecordId| self.producers.contains(&record.producer);
                first_appearances_in_order(*tp, records, counts, |_, _| false)
            }
            Observation::Log { tp, batches } => {
                // below the log start, a former leader may keep records that were never committed
                let start = self.starts.get(tp).copied().unwrap_or(Offset::ZERO);
                let deleted = batches
                    .iter()
                    .take_while(|batch| batch.next <= start)
                    .count();
                sequences(*tp, &batches[deleted..], &self.failed)
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    #[test]
    fn a_changed_order_is_reported() {
        let a = record(0, 0);
        let b = record(0, 1);
        assert_eq!(
            fires(&[sent(a), sent(b), read_all(vec![at(0, b), at(1, a)])]),
            ["idempotent-order"]
        );
    }

    #[test]
    fn a_gap_in_the_sequences_is_reported() {
        let batches = vec![batch(0, 0, 0, 2), batch(2, 0, 3, 1)];
        assert_eq!(
            fires(&[Observation::Log { tp: TP, batches }]),
            ["idempotent-order"]
        );
    }

    #[test]
    fn a_gap_counts_only_after_the_log_start() {
        let from = |start| {
            let batches = vec![batch(0, 0, 0, 2), batch(2, 0, 3, 1)];
            fires(&[
                read_from(start, Vec::new()),
                Observation::Log { tp: TP, batches },
            ])
            .contains(&RULE.id)
        };
        assert_eq!((from(1), from(2)), (true, false));
    }

    #[test]
    fn a_log_begins_with_sequence_0_unless_a_record_failed() {
        let late = Observation::Log {
            tp: TP,
            batches: vec![batch(0, 0, 3, 1)],
        };
        assert_eq!(fires(std::slice::from_ref(&late)), ["idempotent-order"]);

        let failed = Observation::Failed {
            record: record(0, 0),
            reason: "timed out".into(),
        };
        assert!(fires(&[failed, late]).is_empty());
    }
}
