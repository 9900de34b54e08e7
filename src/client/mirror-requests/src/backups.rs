//! What backups tell their cluster about themselves. It is kept in a topic, so that it can be read
//! beside any Kafka, without the keys of the store, and after the backup's process has died.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_client::state_topic::{StateTopic, ensure_topic, replication_factor};
use milena_client::{
    Client, ClientError, Isolation, OffsetSpec, PartitionIndex, Producer, ProducerConfig,
    ProducerRecord, Timestamp, TopicName,
};
use milena_mirror_rules::protocol::{decode, encode};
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

/// Clocks may differ by so much. A checkpoint from further in the future proves nothing about today.
pub const CLOCK_SKEW_MAX_MS: i64 = 300_000;

/// Without a schedule, a rehearsal is expected once in 30 days.
const UNREHEARSED_MAX_MS: u64 = 30 * 24 * 3_600_000;

/// What a backup last reported about itself.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct BackupStatus {
    /// Its store.
    pub url: String,
    /// The time of its last checkpoint, in milliseconds since 1970.
    pub checkpoint_ms: Option<i64>,
    /// The time between its checkpoints. `None` if it has run only once.
    pub interval_ms: Option<u64>,
    /// Why its last attempt has made no checkpoint.
    pub problem: Option<String>,
    /// The id in its store, which tells it from another backup at the same URL.
    pub backup_id: Option<String>,
    /// When it began, or was first written by a release that notes this.
    pub since_ms: Option<i64>,
    /// Why some of its earlier checkpoints cannot be restored.
    pub damage: Option<String>,
    /// The time between its rehearsals, if it has a schedule.
    pub rehearsal_interval_ms: Option<u64>,
    /// Its last rehearsal, which has a record of its own.
    #[serde(skip_deserializing)]
    pub rehearsal: Option<RehearsalStatus>,
}

/// The last rehearsal of a backup. The key of its record is `rehearsal:` and the URL.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RehearsalStatus {
    /// The URL of the backup.
    pub backup: String,
    /// When a rehearsal last passed.
    pub passed_ms: Option<i64>,
    /// Why the last one has failed.
    pub problem: Option<String>,
    /// The keys of some packs that could not be read. `None` from an earlier release.
    pub damaged_packs: Option<Vec<String>>,
}

impl BackupStatus {
    /// The age of the last checkpoint. One from the future is as far away, and must not look fresh.
    pub fn age(&self, now: Timestamp) -> Option<Duration> {
        Some(Duration::from_millis(
            now.get().abs_diff(self.checkpoint_ms?),
        ))
    }

    /// When a rehearsal last passed.
    pub fn rehearsed_ms(&self) -> Option<i64> {
        // An earlier one was of another backup at this URL.
        let passed_ms = self.rehearsal.as_ref()?.passed_ms;
        passed_ms.filter(|time_ms| Some(*time_ms) >= self.since_ms)
    }

    /// Whether a newer rehearsal should have passed.
    pub fn is_unrehearsed(&self, now: Timestamp) -> bool {
        let limit_ms = match self.rehearsal_interval_ms {
            Some(interval_ms) => interval_ms.saturating_mul(2).max(GRACE.as_millis() as u64),
            None => UNREHEARSED_MAX_MS,
        };
        let since_ms = self.rehearsed_ms().or(self.since_ms);
        since_ms.is_some_and(|since_ms| now.get().abs_diff(since_ms) > limit_ms)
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
        let mut rehearsals = BTreeMap::new();
        let latest_ms = client.runtime().clock.wall().get() + CLOCK_SKEW_MAX_MS;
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
                let text = String::from_utf8_lossy(&value);
                if let Some(mut status) = decode::<BackupStatus>(&text) {
                    // A process that cannot reach the store does not know the last checkpoint.
                    let known = all.remove(&status.url).unwrap_or_default();
                    let known_ms = known.checkpoint_ms.filter(|time_ms| *time_ms <= latest_ms);
                    status.checkpoint_ms = status.checkpoint_ms.max(known_ms);
                    status.backup_id = status.backup_id.or(known.backup_id);
                    all.insert(status.url.clone(), status);
                } else if let Some(rehearsal) = decode::<RehearsalStatus>(&text) {
                    rehearsals.insert(rehearsal.backup.clone(), rehearsal);
                }
            }
        }

        for (url, status) in &mut all {
            status.rehearsal = rehearsals.remove(url);
        }
        Ok(all.into_values().collect())
    })
}

/// What the cluster knows of the backup at `url`.
pub async fn find(client: &Client, url: &str) -> Result<Option<BackupStatus>, ClientError> {
    Ok(list(client)
        .await?
        .into_iter()
        .find(|status| status.url == url))
}

/// Writes the status of a backup.
pub struct Publisher {
    topic: StateTopic,
    producer: Producer,
}

impl Publisher {
    /// Creates a publisher, without sending a request.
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
        self.append(status.url.clone(), encode(status))
    }

    /// Appends the result of a rehearsal.
    pub fn publish_rehearsal(&self, status: &RehearsalStatus) -> BoxFuture<'_, Result<(), Error>> {
        self.append(format!("rehearsal:{}", status.backup), encode(status))
    }

    fn append(&self, key: String, value: String) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let Publisher { topic, producer } = self;
            if topic.find().await?.is_none() {
                let factor = replication_factor(&topic.client, None).await.unwrap_or(-1);
                let settings = SETTINGS.map(|(key, value)| (key.to_owned(), value.to_owned()));
                ensure_topic(&topic.client, topic.definition(1, factor, settings.into())).await?;
            }

            let record = ProducerRecord::new(topic.name.clone(), value)
                .key(key)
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
