//! What backups tell their cluster about themselves. It is kept in a topic, so that it can be read
//! beside any Kafka, without the keys of the store, and after the backup's process has died.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_client::state_topic::{StateTopic, ensure_topic, replication_factor};
use milena_client::{
    Client, ClientError, Isolation, OffsetSpec, PartitionIndex, Producer, ProducerConfig,
    ProducerRecord, Timestamp, TopicName,
};
use milena_mirror::protocol::{decode, encode};
use milena_runtime::BoxFuture;
use serde::{Deserialize, Serialize};

use crate::error::Error;

/// The topic. The key of a record is the URL of a backup, and its value a [`BackupStatus`] as JSON.
pub const TOPIC: &str = "__milena_backups";

/// Small segments are compacted soon, so readers have few records to go through.
const SETTINGS: [(&str, &str); 2] = [("cleanup.policy", "compact"), ("segment.ms", "600000")];
const PARTITION: PartitionIndex = PartitionIndex(0);
const FETCH_WAIT: Duration = Duration::from_millis(200);

/// The delay of a checkpoint that an election or a change of the writer can explain.
const GRACE: Duration = Duration::from_secs(60);

/// Single runs are expected daily.
const SINGLE_RUN_AGE_MAX: Duration = Duration::from_secs(26 * 3_600);

/// The last word of a backup.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct BackupStatus {
    /// Its store.
    pub url: String,
    /// The time of its last checkpoint, in milliseconds since 1970.
    pub checkpoint_ms: Option<i64>,
    /// The time between its checkpoints. `None` if it has run only once.
    pub interval_ms: Option<u64>,
    /// Why its last attempt has made no checkpoint.
    pub problem: Option<String>,
}

impl BackupStatus {
    /// The age of the last checkpoint.
    pub fn age(&self, now: Timestamp) -> Option<Duration> {
        let age_ms = now.get().saturating_sub(self.checkpoint_ms?).max(0);
        Some(Duration::from_millis(age_ms.unsigned_abs()))
    }

    /// Whether there should be a newer checkpoint.
    pub fn is_overdue(&self, now: Timestamp) -> bool {
        match (self.age(now), self.interval_ms) {
            (Some(age), Some(interval_ms)) => age > Duration::from_millis(interval_ms) + GRACE,
            (Some(age), None) => age > SINGLE_RUN_AGE_MAX || self.problem.is_some(),
            (None, _) => true,
        }
    }
}

/// The backups of a cluster, in the order of their URLs.
pub fn list(client: &Client) -> BoxFuture<'_, Result<Vec<BackupStatus>, ClientError>> {
    Box::pin(async move {
        let topic = topic(client);
        if topic.find().await?.is_none() {
            return Ok(Vec::new());
        }

        let mut all = BTreeMap::<String, BackupStatus>::new();
        let mut next = topic.offset(PARTITION, OffsetSpec::Earliest).await?;
        let end = topic.offset(PARTITION, OffsetSpec::Latest).await?;
        while next < end {
            let fetched = topic.read(PARTITION, next, FETCH_WAIT).await?;
            if fetched.next_offset <= next {
                return Err(ClientError::Incomplete(format!("reading {TOPIC}")));
            }
            next = fetched.next_offset;

            for value in fetched
                .records
                .into_iter()
                .filter_map(|record| record.value)
            {
                let Some(mut status) = decode::<BackupStatus>(&String::from_utf8_lossy(&value))
                else {
                    continue;
                };
                // A process that cannot reach the store does not know the last checkpoint.
                let known = all.get(&status.url).and_then(|known| known.checkpoint_ms);
                status.checkpoint_ms = status.checkpoint_ms.max(known);
                all.insert(status.url.clone(), status);
            }
        }
        Ok(all.into_values().collect())
    })
}

/// Writes the status of a backup.
pub struct Publisher {
    topic: StateTopic,
    producer: Producer,
}

impl Publisher {
    /// It sends nothing yet.
    pub fn new(client: &Client) -> Publisher {
        let config = ProducerConfig {
            idempotent: false,
            max_in_flight: 1,
            ..ProducerConfig::default()
        };
        Publisher {
            topic: topic(client),
            producer: Producer::new(client, config),
        }
    }

    /// Appends `status`, and creates the topic if it is missing.
    pub fn publish<'a>(&'a self, status: &'a BackupStatus) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let Publisher { topic, producer } = self;
            if topic.find().await?.is_none() {
                let factor = replication_factor(&topic.client, None).await.unwrap_or(-1);
                let settings = SETTINGS.map(|(key, value)| (key.to_owned(), value.to_owned()));
                ensure_topic(&topic.client, topic.definition(1, factor, settings.into())).await?;
            }

            let record = ProducerRecord::new(topic.name.clone(), encode(status))
                .key(status.url.clone())
                .partition(PARTITION);
            let delivered = async { producer.send(record).await?.await }.await;
            delivered
                .map(drop)
                .map_err(|error| Error::Refused(error.to_string()))
        })
    }
}

fn topic(client: &Client) -> StateTopic {
    StateTopic {
        client: client.clone(),
        name: TopicName::new(TOPIC).expect("the name is valid"),
        isolation: Isolation::ReadUncommitted,
    }
}
