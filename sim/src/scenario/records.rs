//! Shows the records of a scenario to the oracles. These know partitions and records by numbers, so
//! the author's names are translated on the way in, and back in a message.

use std::sync::{Arc, Mutex};

use milena_client::{Delivered, ProduceError};
use milena_types::{Timestamp, TopicPartition};

use super::stored::stored_values;
use crate::cluster::Cluster;
use crate::observation::{Observation, Payload, ReadRecord, RecordId};
use crate::oracle::{ORACLES, Oracle};
use crate::plan::{Plan, PlanPartition};

/// The other oracles of records need the producers and consumers of a plan.
const RULES: [&str; 2] = ["acknowledged-lost", "in-sync"];
/// Each partition has oracles of its own, so all have the same number.
const NUMBERED: PlanPartition = PlanPartition {
    topic: 0,
    partition: 0,
};

/// How many characters of long values are shown.
const SHOWN_MAX: usize = 90;

/// The result of a record, once it is known.
pub(super) type Pending = Arc<Mutex<Option<Result<Delivered, ProduceError>>>>;

/// The records of a partition that must keep them.
pub(super) struct Records {
    oracles: Vec<(&'static str, Box<dyn Oracle>)>,
    /// The index of a value is the number of its records.
    values: Vec<String>,
    /// The records with acks=all.
    sent: Vec<(RecordId, Pending)>,
}

impl Records {
    pub fn new(plan: &Plan) -> Records {
        let mut oracles = Vec::new();
        for oracle in ORACLES {
            if RULES.contains(&oracle.rule.id) && oracle.rule.holds_in(plan.damage()) {
                oracles.push((oracle.rule.id, (oracle.watch)(plan)));
            }
        }

        Records {
            oracles,
            values: Vec::new(),
            sent: Vec::new(),
        }
    }

    /// Takes a record that was sent with acks=all.
    pub fn add(&mut self, value: &str, outcome: Pending) {
        let record = self.id_of(value);
        self.sent.push((record, outcome));
    }

    /// Fails the run if the leader of `partition` or a replica in sync lacks a committed record.
    pub fn check(&mut self, cluster: &Cluster, partition: &TopicPartition) {
        let Some((leader, standing)) = cluster.standing_of(partition, NUMBERED) else {
            return;
        };

        let mut observations = self.acknowledgements();
        observations.extend(self.read_log(&leader, partition));
        observations.push(standing);

        for seen in &observations {
            let broken = self.oracles.iter_mut().find_map(|(rule, oracle)| {
                let message = oracle.observe(seen, 0).err()?;
                Some((*rule, message))
            });
            if let Some((rule, message)) = broken {
                return cluster
                    .world
                    .fail(rule, self.with_names(&message, partition));
            }
        }
    }

    fn acknowledgements(&self) -> Vec<Observation> {
        let mut observations = Vec::new();
        for (record, outcome) in &self.sent {
            if let Some(Ok(delivered)) = &*outcome.lock().expect("no holder of this lock panics") {
                observations.push(Observation::Acked {
                    record: *record,
                    tp: NUMBERED,
                    offset: delivered.offset,
                    durable: Ok(()),
                });
            }
        }
        observations
    }

    /// Reads the files of `leader`. A client's fetch would take time, and meet the scenario's faults.
    fn read_log(&mut self, leader: &Cluster, partition: &TopicPartition) -> [Observation; 2] {
        let tp = NUMBERED;
        let (start, values) = stored_values(leader, partition);

        let mut records = Vec::new();
        for (offset, value) in values {
            let record = self.id_of(&value);
            records.push(ReadRecord {
                offset,
                timestamp: Timestamp(0),
                digest: record.number,
                payload: Ok(Payload { record, tp }),
            });
        }

        // Retention or a command may have deleted the segments before the first one.
        [
            Observation::DeleteAsked { tp, to: start },
            Observation::ReadAll {
                tp,
                asked: 0,
                start,
                records,
            },
        ]
    }

    fn id_of(&mut self, value: &str) -> RecordId {
        let known = self.values.iter().position(|known| known == value);
        record_id(known.unwrap_or_else(|| {
            self.values.push(value.to_owned());
            self.values.len() - 1
        }))
    }

    /// `message` with the name of the partition and the values of the records.
    fn with_names(&self, message: &str, partition: &TopicPartition) -> String {
        let mut message = message.replace(&NUMBERED.to_string(), &partition.to_string());
        for (index, value) in self.values.iter().enumerate() {
            let name = format!("{} ", record_id(index));
            message = message.replace(&name, &format!("{:?} ", short(value)));
        }
        message
    }
}

fn record_id(index: usize) -> RecordId {
    RecordId {
        producer: 0,
        number: index as u64,
    }
}

/// A value in a sentence.
pub(super) fn quoted(value: &str) -> String {
    format!("“{}”", short(value))
}

/// A value for the output: long ones are cut, with their length.
pub(super) fn short(value: &str) -> String {
    match value.char_indices().nth(SHOWN_MAX) {
        Some((end, _)) => format!("{}… ({} bytes)", &value[..end], value.len()),
        None => value.to_owned(),
    }
}
