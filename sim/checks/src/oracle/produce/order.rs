//! Without idempotence but with one request in flight, acknowledged records are in the order of
//! sending (E6 nonmonotonic-send). Retries may repeat records: the first copy counts, unless it may
//! have been deleted.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::Offset;

use crate::observation::{Observation, ReadRecord, RecordId};
use crate::oracle::{Oracle, Rule, UNLESS_DISKS_LOST};
use crate::plan::{Mode, Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "order",
    promise: "With one request in flight, acknowledged records are in the order of sending",
    guarantees: &["X9", "E6 nonmonotonic-send"],
    observes: &["Acked", "ReadAll"],
    holds: UNLESS_DISKS_LOST,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(Order::new(plan))
}

pub(super) struct Order {
    producers: BTreeSet<u16>,
    /// The acknowledged records with their offsets, if known.
    acknowledged: BTreeMap<RecordId, Option<Offset>>,
}

impl Order {
    pub(super) fn new(plan: &Plan) -> Order {
        let mut producers = BTreeSet::new();
        for (index, producer) in (0..).zip(&plan.producers) {
            if producer.mode != Mode::Idempotent && producer.in_flight == 1 {
                producers.insert(index);
            }
        }

        Order {
            producers,
            acknowledged: BTreeMap::new(),
        }
    }

    /// Whether an earlier copy of `late` may have been deleted below `start`, in front of `early`,
    /// which was sent later. A producer sends `early` only after `late` was acknowledged, or both
    /// in one batch. Either way there was a copy at the same distance as that of the acknowledged
    /// ones, or closer to the start.
    fn may_be_deleted(&self, late: RecordId, early: (RecordId, Offset), start: Offset) -> bool {
        let acknowledged = |record: RecordId| self.acknowledged.get(&record).copied().flatten();
        let (early, early_offset) = early;
        let (Some(before), Some(behind)) = (acknowledged(late), acknowledged(early)) else {
            return false;
        };

        let distance = behind.get() - before.get();
        early_offset.get() - distance < start.get()
    }
}

/// Checks that the first copies of the records selected by `counts` are in the order of sending.
/// `is_excused` says whether a record after a later one need not be its first copy.
pub(super) fn first_appearances_in_order(
    tp: PlanPartition,
    records: &[ReadRecord],
    counts: impl Fn(RecordId) -> bool,
    is_excused: impl Fn(RecordId, (RecordId, Offset)) -> bool,
) -> Result<(), String> {
    let mut met = BTreeSet::new();
    let mut last: BTreeMap<u16, (RecordId, Offset)> = BTreeMap::new();
    for record in records {
        let Ok(payload) = &record.payload else {
            continue;
        };

        let id = payload.record;
        if !counts(id) || !met.insert(id) {
            continue;
        }

        match last.get(&id.producer) {
            Some(&(previous, offset)) if previous > id => {
                if !is_excused(id, (previous, offset)) {
                    return Err(format!(
                        "{id} is at {tp}@{}, after {previous}",
                        record.offset
                    ));
                }
            }
            _ => {
                last.insert(id.producer, (id, record.offset));
            }
        }
    }

    Ok(())
}

impl Oracle for Order {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Acked { record, offset, .. } => {
                self.acknowledged.insert(*record, *offset);
                Ok(())
            }
            Observation::ReadAll { tp, records, .. } => {
                let start = records.first().map_or(Offset::ZERO, |first| first.offset);
                let counts = |record: RecordId| {
                    self.producers.contains(&record.producer)
                        && self.acknowledged.contains_key(&record)
                };
                let is_excused = |late, early| self.may_be_deleted(late, early, start);
                first_appearances_in_order(*tp, records, counts, is_excused)
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::oracle::history::*;

    #[test]
    fn a_changed_order_is_reported_for_one_request_in_flight() {
        let swapped = |producer| {
            let a = record(producer, 0);
            let b = record(producer, 1);
            fires(&[
                sent(a),
                sent(b),
                acked(b, 0),
                acked(a, 1),
                read_all(vec![at(0, b), at(1, a)]),
            ])
        };
        assert_eq!(swapped(1), ["order"]);
        assert!(
            swapped(2).is_empty(),
            "several requests in flight may be reordered"
        );
    }

    #[test]
    fn a_late_copy_is_allowed_if_the_first_was_deleted() {
        let a = record(1, 0);
        let b = record(1, 1);
        let found = |acked_a, acked_b, found| {
            fires(&[
                sent(a),
                sent(b),
                acked(a, acked_a),
                acked(b, acked_b),
                read_all(found),
            ])
            .contains(&"order")
        };

        assert!(
            !found(3, 5, vec![at(5, b), at(6, a)]),
            "a retry that came late"
        );
        assert!(
            !found(9, 10, vec![at(6, b), at(9, a), at(10, b)]),
            "one batch, of which the first half was deleted"
        );

        assert!(
            found(
                9,
                10,
                vec![at(4, record(1, 9)), at(6, b), at(9, a), at(10, b)]
            ),
            "nothing was deleted"
        );
    }
}
