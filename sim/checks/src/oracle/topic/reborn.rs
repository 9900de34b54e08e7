//! Nothing of a deleted topic appears in a new topic with the same name (L18, KIP-516): no record,
//! offset or producer state. A deleted topic never comes back.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::{ErrorCode, Offset, TopicId};

use crate::observation::{Observation, OfId, RecordId};
use crate::oracle::leaders::Leaders;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "reborn",
    promise: "No record, offset or producer state of a deleted topic appears in a new one with its \
              name, and a deleted topic never comes back",
    guarantees: &["L18"],
    observes: &["Reborn", "Topics", "Settled"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(Reborn {
        brokers: Leaders::of_metadata(plan),
        is_cluster: plan.nodes > 1,
        deleted: BTreeMap::new(),
        sent: BTreeSet::new(),
        acked: BTreeMap::new(),
    })
}

pub(super) struct Reborn {
    /// Whether a broker may not know of a deletion yet, or a new leader of its predecessor's high
    /// watermark.
    brokers: Leaders,
    is_cluster: bool,
    /// The topic ids whose deletion was acknowledged, and when.
    deleted: BTreeMap<TopicId, u64>,
    sent: BTreeSet<(TopicId, RecordId)>,
    /// The acknowledged records of each id, with offset and time.
    acked: BTreeMap<TopicId, BTreeMap<Offset, (RecordId, u64)>>,
}

impl Reborn {
    fn is_deleted(&self, id: TopicId, asked: u64) -> bool {
        !self.brokers.may_be_old(asked) && self.deleted.get(&id).is_some_and(|when| *when <= asked)
    }

    fn lives(&self, id: TopicId, asked: u64, what: &str) -> Result<(), String> {
        if self.is_deleted(id, asked) {
            Err(format!("topic {id} was deleted, and {what}"))
        } else {
            Ok(())
        }
    }

    fn acked(
        &mut self,
        id: TopicId,
        record: RecordId,
        offset: Offset,
        tick: u64,
    ) -> Result<(), String> {
        let sent = self.sent.iter().filter(|(of, _)| *of == id).count();
        if offset.get() >= sent as i64 {
            return Err(format!(
                "{record} was acknowledged at {offset} of topic {id}, to which {sent} were sent"
            ));
        }

        let acked = self.acked.entry(id).or_default();
        match acked.insert(offset, (record, tick)) {
            Some((before, _)) if before != record => Err(format!(
                "{before} and {record} were both acknowledged at {offset} of topic {id}"
            )),
            _ => Ok(()),
        }
    }

    fn read(
        &self,
        id: TopicId,
        asked: u64,
        records: &[(Offset, Result<RecordId, String>)],
        end: Option<Offset>,
    ) -> Result<(), String> {
        for (offset, record) in records {
            let record = record
                .as_ref()
                .map_err(|problem| format!("{offset} of topic {id} holds {problem}"))?;
            if !self.sent.contains(&(id, *record)) {
                return Err(format!(
                    "{offset} of topic {id} holds {record}, which was not sent to it"
                ));
            }

            let acked = self.acked.get(&id).and_then(|acked| acked.get(offset));
            if let Some((expected, _)) = acked
                && expected != record
            {
                return Err(format!(
                    "{expected} was acknowledged at {offset} of topic {id}, which holds {record}"
                ));
            }
        }

        if self.brokers.may_be_old(asked) {
            return Ok(());
        }
        let (Some(end), Some(acked)) = (end, self.acked.get(&id)) else {
            return Ok(());
        };

        for (offset, (record, acked_at)) in acked.range(end..) {
            if *acked_at <= asked {
                return Err(format!(
                    "{record} was acknowledged at {offset} of topic {id}, which ends at {end}"
                ));
            }
        }

        Ok(())
    }

    /// Checks that every record is there that was acknowledged before the read was `asked` for.
    fn is_whole(
        &self,
        id: TopicId,
        asked: u64,
        records: &[(Offset, Result<RecordId, String>)],
    ) -> Result<(), String> {
        let there: BTreeSet<Offset> = records.iter().map(|(offset, _)| *offset).collect();
        for (offset, (record, acked_at)) in self.acked.get(&id).into_iter().flatten() {
            if *acked_at <= asked && !there.contains(offset) {
                return Err(format!(
                    "{record} was acknowledged at {offset} of topic {id} and is gone"
                ));
            }
        }

        Ok(())
    }
}

impl Oracle for Reborn {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.brokers.observe(seen, tick);
        let (id, asked, what) = match seen {
            Observation::Reborn { id, asked, what } => (*id, *asked, what),
            Observation::Topics { asked, topics } => {
                for shown in topics {
                    if self.is_deleted(shown.id, *asked) {
                        return Err(format!("topic {} was deleted and is back", shown.id));
                    }
                }
                return Ok(());
            }
            _ => return Ok(()),
        };

        match what {
            OfId::DeleteAsked => Ok(()),
            OfId::Deleted => {
                self.deleted.entry(id).or_insert(tick);
                Ok(())
            }
            OfId::Sent(record) => {
                self.sent.insert((id, *record));
                Ok(())
            }
            // a leader that was replaced lacks the records that its successor has acknowledged
            OfId::Refused(_, ErrorCode::OutOfOrderSequenceNumber)
                if self.brokers.may_be_old(asked) && self.acked.contains_key(&id) =>
            {
                Ok(())
            }
            OfId::Refused(record, code) => Err(format!(
                "{record} is next in topic {id} and was rejected with {code:?}"
            )),
            OfId::Acked(record, offset) => {
                self.lives(id, asked, "accepted a record")?;
                self.acked(id, *record, *offset, tick)
            }
            OfId::Read {
                records,
                end,
                is_all,
            } => {
                self.lives(id, asked, "was read")?;

                // after an election a fetch may return a lower high watermark, but ListOffsets may
                // not (KIP-207)
                let is_end_reliable = *is_all || !self.is_cluster;
                self.read(id, asked, records, is_end_reliable.then_some(*end))?;

                if *is_all {
                    self.is_whole(id, asked, records)
                } else {
                    Ok(())
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::Shown;
    use crate::oracle::history::*;

    fn id(number: u64) -> TopicId {
        TopicId::from_entropy(number, number)
    }

    fn of(number: u64, what: OfId) -> Observation {
        Observation::Reborn {
            id: id(number),
            asked: 5,
            what,
        }
    }

    fn read(records: &[(i64, u64)], end: i64) -> OfId {
        let records = records
            .iter()
            .map(|(offset, number)| (Offset(*offset), Ok(record(9, *number))));
        OfId::Read {
            records: records.collect(),
            end: Offset(end),
            is_all: false,
        }
    }

    fn acked(number: u64, offset: i64) -> OfId {
        OfId::Acked(record(9, number), Offset(offset))
    }

    /// Two topics with one name: record 0 is in the first, record 1 in the second.
    fn lives(then: Vec<Observation>) -> Vec<&'static str> {
        let mut history = vec![
            of(1, OfId::Sent(record(9, 0))),
            of(1, OfId::DeleteAsked),
            of(1, OfId::Deleted),
            of(2, OfId::Sent(record(9, 1))),
        ];
        history.extend(then);
        fires(&history)
    }

    #[test]
    fn separate_topics_are_accepted() {
        assert!(lives(vec![of(2, acked(1, 0)), of(2, read(&[(0, 1)], 1))]).is_empty());
    }

    #[test]
    fn a_lost_acknowledged_record_is_reported() {
        let all = |records: &[(i64, u64)]| match read(records, 2) {
            OfId::Read { records, end, .. } => Observation::Reborn {
                id: id(2),
                asked: 9,
                what: OfId::Read {
                    records,
                    end,
                    is_all: true,
                },
            },
            other => panic!("{other:?}"),
        };

        let next = of(2, OfId::Sent(record(9, 2)));
        let history = |last| vec![next.clone(), of(2, acked(1, 0)), of(2, acked(2, 1)), last];
        assert!(lives(history(all(&[(0, 1), (1, 2)]))).is_empty());
        assert_eq!(lives(history(all(&[(1, 2)]))), ["reborn"]);
    }

    #[test]
    fn a_record_of_the_deleted_topic_is_reported() {
        assert_eq!(lives(vec![of(2, read(&[(0, 0)], 1))]), ["reborn"]);
    }

    #[test]
    fn an_offset_of_the_deleted_topic_is_reported() {
        assert_eq!(
            lives(vec![of(2, acked(1, 1))]),
            ["reborn"],
            "it continues where the deleted topic ended"
        );

        let early = Observation::Reborn {
            id: id(2),
            asked: 4,
            what: read(&[], 0),
        };
        assert!(
            lives(vec![of(2, acked(1, 0)), early]).is_empty(),
            "requested before it was acknowledged"
        );

        let late = Observation::Reborn {
            id: id(2),
            asked: 9,
            what: read(&[], 0),
        };
        assert_eq!(lives(vec![of(2, acked(1, 0)), late]), ["reborn"]);
    }

    #[test]
    fn a_sequence_of_the_deleted_topic_is_reported() {
        let refused = OfId::Refused(record(9, 1), ErrorCode::OutOfOrderSequenceNumber);
        assert_eq!(lives(vec![of(2, refused)]), ["reborn"]);
    }

    #[test]
    fn a_replaced_leader_may_refuse_a_later_record_until_the_cluster_has_settled() {
        let mut plan = plan();
        plan.nodes = 3;
        let refused = || {
            of(
                2,
                OfId::Refused(record(9, 2), ErrorCode::OutOfOrderSequenceNumber),
            )
        };
        let first = [of(2, OfId::Sent(record(9, 1))), of(2, acked(1, 0))];
        let after_first = |then: &[Observation]| fires_in(&plan, &[&first, then].concat());
        assert!(after_first(&[refused()]).is_empty());
        assert_eq!(after_first(&[Observation::Settled, refused()]), ["reborn"]);
        assert_eq!(
            fires_in(&plan, &[refused()]),
            ["reborn"],
            "no leader can lack a record yet"
        );
    }

    #[test]
    fn in_a_cluster_only_the_last_read_must_end_after_all_acknowledged_records() {
        let mut plan = plan();
        plan.nodes = 3;

        let ends_at_0 = |is_all| {
            let what = OfId::Read {
                records: vec![(Offset(0), Ok(record(9, 1)))],
                end: Offset(0),
                is_all,
            };
            let read = Observation::Reborn {
                id: id(2),
                asked: 9,
                what,
            };

            fires_in(
                &plan,
                &[
                    of(2, OfId::Sent(record(9, 1))),
                    of(2, acked(1, 0)),
                    Observation::Settled,
                    read,
                ],
            )
        };

        assert_eq!(
            (ends_at_0(false), ends_at_0(true)),
            (vec![], vec!["reborn"])
        );
    }

    #[test]
    fn a_deleted_topic_that_still_answers_is_reported() {
        assert_eq!(lives(vec![of(1, acked(0, 0))]), ["reborn"]);
        assert_eq!(lives(vec![of(1, read(&[], 0))]), ["reborn"]);
        let shown = vec![Shown {
            topic: 3_000,
            id: id(1),
            partitions: 1,
        }];

        assert_eq!(
            lives(vec![Observation::Topics {
                asked: 9,
                topics: shown
            }]),
            ["reborn"]
        );
    }
}
