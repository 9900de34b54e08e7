//! The state of a cluster of workers in three compacted topics, in Kafka Connect's formats. This file reads and
//! writes a topic; the others have the records and the state of each.

pub(crate) mod configs;
pub(crate) mod offsets;
pub(crate) mod statuses;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use milena_client::{
    Client, ClientError, Configured, Delivery, FetchOptions, Isolation, NewTopic, Offset, OffsetSpec,
    PartitionIndex, ProduceError, Producer, ProducerConfig, ProducerRecord, TopicName, TopicPartition,
};
use milena_connect_api::{Error, Result};
use milena_runtime::{Runtime, Shared};
use milena_types::{ErrorCode, NodeId};
use serde_json::Value as Json;

use crate::failure::{Failure, unavailable};
use crate::settings::StorageTopic;

/// How long a read waits for the open transactions of other writers, which end within their timeout.
const READ_TIMEOUT: Duration = Duration::from_secs(120);

/// The key of a record, and its value or a tombstone.
pub(crate) type Entry = (Bytes, Option<Json>);

/// What the records of a topic add up to.
pub(crate) trait State: Default + Send {
    /// A key that has no meaning in Kafka Connect, because it names a connector without a name.
    const BARRIER: &str;

    /// Ignores a record that it does not understand.
    fn apply(&mut self, offset: i64, key: &str, value: Option<Json>);
}

/// A topic, and its state as far as it was read.
pub(crate) struct Store<S> {
    runtime: Runtime,
    client: Client,
    producer: Producer,
    pub name: TopicName,
    read: Shared<Read<S>>,
}

#[derive(Default)]
struct Read<S> {
    positions: BTreeMap<PartitionIndex, Offset>,
    state: S,
}

impl<S: State> Store<S> {
    /// Creates the topic if it is missing, and checks that it keeps its records.
    pub async fn open(runtime: &Runtime, client: &Client, topic: &StorageTopic) -> Result<Store<S>> {
        let name = topic.name.clone();
        let described = match client.describe_topics(std::slice::from_ref(&name)).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                create(client, topic).await?;
                client.describe_topics(std::slice::from_ref(&name)).await
            }
            described => described,
        };
        let cluster = described.map_err(Failure::into_error)?;
        let policy = setting(client, Configured::Topic(name.as_str()), "cleanup.policy").await?;
        if policy.contains("delete") {
            let message =
                format!("topic {name} would lose data with cleanup.policy={policy}: set it to compact");
            return Err(Error::Fatal(message));
        }
        let partitions = cluster.topics.values().flat_map(|topic| topic.partitions.keys());
        let positions = partitions.map(|partition| (*partition, Offset::ZERO)).collect();
        let delivery_timeout = Duration::from_secs(20);
        let config = ProducerConfig { linger: Duration::ZERO, delivery_timeout, ..ProducerConfig::default() };
        Ok(Store {
            runtime: runtime.clone(),
            client: client.clone(),
            producer: Producer::new(client, config),
            read: runtime.shared(Read { positions, state: S::default() }),
            name,
        })
    }

    pub fn with<R>(&self, enter: impl FnOnce(&mut S) -> R) -> R {
        self.read.with_now(|read| enter(&mut read.state))
    }

    pub fn partitions(&self) -> Vec<PartitionIndex> {
        self.read.with_now(|read| read.positions.keys().copied().collect())
    }

    pub fn record(&self, (key, value): Entry) -> ProducerRecord {
        let value = value.map(|value| value.to_string().into());
        ProducerRecord { key: Some(key), value, ..ProducerRecord::new(self.name.clone(), "") }
    }

    /// Reads what is committed now. The leader that answers may not know yet that it was replaced.
    pub async fn catch_up(&self) -> Result<()> {
        let at = |partition| TopicPartition { topic: self.name.clone(), partition };
        let partitions: BTreeSet<TopicPartition> = self.partitions().into_iter().map(at).collect();
        let ends = self.client.partition_offsets(&partitions, OffsetSpec::Latest, Isolation::ReadCommitted);
        for (at, end) in ends.await.map_err(Failure::into_error)? {
            self.read_to(at.partition, end.map_err(Failure::into_error)?.offset).await?;
        }
        Ok(())
    }

    /// Reads all that was committed before this call, for certain: only the current leader of a partition can
    /// commit the tombstone that this appends, and the read ends behind it.
    pub async fn synchronize(&self) -> Result<()> {
        let barrier = |partition| self.record((S::BARRIER.into(), None)).partition(partition);
        self.write(self.partitions().into_iter().map(barrier).collect()).await
    }

    pub async fn send(
        &self,
        records: Vec<ProducerRecord>,
    ) -> std::result::Result<Vec<Delivery>, ProduceError> {
        let mut deliveries = Vec::new();
        for record in records {
            deliveries.push(self.producer.send(record).await?);
        }
        Ok(deliveries)
    }

    /// Appends `records` and reads them.
    pub async fn write(&self, records: Vec<ProducerRecord>) -> Result<()> {
        for delivery in self.send(records).await.map_err(Failure::into_error)? {
            let delivered = delivery.await.map_err(Failure::into_error)?;
            let offset = delivered.offset.ok_or_else(|| unavailable("the offset of a record is unknown"))?;
            self.read_to(delivered.partition.partition, offset.next()).await?;
        }
        Ok(())
    }

    pub async fn read_to(&self, partition: PartitionIndex, end: Offset) -> Result<()> {
        let until = self.runtime.clock.now().after(READ_TIMEOUT);
        while self.position(partition) < end {
            if self.runtime.clock.now() > until {
                return Err(unavailable(format!("{}-{partition} cannot be read to its end", self.name)));
            }
            // other requests wait behind this one on the connection
            self.fetch(&self.client, partition, Duration::from_millis(50)).await?;
        }
        Ok(())
    }

    fn position(&self, partition: PartitionIndex) -> Offset {
        self.read.with_now(|read| read.positions.get(&partition).copied().unwrap_or(Offset::ZERO))
    }

    /// Reads once. Several reads may overlap, since each record is applied only once.
    pub async fn fetch(&self, client: &Client, partition: PartitionIndex, max_wait: Duration) -> Result<()> {
        let options =
            FetchOptions { max_wait, isolation: Isolation::ReadCommitted, ..FetchOptions::default() };
        let (records, next) =
            match client.fetch(&self.name, partition, self.position(partition), &options).await {
                Ok(fetched) => (fetched.records, fetched.next_offset),
                Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                    let start =
                        client.list_offsets(&self.name, partition, OffsetSpec::Earliest, options.isolation);
                    match start.await.map_err(Failure::into_error)?.offset {
                        start if start > self.position(partition) => (Vec::new(), start),
                        _ => {
                            return Err(unavailable(format!(
                                "{error}; if the topic was replaced, restart the worker"
                            )));
                        }
                    }
                }
                Err(error) => return Err(error.into_error()),
            };
        self.read.with_now(|Read { positions, state }| {
            let position = positions.entry(partition).or_insert(Offset::ZERO);
            for record in records.iter().filter(|record| record.offset >= *position) {
                let key = record.key.as_deref().map(str::from_utf8);
                match (key, record.value.as_deref().map(serde_json::from_slice).transpose()) {
                    (Some(Ok(key)), _) if key == S::BARRIER => {}
                    (Some(Ok(key)), Ok(value)) => state.apply(record.offset.get(), key, value),
                    _ => tracing::warn!(
                        "record {} of {}-{partition} is not Connect's",
                        record.offset,
                        self.name
                    ),
                }
            }
            *position = next.max(*position);
        });
        Ok(())
    }
}

async fn create(client: &Client, topic: &StorageTopic) -> Result<()> {
    let factor = match topic.replication_factor {
        Some(factor) => factor,
        None => default_replication_factor(client).await?,
    };
    let mut configs = topic.configs.0.clone();
    configs.insert("cleanup.policy".to_owned(), "compact".to_owned());
    configs.entry("unclean.leader.election.enable".to_owned()).or_insert_with(|| "false".to_owned());
    // only closed segments are compacted, and a worker reads the whole topic when it starts
    configs.entry("segment.bytes".to_owned()).or_insert_with(|| (16 << 20).to_string());
    let configs = configs.into_iter().collect();
    ensure_topic(client, NewTopic { configs, ..NewTopic::new(topic.name.as_str(), topic.partitions, factor) })
        .await
}

/// That of the offsets topic. The number of live brokers is too low while a cluster starts.
pub(crate) async fn default_replication_factor(client: &Client) -> Result<i16> {
    let broker = client.describe_cluster().await.map_err(Failure::into_error)?.brokers.into_keys().next();
    let broker = Configured::Broker(broker.unwrap_or(NodeId::NONE));
    Ok(setting(client, broker, "offsets.topic.replication.factor").await?.parse().unwrap_or(-1))
}

/// Creates `topic` unless it exists.
pub(crate) async fn ensure_topic(client: &Client, topic: NewTopic) -> Result<()> {
    let created = client.create_topics(&[topic]).await.map_err(Failure::into_error)?.pop();
    match created.and_then(|created| created.result.err()).map(|error| (error.code(), error)) {
        None | Some((Some(ErrorCode::TopicAlreadyExists), _)) => Ok(()),
        // the missing brokers may come back
        Some((Some(ErrorCode::InvalidReplicationFactor), error)) => Err(unavailable(error)),
        Some((_, error)) => Err(error.into_error()),
    }
}

async fn setting(client: &Client, of: Configured<'_>, name: &str) -> Result<String> {
    let all = client.settings(of).await.map_err(ClientError::into_error)?;
    Ok(all.into_iter().find(|setting| setting.name == name).and_then(|found| found.value).unwrap_or_default())
}
