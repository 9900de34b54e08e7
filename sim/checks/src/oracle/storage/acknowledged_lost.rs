//! No acknowledged record is lost (L8, E6 lost-write), with acks=all or, on a single node, with
//! acks=1, whatever crashes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_types::Offset;

use crate::excuses::Excuses;
use crate::observation::{Observation, ReadRecord, RecordId};
use crate::oracle::trimmed::Trimmed;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "acknowledged-lost",
    promise: "No record that was acknowledged with acks=all or 1 is missing, unless it was deleted",
    guarantees: &["L8", "E6 lost-write", "E6 unseen"],
    observes: &["DeleteAsked", "Acked", "Fetched", "ReadAll"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(AcknowledgedLost {
        trimmed: Trimmed::new(plan),
        with_offset: BTreeMap::new(),
        without_offset: BTreeMap::new(),
    })
}

pub(super) struct AcknowledgedLost {
    trimmed: Trimmed,
    /// Records acknowledged with an offset.
    with_offset: BTreeMap<PlanPartition, BTreeMap<Offset, Acknowledged>>,
    /// Records acknowledged without an offset, with the first time.
    without_offset: BTreeMap<(PlanPartition, RecordId), u64>,
}

/// A record that was acknowledged at an offset.
struct Acknowledged {
    record: RecordId,
    /// When it was acknowledged first. A read that began before must only return it if it is below
    /// the end of the log at that time.
    tick: u64,
}

impl AcknowledgedLost {
    /// Checks that no acknowledged offset has another record.
    fn check_read(&self, tp: PlanPartition, records: &[ReadRecord]) -> Result<(), String> {
        let Some(acked) = self.with_offset.get(&tp) else {
            return Ok(());
        };

        for record in records {
            let Some(expected) = acked.get(&record.offset) else {
                continue;
            };

            // an unreadable value is checked by another oracle
            if let Ok(payload) = &record.payload
                && payload.record != expected.record
            {
                return Err(format!(
                    "{} was acknowledged at {tp}@{}, where {} is now",
                    expected.record, record.offset, payload.record
                ));
            }
        }

        Ok(())
    }

    /// Checks that all records are there that were acknowledged before the read was `asked` for and
    /// not deleted. The log starts at `start`.
    fn check_all(
        &self,
        tp: PlanPartition,
        asked: u64,
        start: Offset,
        records: &[ReadRecord],
    ) -> Result<(), String> {
        let end = records.last().map_or(start, |last| last.offset.next());
        let there: BTreeSet<Offset> = records.iter().map(|record| record.offset).collect();
        let acked = self.with_offset.get(&tp).into_iter().flatten();
        let deleted = self.trimmed.below(tp, start);

        let due = |offset, acked: &Acknowledged| {
            offset >= deleted && (acked.tick <= asked || offset < end)
        };
        let mut lost =
            acked.filter(|(offset, acked)| due(**offset, acked) && !there.contains(offset));
        if let Some((offset, Acknowledged { record, .. })) = lost.next() {
            let more = lost.count();
            return Err(format!(
                "{record} was acknowledged at {tp}@{offset} and is gone, with {more} more; the log \
                 ends at {end}"
            ));
        }

        if deleted > Offset::ZERO {
            // records without an offset may have been deleted
            return Ok(());
        }

        let found: BTreeSet<RecordId> = records
            .iter()
            .filter_map(|record| Some(record.payload.as_ref().ok()?.record))
            .collect();
        for (&(partition, record), &tick) in &self.without_offset {
            if partition == tp && tick <= asked && !found.contains(&record) {
                return Err(format!(
                    "{record} was acknowledged at {tp} and is nowhere in it"
                ));
            }
        }

        Ok(())
    }
}

impl Oracle for AcknowledgedLost {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.trimmed.excuse(excuses);
    }

    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
        match seen {
            Observation::Acked {
                record,
                tp,
                offset: Some(offset),
                ..
            } => {
                let known = self.with_offset.entry(*tp).or_default();
                let first = known.entry(*offset).or_insert(Acknowledged {
                    record: *record,
                    tick,
                });
                if first.record != *record {
                    let before = first.record;
                    return Err(format!(
                        "{before} and {record} were both acknowledged at {tp}@{offset}"
                    ));
                }

                Ok(())
            }
            Observation::Acked {
                record,
                tp,
                offset: None,
                ..
            } => {
                self.without_offset.entry((*tp, *record)).or_insert(tick);
                Ok(())
            }
            Observation::Fetched { tp, records, .. } => self.check_read(*tp, records),
            Observation::ReadAll {
                tp,
                asked,
                start,
                records,
            } => {
                self.check_read(*tp, records)?;
                self.check_all(*tp, *asked, *start, records)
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
    fn a_lost_record_is_reported() {
        let a = record(1, 0);
        let b = record(1, 1);
        let history = [
            sent(a),
            sent(b),
            acked(a, 0),
            acked(b, 1),
            read_all(vec![at(0, a)]),
        ];

        // its partition serves nevertheless
        assert_eq!(fires(&history), ["acknowledged-lost", "cut-in-silence"]);
    }

    #[test]
    fn a_record_acknowledged_during_the_read_may_be_missing() {
        let a = record(1, 0);
        let b = record(1, 1);
        let c = record(1, 2);
        let found = |asked, records| {
            let read = Observation::ReadAll {
                tp: TP,
                asked,
                start: Offset::ZERO,
                records,
            };
            fires(&[sent(a), sent(b), sent(c), acked(a, 0), acked(b, 1), read])
                .contains(&"acknowledged-lost")
        };

        assert!(
            !found(4, vec![at(0, a)]),
            "it was acknowledged after the read began"
        );
        assert!(found(5, vec![at(0, a)]), "it was acknowledged before");
        assert!(
            found(4, vec![at(0, a), at(2, c)]),
            "the log has later records"
        );
    }

    #[test]
    fn only_deleted_records_may_be_missing() {
        let a = record(1, 0);
        let b = record(1, 1);
        let history = |to, start| {
            [
                sent(a),
                sent(b),
                acked(a, 0),
                acked(b, 1),
                delete_asked(to),
                read_from(start, vec![at(1, b)]),
            ]
        };
        assert!(fires(&history(1, 1)).is_empty());
        assert_eq!(
            fires(&history(0, 1)),
            ["acknowledged-lost"],
            "no deletion was requested"
        );
        assert_eq!(
            fires(&history(1, 0)),
            ["acknowledged-lost"],
            "it is above the log start"
        );

        let all = [
            sent(a),
            sent(b),
            acked(a, 0),
            acked(b, 1),
            delete_asked(1),
            read_from(2, vec![]),
        ];

        assert_eq!(
            fires(&all),
            ["acknowledged-lost"],
            "more is gone than was requested"
        );
    }

    #[test]
    fn a_replaced_record_is_reported() {
        let a = record(1, 0);
        let b = record(2, 0);
        let history = [sent(a), sent(b), acked(a, 0), fetched(vec![at(0, b)])];
        assert_eq!(fires(&history), ["acknowledged-lost"]);
    }
}
