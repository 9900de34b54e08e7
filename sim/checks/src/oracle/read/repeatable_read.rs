//! Reading an offset again returns the same record, byte for byte (L9, E6 inconsistent-offsets),
//! for every client and after crashes.

use std::collections::BTreeMap;

use milena_types::Offset;

use crate::observation::{Observation, ReadRecord};
use crate::oracle::trimmed::Trimmed;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "repeatable-read",
    promise: "Reading an offset again returns the same bytes, until the record is deleted",
    guarantees: &["L9", "E6 inconsistent-offsets"],
    observes: &["DeleteAsked", "Fetched", "ReadAll", "OutOfRange"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(RepeatableRead {
        trimmed: Trimmed::new(plan),
        read: BTreeMap::new(),
    })
}

pub(super) struct RepeatableRead {
    trimmed: Trimmed,
    /// The digest of each record that was read, by partition and offset, and when it was read
    /// first.
    read: BTreeMap<PlanPartition, BTreeMap<Offset, (u64, u64)>>,
}

impl RepeatableRead {
    fn check(
        &mut self,
        tp: PlanPartition,
        records: &[ReadRecord],
        tick: u64,
    ) -> Result<(), String> {
        let read = self.read.entry(tp).or_default();
        for record in records {
            let (before, _) = *read.entry(record.offset).or_insert((record.digest, tick));
            if before != record.digest {
                let what = match &record.payload {
                    Ok(payload) => payload.record.to_string(),
                    Err(problem) => problem.clone(),
                };
                return Err(format!(
                    "{tp}@{} was read before, with other bytes; now {what}",
                    record.offset
                ));
            }
        }

        Ok(())
    }

    /// The last offset that was read before `asked`. A read that began then need not return records
    /// that others read later.
    fn last_by(&self, tp: PlanPartition, asked: u64) -> Option<Offset> {
        let mut read = self.read.get(&tp)?.iter().rev();
        read.find(|(_, (_, tick))| *tick <= asked)
            .map(|(offset, _)| *offset)
    }
}

impl Oracle for RepeatableRead {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
        match seen {
            Observation::Fetched { tp, records, .. } => self.check(*tp, records, tick),
            Observation::ReadAll {
                tp,
                asked,
                start,
                records,
            } => {
                self.check(*tp, records, tick)?;
                let there = records.last().map(|record| record.offset);
                match self.last_by(*tp, *asked) {
                    Some(last) if there < Some(last) && last >= self.trimmed.below(*tp, *start) => {
                        Err(format!("{tp}@{last} was read before and is gone"))
                    }
                    _ => Ok(()),
                }
            }
            Observation::OutOfRange { tp, from } => {
                let last = self.read.get(tp).and_then(|read| read.keys().next_back());
                match last {
                    Some(last) if *from <= last.next() && !self.trimmed.may_be_gone(*tp, *from) => {
                        Err(format!(
                            "{tp} was read up to {last}, but {from} is out of range"
                        ))
                    }
                    _ => Ok(()),
                }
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
    fn another_record_at_an_offset_is_reported() {
        let a = record(2, 0);
        let b = record(2, 1);
        let history = [
            sent(a),
            sent(b),
            fetched(vec![at(0, a)]),
            fetched(vec![at(0, b)]),
        ];
        assert_eq!(fires(&history), ["repeatable-read"]);
    }

    #[test]
    fn a_read_may_end_before_records_that_others_read_later() {
        let a = record(2, 0);
        let b = record(2, 1);
        let found = |asked| {
            let read = vec![at(0, a)];
            let all = Observation::ReadAll {
                tp: TP,
                asked,
                start: Offset::ZERO,
                records: read,
            };
            fires(&[sent(a), sent(b), fetched(vec![at(0, a), at(1, b)]), all])
                .contains(&"repeatable-read")
        };
        assert!(!found(2) && found(3), "others read b at 3");
    }

    #[test]
    fn a_missing_record_is_reported() {
        let a = record(2, 0);
        let b = record(2, 1);
        let history = [
            sent(a),
            sent(b),
            fetched(vec![at(0, a), at(1, b)]),
            read_all(vec![at(0, a)]),
        ];
        assert_eq!(fires(&history), ["repeatable-read"]);

        let gone = Observation::OutOfRange {
            tp: TP,
            from: Offset(2),
        };
        assert_eq!(
            fires(&[sent(a), sent(b), fetched(vec![at(0, a), at(1, b)]), gone]),
            ["repeatable-read"]
        );
    }

    #[test]
    fn only_deleted_offsets_may_be_out_of_range() {
        let a = record(2, 0);
        let b = record(2, 1);
        let out = |from| {
            let gone = Observation::OutOfRange {
                tp: TP,
                from: Offset(from),
            };

            fires(&[
                sent(a),
                sent(b),
                fetched(vec![at(0, a), at(1, b)]),
                delete_asked(1),
                gone,
            ])
        };
        assert!(out(0).is_empty());
        assert_eq!(out(1), ["repeatable-read"]);
    }
}
