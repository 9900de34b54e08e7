//! What the clients of a scenario have sent, read and processed. The checks judge it.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard};

use milena_client::{Delivered, Record, RecordBatch};
use milena_types::{Offset, TopicPartition};

use super::records::Pending;

/// The history, which the scenario shares with the tasks of its applications.
#[derive(Clone, Default)]
pub(super) struct SharedHistory(Arc<Mutex<History>>);

impl SharedHistory {
    pub fn lock(&self) -> MutexGuard<'_, History> {
        self.0.lock().expect("no holder of this lock panics")
    }
}

/// Each list is in the order of the run.
#[derive(Clone, Default)]
pub(super) struct History {
    /// The partitions to which anything was sent, also in a transaction that has not committed.
    pub partitions: BTreeSet<TopicPartition>,
    /// The records of a transaction come here when its producer is told that it has committed.
    pub sent: Vec<Sent>,
    pub read: Vec<Received>,
    /// Each record with the group that has processed it.
    pub processed: Vec<(String, Received)>,
}

/// A record that an application has given to its producer.
#[derive(Clone)]
pub(super) struct Sent {
    pub client: String,
    pub partition: TopicPartition,
    pub value: String,
    pub outcome: Pending,
}

impl Sent {
    /// `None` while the record is under way, and if it has failed.
    pub fn delivered(&self) -> Option<Delivered> {
        let outcome = self.outcome.lock().expect("no holder of this lock panics");
        outcome.as_ref()?.as_ref().ok().cloned()
    }
}

/// A record that a consumer has given to its application.
#[derive(Clone)]
pub(super) struct Received {
    pub client: String,
    pub partition: TopicPartition,
    pub offset: Offset,
    pub value: String,
}

impl Received {
    pub fn new(client: &str, partition: &TopicPartition, record: &Record) -> Received {
        let value = record.value.as_deref().unwrap_or(b"(null)");
        Received {
            client: client.to_owned(),
            partition: partition.clone(),
            offset: record.offset,
            value: String::from_utf8_lossy(value).into_owned(),
        }
    }
}

impl History {
    /// Notes that `client` has read `batch`, and returns its records.
    pub fn add_read(&mut self, client: &str, batch: &RecordBatch) -> Vec<Received> {
        let mut records = Vec::new();
        for record in &batch.records {
            records.push(Received::new(client, &batch.partition, record));
        }
        self.read.extend(records.iter().cloned());
        records
    }

    pub fn add_processed(&mut self, group: &str, records: Vec<Received>) {
        for record in records {
            self.processed.push((group.to_owned(), record));
        }
    }

    /// The part that concerns `topic`.
    pub fn of_topic(&self, topic: &str) -> History {
        let is_wanted = |partition: &TopicPartition| partition.topic.as_str() == topic;
        let mut part = self.clone();
        part.partitions.retain(is_wanted);
        part.sent.retain(|sent| is_wanted(&sent.partition));
        part.read.retain(|read| is_wanted(&read.partition));
        part.processed
            .retain(|(_, record)| is_wanted(&record.partition));
        part
    }

    pub fn processed_by(&self, group: &str) -> Vec<&Received> {
        let of_group = self.processed.iter().filter(|(name, _)| name == group);
        of_group.map(|(_, record)| record).collect()
    }
}
