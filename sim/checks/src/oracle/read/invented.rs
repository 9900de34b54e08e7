//! Reads return only records that were sent, and only from the partition that they were sent to.
//! This holds on any disk with one exception that no broker can detect: a batch that the disk
//! itself wrote into another partition's log, at the same offset. Kafka's format does not say which
//! partition a batch belongs to.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::Offset;

use crate::observation::{Observation, Payload, ReadRecord, RecordId};
use crate::oracle::{ALWAYS, Oracle, Rule};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "invented",
    promise: "Reads return only records that were sent to this partition, unless the disk itself \
              misplaced a batch",
    guarantees: &["L9", "E6 wrong-topic"],
    observes: &["Sent", "Acked", "Misdirected", "Fetched", "ReadAll"],
    holds: ALWAYS,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(Invented::default())
}

#[derive(Default)]
pub(super) struct Invented {
    sent: BTreeSet<RecordId>,
    acked: BTreeMap<RecordId, Offset>,
    /// Whether the disk writes into other files than requested.
    is_misdirected: bool,
}

impl Invented {
    /// Whether the disk may have moved this record from another partition to this offset.
    fn may_be_misdirected(&self, record: RecordId, offset: Offset) -> bool {
        self.is_misdirected && self.acked.get(&record).is_none_or(|own| *own == offset)
    }

    fn check(&self, tp: PlanPartition, records: &[ReadRecord]) -> Result<(), String> {
        for record in records {
            let at = format_args!("{tp}@{}", record.offset);
            let Payload {
                record: id,
                tp: sent_to,
            } = match &record.payload {
                Ok(payload) => payload,
                Err(problem) => return Err(format!("{at} holds {problem}")),
            };

            if !self.sent.contains(id) {
                return Err(format!("{at} holds {id}, which was never sent"));
            }
            if *sent_to != tp && !self.may_be_misdirected(*id, record.offset) {
                return Err(format!("{at} holds {id}, sent to {sent_to}"));
            }
        }

        Ok(())
    }
}

impl Oracle for Invented {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Sent { payload } => {
                self.sent.insert(payload.record);
                Ok(())
            }
            Observation::Acked {
                record,
                offset: Some(offset),
                ..
            } => {
                self.acked.insert(*record, *offset);
                Ok(())
            }
            Observation::Misdirected => {
                self.is_misdirected = true;
                Ok(())
            }
            Observation::Fetched { tp, records, .. } | Observation::ReadAll { tp, records, .. } => {
                self.check(*tp, records)
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::observation::{Observation, ReadRecord};
    use crate::oracle::history::*;
    use crate::plan::PlanPartition;

    /// A record that is read from a partition to which it was not sent.
    fn misplaced(offset: i64, id: crate::observation::RecordId) -> ReadRecord {
        let mut misplaced = at(offset, id);
        misplaced.payload.as_mut().unwrap().tp = PlanPartition {
            topic: 0,
            partition: 1,
        };
        misplaced
    }

    #[test]
    fn a_record_that_was_never_sent_is_reported() {
        assert_eq!(fires(&[fetched(vec![at(0, record(0, 5))])]), ["invented"]);
    }

    #[test]
    fn wrong_bytes_and_a_wrong_partition_are_reported() {
        let a = record(1, 0);
        let mut bent = at(0, a);
        bent.payload = Err("a value whose checksum does not match".into());
        assert_eq!(fires(&[sent(a), fetched(vec![bent])]), ["invented"]);
        assert_eq!(
            fires(&[sent(a), fetched(vec![misplaced(0, a)])]),
            ["invented"]
        );
    }

    #[test]
    fn a_misdirected_write_may_only_move_a_batch_to_the_same_offset() {
        let a = record(1, 0);
        let fires = |history: &[Observation]| fires(history).contains(&"invented");
        assert!(!fires(&[
            sent(a),
            acked(a, 3),
            Observation::Misdirected,
            fetched(vec![misplaced(3, a)])
        ]));

        assert!(
            !fires(&[
                sent(a),
                Observation::Misdirected,
                fetched(vec![misplaced(3, a)])
            ]),
            "its offset is unknown"
        );

        assert!(fires(&[
            sent(a),
            acked(a, 2),
            Observation::Misdirected,
            fetched(vec![misplaced(3, a)])
        ]));
        assert!(
            fires(&[Observation::Misdirected, fetched(vec![misplaced(3, a)])]),
            "it was never sent"
        );
    }
}
