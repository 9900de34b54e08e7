//! A member of a group gets records of its partitions only, each partition in order and without a
//! gap from its assignment on (G8). Deleted records may be missing.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_types::Offset;

use crate::excuses::Excuses;
use crate::observation::{MemberId, Observation, OfMember, ReadRecord, RecordId};
use crate::oracle::trimmed::Trimmed;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "member-polls",
    promise: "A member of a group gets the records of its partitions in order and without a gap, \
              and no others",
    guarantees: &["G8"],
    observes: &["Member", "ReadAll", "DeleteAsked"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(MemberPolls {
        assigned: BTreeMap::new(),
        gaps: Vec::new(),
        trimmed: Trimmed::new(plan),
    })
}

pub(super) struct MemberPolls {
    /// The last offset that each member got of each of its partitions.
    assigned: BTreeMap<(MemberId, PlanPartition), Option<Offset>>,
    gaps: Vec<Gap>,
    trimmed: Trimmed,
}

/// A member got nothing of a partition between the offsets `last` and `next`.
struct Gap {
    id: MemberId,
    tp: PlanPartition,
    last: Offset,
    next: Offset,
}

impl MemberPolls {
    fn got(
        &mut self,
        id: MemberId,
        tp: PlanPartition,
        records: &[(Offset, Option<RecordId>)],
    ) -> Result<(), String> {
        let Some(last) = self.assigned.get_mut(&(id, tp)) else {
            return Err(format!(
                "{id} got records of {tp}, which is not assigned to it"
            ));
        };

        for (offset, _) in records {
            match last.replace(*offset) {
                Some(before) if *offset <= before => {
                    return Err(format!("{id} got {tp}@{before} and then {offset}"));
                }
                Some(before) if *offset > before.next() => {
                    self.gaps.push(Gap {
                        id,
                        tp,
                        last: before,
                        next: *offset,
                    });
                }
                _ => {}
            }
        }

        Ok(())
    }

    fn judge(&self, tp: PlanPartition, records: &[ReadRecord]) -> Result<(), String> {
        for Gap { id, last, next, .. } in self.gaps.iter().filter(|gap| gap.tp == tp) {
            let is_left_out = |offset: Offset| {
                offset > *last && offset < *next && !self.trimmed.may_be_gone(tp, offset)
            };
            if let Some(record) = records.iter().find(|record| is_left_out(record.offset)) {
                return Err(format!(
                    "{id} got {tp}@{last} and then {next}: {} was skipped",
                    record.offset
                ));
            }
        }

        Ok(())
    }
}

impl Oracle for MemberPolls {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.trimmed.excuse(excuses);
    }

    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
        match seen {
            Observation::Member { id, what } => match what {
                OfMember::Assigned(all) => self
                    .assigned
                    .extend(all.iter().map(|tp| ((*id, *tp), None))),
                OfMember::Revoked(all) | OfMember::Lost(all) => {
                    self.assigned
                        .retain(|(process, tp), _| process != id || !all.contains(tp));
                }
                OfMember::Got { tp, records, .. } => return self.got(*id, *tp, records),
                OfMember::Processed { .. } | OfMember::Failed { .. } | OfMember::Closed { .. } => {}
            },
            Observation::ReadAll { tp, records, .. } => return self.judge(*tp, records),
            _ => {}
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn member(what: OfMember) -> Observation {
        Observation::Member { id: ID, what }
    }

    fn got(offsets: &[i64]) -> Observation {
        let records = offsets
            .iter()
            .map(|offset| (Offset(*offset), None))
            .collect();
        member(OfMember::Got {
            tp: TP,
            generation: None,
            records,
        })
    }

    #[test]
    fn repeated_skipped_and_foreign_records_are_reported() {
        let assigned = || member(OfMember::Assigned(vec![TP]));
        let is_wrong = |history: &[Observation]| fires(history).contains(&"member-polls");
        assert!(is_wrong(&[got(&[0])]), "not assigned");
        assert!(
            is_wrong(&[assigned(), member(OfMember::Revoked(vec![TP])), got(&[0])]),
            "revoked"
        );
        assert!(is_wrong(&[assigned(), got(&[0, 1]), got(&[1])]), "repeated");
        assert!(
            !is_wrong(&[assigned(), got(&[0, 1]), assigned(), got(&[0])]),
            "another assignment"
        );

        let read = || {
            let records = (0..3).map(|number| at(number, record(1, number as u64)));
            [
                sent(record(1, 0)),
                sent(record(1, 1)),
                sent(record(1, 2)),
                read_all(records.collect()),
            ]
        };
        let skips = |offsets: &[i64]| [vec![assigned(), got(offsets)], read().to_vec()].concat();
        assert!(is_wrong(&skips(&[0, 2])), "skipped");
        assert!(!is_wrong(&skips(&[0, 1, 2])));
        assert!(
            !is_wrong(&[vec![delete_asked(2)], skips(&[0, 2])].concat()),
            "deleted"
        );
    }
}
