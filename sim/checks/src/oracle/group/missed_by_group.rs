//! Members commit after processing, so a group processes every record at least once (G7): once it
//! has committed the end of a partition, no record before is left out. What a member got is what
//! the log has.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_types::Offset;

use crate::excuses::Excuses;
use crate::observation::{MemberId, Observation, OfGroup, OfMember, RecordId};
use crate::oracle::trimmed::Trimmed;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "missed-by-group",
    promise: "A group that has committed the end of a partition has processed every record before",
    guarantees: &["G7"],
    observes: &["Member", "ReadAll", "DeleteAsked", "Group"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(MissedByGroup {
        got: BTreeMap::new(),
        processed: BTreeMap::new(),
        logs: BTreeMap::new(),
        trimmed: Trimmed::new(plan),
    })
}

/// Records by offset; `None` for one that no producer of the plan sent.
type Records = BTreeMap<Offset, Option<RecordId>>;

pub(super) struct MissedByGroup {
    /// What each member has got and not processed yet.
    got: BTreeMap<(MemberId, PlanPartition), Records>,
    /// What each group has processed.
    processed: BTreeMap<(String, PlanPartition), Records>,
    /// The last complete read of each partition.
    logs: BTreeMap<PlanPartition, Records>,
    trimmed: Trimmed,
}

impl MissedByGroup {
    fn judge(&self, group: &str, tp: PlanPartition) -> Result<(), String> {
        // a partition that may lose records is not shown
        let Some(log) = self.logs.get(&tp) else {
            return Ok(());
        };

        let nothing = Records::new();
        let processed = self
            .processed
            .get(&(group.to_owned(), tp))
            .unwrap_or(&nothing);

        for (offset, record) in log {
            if self.trimmed.may_be_gone(tp, *offset) {
                continue;
            }

            let name = record.map_or("a record".to_owned(), |record| record.to_string());
            match processed.get(offset) {
                None => {
                    return Err(format!(
                        "group {group} never processed {name} at {tp}@{offset}"
                    ));
                }
                Some(other) if other != record => {
                    return Err(format!(
                        "group {group} got {other:?} at {tp}@{offset}, which is {name}"
                    ));
                }
                Some(_) => {}
            }
        }

        Ok(())
    }
}

impl Oracle for MissedByGroup {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.trimmed.excuse(excuses);
    }

    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
        match seen {
            Observation::Member {
                id,
                what: OfMember::Got { tp, records, .. },
            } => {
                self.got
                    .entry((*id, *tp))
                    .or_default()
                    .extend(records.iter().copied());
            }
            Observation::Member {
                id,
                what: OfMember::Processed { tp },
            } => {
                let got = self.got.remove(&(*id, *tp)).unwrap_or_default();
                self.processed
                    .entry((Plan::group_id(id.group), *tp))
                    .or_default()
                    .extend(got);
            }
            Observation::ReadAll { tp, records, .. } => {
                let mut log = Records::new();
                for record in records {
                    let payload = record.payload.as_ref().ok();
                    log.insert(record.offset, payload.map(|payload| payload.record));
                }
                self.logs.insert(*tp, log);
            }
            Observation::Group {
                group,
                what: OfGroup::AtEnd { partitions },
            } => {
                for tp in partitions {
                    self.judge(group, *tp)?;
                }
            }
            _ => {}
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn got(offset: i64, record: RecordId) -> Observation {
        let records = vec![(Offset(offset), Some(record))];
        Observation::Member {
            id: ID,
            what: OfMember::Got {
                tp: TP,
                generation: None,
                records,
            },
        }
    }

    /// A member processes the first of two records, then `middle` happens, and the group has
    /// committed the end.
    fn history(middle: &[Observation]) -> Vec<Observation> {
        let a = record(1, 0);
        let b = record(1, 1);
        let assigned = Observation::Member {
            id: ID,
            what: OfMember::Assigned(vec![TP]),
        };
        let mut history = vec![sent(a), sent(b), assigned, got(0, a)];
        history.push(Observation::Member {
            id: ID,
            what: OfMember::Processed { tp: TP },
        });
        history.extend(middle.iter().cloned());
        history.push(read_all(vec![at(0, a), at(1, b)]));

        let what = OfGroup::AtEnd {
            partitions: vec![TP],
        };
        history.push(Observation::Group {
            group: "g0".to_owned(),
            what,
        });
        history
    }

    #[test]
    fn records_that_no_member_processed_are_reported() {
        let processed = Observation::Member {
            id: ID,
            what: OfMember::Processed { tp: TP },
        };
        let b = record(1, 1);
        let is_wrong =
            |middle: &[Observation]| fires(&history(middle)).contains(&"missed-by-group");
        assert!(is_wrong(&[]), "never got");
        assert!(is_wrong(&[got(1, b)]), "got, and not processed");
        assert!(
            is_wrong(&[got(1, record(1, 0)), processed.clone()]),
            "another record"
        );
        assert!(!is_wrong(&[got(1, b), processed]));
        assert!(!is_wrong(&[delete_asked(2)]), "deleted");
    }
}
