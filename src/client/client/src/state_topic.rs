//! A topic in which a service keeps its state: creates it, checks that it keeps its records, and
//! reads it.
//!
//! The Schema Registry, Connect and SQL use this. Each has its own rule for writers that compete,
//! and applies the records itself. This module is not part of the client's API.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_runtime::Runtime;
use milena_types::{ErrorCode, Isolation, NodeId, Offset, PartitionIndex, TopicName};

use crate::{
    Client, ClientConfig, ClientError, Configured, FetchOptions, Fetched, NewTopic, OffsetSpec,
    TopicInfo,
};

/// A topic with the state of a service, and how it is read.
#[derive(Clone)]
pub struct StateTopic {
    /// The client with the service's login.
    pub client: Client,
    /// The name of the topic.
    pub name: TopicName,
    /// What reads see of transactions.
    pub isolation: Isolation,
}

impl StateTopic {
    /// The request that creates the topic with `configs`. Unless they say otherwise, a replica that
    /// may lack records never becomes its leader.
    pub fn definition(
        &self,
        partitions: i32,
        replication_factor: i16,
        mut configs: BTreeMap<String, String>,
    ) -> NewTopic {
        configs
            .entry("unclean.leader.election.enable".to_owned())
            .or_insert_with(|| "false".to_owned());
        let topic = NewTopic::new(self.name.as_str(), partitions, replication_factor);
        NewTopic {
            configs: configs.into_iter().collect(),
            ..topic
        }
    }

    /// Asks a broker about the topic. `None` if it does not exist.
    pub async fn find(&self) -> Result<Option<TopicInfo>, ClientError> {
        find_topic(&self.client, &self.name).await
    }

    /// Like [`StateTopic::find`], for a topic that must exist.
    pub async fn describe(&self) -> Result<TopicInfo, ClientError> {
        describe_topic(&self.client, &self.name).await
    }

    /// The value of one of the topic's settings; empty if it has none.
    pub async fn setting(&self, name: &str) -> Result<String, ClientError> {
        setting(&self.client, Configured::Topic(self.name.as_str()), name).await
    }

    /// For a topic that must keep the last record of each key: a message for the operator if it
    /// does not.
    pub async fn compaction_problem(&self) -> Result<Option<String>, ClientError> {
        let policy = self.setting("cleanup.policy").await?;
        if !policy.contains("delete") {
            return Ok(None);
        }

        Ok(Some(format!(
            "topic {} would lose data with cleanup.policy={policy}: set it to compact",
            self.name
        )))
    }

    /// The start or the end of a partition.
    pub async fn offset(
        &self,
        partition: PartitionIndex,
        spec: OffsetSpec,
    ) -> Result<Offset, ClientError> {
        let found = self
            .client
            .list_offsets(&self.name, partition, spec, self.isolation)
            .await?;
        Ok(found.offset)
    }

    /// The records from `offset` on. If there are none, it waits for them for at most `max_wait`.
    pub async fn read(
        &self,
        partition: PartitionIndex,
        offset: Offset,
        max_wait: Duration,
    ) -> Result<Fetched, ClientError> {
        let options = FetchOptions {
            max_wait,
            isolation: self.isolation,
            ..FetchOptions::default()
        };
        self.client
            .fetch(&self.name, partition, offset, &options)
            .await
    }
}

/// Tells a service when a mirror or a restore has taken its topics over. While they are read-only
/// copies, the service of another cluster does the work that they describe.
pub struct CopyWatch {
    client: Client,
    topics: Vec<TopicName>,
    /// For each topic that was a copy: when its copying began.
    known: BTreeMap<TopicName, String>,
}

/// What a [`CopyWatch`] has seen.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Standing {
    /// Nothing new.
    Unchanged,
    /// This topic is a read-only copy.
    ReadOnly(TopicName),
    /// A topic takes writes again, but was a copy since the last look, and may have other records.
    Copied,
}

impl CopyWatch {
    /// How often a running service looks.
    const INTERVAL: Duration = Duration::from_secs(2);

    /// Any other Kafka has no value for this key.
    const KEY: &str = "milena.mirror.origin";

    /// The `topics` need not exist.
    pub fn new(client: &Client, topics: Vec<TopicName>) -> CopyWatch {
        CopyWatch {
            client: client.clone(),
            topics,
            known: BTreeMap::new(),
        }
    }

    /// Asks a broker.
    pub async fn look(&mut self) -> Result<Standing, ClientError> {
        let mut standing = Standing::Unchanged;
        for (topic, settings) in self
            .client
            .topic_settings(&self.topics, &[Self::KEY])
            .await?
        {
            let found = settings
                .into_iter()
                .find(|setting| setting.name == Self::KEY);
            let Some(value) = found.and_then(|setting| setting.value) else {
                continue;
            };

            if value == "read-only" {
                return Ok(Standing::ReadOnly(topic));
            }
            if self.known.insert(topic, value.clone()) != Some(value) {
                standing = Standing::Copied;
            }
        }
        Ok(standing)
    }

    /// Why the service must not load its state yet.
    pub async fn obstacle(&mut self) -> Result<Option<String>, ClientError> {
        match self.look().await {
            Ok(Standing::ReadOnly(topic)) => Ok(Some(format!(
                "topic {topic} is a read-only copy until its cut-over"
            ))),
            // The service itself says which permission it lacks.
            Err(error) if !error.is_denied() => Err(error),
            _ => Ok(None),
        }
    }

    /// Waits until the service must stop its work, and load its state again.
    pub async fn until_taken_over(&mut self) {
        loop {
            self.client.runtime().sleep(Self::INTERVAL).await;
            if self
                .look()
                .await
                .is_ok_and(|standing| standing != Standing::Unchanged)
            {
                return;
            }
        }
    }
}

/// The settings of a client that keeps state in compacted topics.
pub fn client_config(client_id: &str) -> ClientConfig {
    ClientConfig {
        client_id: client_id.to_owned(),
        connect_timeout: Duration::from_secs(5),
        // A leader that is cut off from the controller does not say that it was replaced.
        metadata_max_age: Duration::from_secs(10),
        // A topic that a broker creates would not be compacted.
        allow_auto_create_topics: false,
        ..ClientConfig::default()
    }
}

/// Asks a broker about a topic. `None` if it does not exist.
pub async fn find_topic(
    client: &Client,
    name: &TopicName,
) -> Result<Option<TopicInfo>, ClientError> {
    match describe_topic(client, name).await {
        Ok(info) => Ok(Some(info)),
        Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(None),
        Err(error) => Err(error),
    }
}

async fn describe_topic(client: &Client, name: &TopicName) -> Result<TopicInfo, ClientError> {
    let mut cluster = client.describe_topics(std::slice::from_ref(name)).await?;
    cluster
        .topics
        .remove(name)
        .ok_or_else(|| ClientError::Incomplete(format!("describing topic {name}")))
}

/// Creates `topic`. It is no error if another instance of the service has done so first.
pub async fn ensure_topic(client: &Client, topic: NewTopic) -> Result<(), ClientError> {
    let created = client.create_topics(&[topic]).await?.pop();
    match created.map(|created| created.result) {
        Some(Err(error)) if error.code() != Some(ErrorCode::TopicAlreadyExists) => Err(error),
        _ => Ok(()),
    }
}

/// `chosen`, or else the replication factor of the offsets topic. The number of live brokers would
/// be too low while a cluster starts.
pub async fn replication_factor(client: &Client, chosen: Option<i16>) -> Result<i16, ClientError> {
    if let Some(factor) = chosen {
        return Ok(factor);
    }

    let cluster = client.describe_cluster().await?;
    let broker = cluster.brokers.into_keys().next().unwrap_or(NodeId::NONE);
    let key = "offsets.topic.replication.factor";
    let factor = setting(client, Configured::Broker(broker), key).await?;

    // With -1, the brokers use their default.
    Ok(factor.parse().unwrap_or(-1))
}

async fn setting(client: &Client, of: Configured<'_>, name: &str) -> Result<String, ClientError> {
    let settings = client.settings(of).await?;
    let found = settings.into_iter().find(|setting| setting.name == name);
    Ok(found.and_then(|setting| setting.value).unwrap_or_default())
}

/// The pauses of a service that cannot load its state yet. It may wait for long, so it logs only
/// when the reason changes.
pub struct LoadRetry {
    runtime: Runtime,
    /// The start of the warning, before the reason.
    warning: &'static str,
    interval: Duration,
    logged: String,
}

impl LoadRetry {
    /// For attempts that are `interval` apart.
    pub fn new(runtime: &Runtime, warning: &'static str, interval: Duration) -> LoadRetry {
        LoadRetry {
            runtime: runtime.clone(),
            warning,
            interval,
            logged: String::new(),
        }
    }

    /// Waits for the next attempt, after one that has failed for `reason`.
    pub async fn after(&mut self, reason: String) {
        if reason != self.logged {
            tracing::warn!("{}: {reason}", self.warning);
            self.logged = reason;
        }
        self.runtime.sleep(self.interval).await;
    }
}
