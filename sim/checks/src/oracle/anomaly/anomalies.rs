//! Checks the history of a run, as clients saw it, for every anomaly that Jepsen's checker for
//! Kafka knows (E6). Each producer and each consumer is a process, and each send or poll a
//! transaction of one step. The history is checked once, at the end.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_types::Offset;

use super::{Fate, History, Step, Transaction, Value, find};
use crate::excuses::Excuses;
use crate::observation::{Observation, ReadRecord, RecordId};
use crate::oracle::trimmed::Trimmed;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Mode, Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "anomalies",
    promise: "The history of a run has none of the anomalies that Jepsen's checker for Kafka finds",
    guarantees: &["E6", "L9", "I1", "X9", "G8"],
    observes: &[
        "DeleteAsked",
        "Acked",
        "Failed",
        "Fetched",
        "ReadAll",
        "EffectsDropped",
    ],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(Anomalies::new(plan))
}

/// The process numbers of consumers start here, above all producers.
const READERS: u16 = 10_000;

pub(super) struct Anomalies {
    history: History,
    trimmed: Trimmed,
    /// Producers whose records keep the order of sending: with one request in flight, or
    /// idempotent.
    ordered: BTreeSet<u16>,
    /// Where and when records were acknowledged. Their numbers give the order of sending.
    acked: BTreeMap<RecordId, (PlanPartition, Option<Offset>, u64)>,
    /// When the last complete read began. It need not return records that were acknowledged later.
    read: BTreeMap<PlanPartition, u64>,
}

impl Anomalies {
    fn new(plan: &Plan) -> Anomalies {
        let mut ordered = BTreeSet::new();
        for (index, producer) in (0..).zip(&plan.producers) {
            if producer.mode == Mode::Idempotent || producer.in_flight == 1 {
                ordered.insert(index);
            }
        }

        Anomalies {
            history: History::default(),
            trimmed: Trimmed::new(plan),
            ordered,
            acked: BTreeMap::new(),
            read: BTreeMap::new(),
        }
    }

    fn polled(&mut self, process: u16, tp: PlanPartition, records: &[ReadRecord]) {
        let mut polled = Vec::new();
        for record in records {
            if let Ok(payload) = &record.payload {
                polled.push((record.offset, value(payload.record)));
            }
        }

        if !polled.is_empty() {
            self.history.all.push(Transaction {
                process,
                fate: Fate::Committed,
                ordered: false,
                steps: vec![Step::Poll(tp, polled)],
            });
        }
    }

    /// Checks the whole history.
    fn judge(&mut self) -> Result<(), String> {
        let mut history = std::mem::take(&mut self.history);
        let read = std::mem::take(&mut self.read);

        let mut sends = Vec::new();
        for (record, (tp, offset, acked_at)) in std::mem::take(&mut self.acked) {
            let is_after_last_read = read.get(&tp).is_some_and(|read_at| *read_at < acked_at);
            sends.push(Transaction {
                process: record.producer,
                fate: if is_after_last_read {
                    Fate::Unknown
                } else {
                    Fate::Committed
                },
                ordered: self.ordered.contains(&record.producer),
                steps: vec![Step::Send(tp, value(record), offset)],
            });
        }
        history.all.splice(0..0, sends);
        history.repeats = true;

        let steps = history
            .all
            .iter()
            .flat_map(|transaction| &transaction.steps);
        let partitions: BTreeSet<PlanPartition> = steps.filter_map(partition_of).collect();
        history.deleted = partitions
            .into_iter()
            .map(|tp| (tp, self.trimmed.deletable_below(tp)))
            .collect();

        match find(&history).into_iter().next() {
            Some(found) => Err(format!("{}: {}", found.anomaly, found.how)),
            None => Ok(()),
        }
    }
}

/// The partition of a step.
fn partition_of(step: &Step) -> Option<PlanPartition> {
    match step {
        Step::Send(tp, ..) | Step::Poll(tp, _) => Some(*tp),
        Step::Rebalance => None,
    }
}

/// A record as one number.
fn value(record: RecordId) -> Value {
    u64::from(record.producer) << 48 | record.number
}

impl Oracle for Anomalies {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.trimmed.excuse(excuses);
    }

    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
        match seen {
            Observation::Acked {
                record, tp, offset, ..
            } => {
                self.acked.insert(*record, (*tp, *offset, tick));
            }
            // records in flight together with it may have been sent again and be anywhere
            Observation::Failed { record, .. } => {
                self.ordered.remove(&record.producer);
            }
            Observation::Fetched {
                tp,
                reader: Some(reader),
                records,
                ..
            } => {
                self.polled(READERS + reader, *tp, records);
            }
            Observation::ReadAll {
                tp, asked, records, ..
            } => {
                self.read.insert(*tp, *asked);
                self.history.polled_to_the_end.push(*tp);
                self.polled(u16::MAX, *tp, records);
            }
            // this is the last observation of a run
            Observation::EffectsDropped { .. } => return self.judge(),
            _ => {}
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn followed(records: Vec<ReadRecord>) -> Observation {
        let mut seen = fetched(records);
        if let Observation::Fetched { reader, .. } = &mut seen {
            *reader = Some(0);
        }
        seen
    }

    #[test]
    fn a_consumer_that_goes_back_is_reported_at_the_end() {
        let a = record(1, 0);
        let b = record(1, 1);
        let mut history = vec![
            sent(a),
            sent(b),
            followed(vec![at(0, a), at(1, b)]),
            followed(vec![at(0, a), at(1, b)]),
        ];
        assert!(fires(&history).is_empty(), "not before the end");
        history.push(Observation::EffectsDropped { count: 0 });
        assert_eq!(fires(&history), ["anomalies"]);
    }

    #[test]
    fn a_consumer_may_skip_deleted_records_only() {
        let a = record(1, 0);
        let b = record(1, 1);
        let c = record(1, 2);
        let judged = |to| {
            let mut all = followed(vec![at(0, a), at(1, b), at(2, c)]);
            if let Observation::Fetched { reader, .. } = &mut all {
                *reader = Some(1);
            }

            let mut history = vec![sent(a), sent(b), sent(c), delete_asked(to)];
            history.extend([followed(vec![at(0, a)]), followed(vec![at(2, c)]), all]);
            history.push(read_from(
                to,
                vec![at(1, b), at(2, c)].split_off(to as usize - 1),
            ));
            history.push(Observation::EffectsDropped { count: 0 });
            fires(&history)
        };
        assert!(judged(2).is_empty());
        assert_eq!(judged(1), ["anomalies"]);
    }

    #[test]
    fn the_last_read_must_return_earlier_acknowledged_records_only() {
        let a = record(1, 0);
        let judged = |when: u64| {
            let read = Observation::ReadAll {
                tp: TP,
                asked: when,
                start: Offset(0),
                records: vec![],
            };
            let mut history = vec![sent(a), read, acked(a, 0)];
            history.push(Observation::EffectsDropped { count: 0 });
            fires(&history)
        };

        // it was acknowledged at 3
        assert!(judged(2).is_empty());
        assert!(judged(3).contains(&"anomalies"));
    }
}
