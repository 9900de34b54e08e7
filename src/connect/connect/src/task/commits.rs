//! The half of a source task that writes: records and their offsets in one transaction, or else the
//! offsets after the records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_client::{
    Client, PartitionIndex, Payload, Producer, ProducerRecord, TopicName, TopicPartition,
    Transaction, TransactionalProducer, partition_of_key,
};
use milena_connect_api::{Offsets, Result};
use milena_runtime::sync::{OwnedSemaphorePermit, mpsc};
use milena_runtime::{Shared, select};
use milena_types::Instant;

use super::Task;
use crate::failure::Failure;
use crate::store::Store;
use crate::store::offsets::{SourceOffsets, latest};

/// The least time between two commits. A busy source fills larger transactions, and a quiet one
/// does not wait.
const COMMIT_SPACING: Duration = Duration::from_millis(50);
/// How soon new partitions of a topic are used.
const PARTITIONS_AGE_MAX: Duration = Duration::from_secs(10);

pub(super) struct Outgoing {
    pub topic: TopicName,
    pub partition: Option<PartitionIndex>,
    pub payload: Payload,
}

/// The result of one poll, and the room that it takes in the queue.
pub(super) type Converted = (Vec<Outgoing>, Offsets, OwnedSemaphorePermit);

pub(super) enum Output {
    Transactions(Box<TransactionalProducer>),
    Plain(Producer),
}

/// The records and offsets of one commit.
enum Commit<'p> {
    Transaction(Box<Transaction<'p>>),
    Plain(&'p Producer),
}

impl Commit<'_> {
    async fn send(&mut self, record: ProducerRecord) -> Result<()> {
        match self {
            Commit::Transaction(open) => open
                .send(record)
                .await
                .map(drop)
                .map_err(Failure::into_error),
            Commit::Plain(producer) => producer
                .send(record)
                .await
                .map(drop)
                .map_err(Failure::into_error),
        }
    }

    async fn send_all(&mut self, at: &TopicPartition, all: Vec<Payload>) -> Result<()> {
        match self {
            Commit::Transaction(open) => open
                .send_all(at, all)
                .await
                .map(drop)
                .map_err(Failure::into_error),
            Commit::Plain(producer) => producer
                .send_all(at, all)
                .await
                .map(drop)
                .map_err(Failure::into_error),
        }
    }

    async fn finish(mut self, offsets: Vec<ProducerRecord>) -> Result<()> {
        if let Commit::Plain(producer) = self {
            producer.flush_all().await.map_err(Failure::into_error)?;
        }

        for record in offsets {
            self.send(record).await?;
        }

        match self {
            Commit::Transaction(open) => open.commit().await.map_err(Failure::into_error),
            Commit::Plain(producer) => producer.flush_all().await.map_err(Failure::into_error),
        }
    }
}

/// Selects partitions as the producer does, so that it gets the records of each in one call, which
/// is much cheaper.
struct Router<'t> {
    task: &'t Task,
    client: Client,
    /// The number of partitions of each topic.
    counts: BTreeMap<TopicName, i32>,
    expires: Instant,
}

impl Router<'_> {
    async fn send(&mut self, commit: &mut Commit<'_>, records: Vec<Outgoing>) -> Result<()> {
        let runtime = self.task.runtime();
        if runtime.clock.now() >= self.expires {
            self.counts.clear();
            self.expires = runtime.clock.now().after(PARTITIONS_AGE_MAX);
        }

        let without_key = runtime.random_below(i32::MAX as u64) as i32;
        let mut by_partition: BTreeMap<TopicPartition, Vec<Payload>> = BTreeMap::new();
        for Outgoing {
            topic,
            partition,
            payload,
        } in records
        {
            let Some(count) = self.counts.get(&topic) else {
                // the first record makes the producer look up the topic, or have it created
                let Payload {
                    timestamp,
                    key,
                    value,
                    headers,
                } = payload;

                let timestamp = Some(timestamp);
                commit
                    .send(ProducerRecord {
                        topic,
                        partition,
                        timestamp,
                        key,
                        value,
                        headers,
                    })
                    .await?;

                let known = self.client.cluster().await.topics.into_iter();
                let counts = known.map(|(topic, info)| (topic, info.partitions.len() as i32));
                self.counts = counts.filter(|(_, count)| *count > 0).collect();
                continue;
            };

            let by_key = || {
                payload
                    .key
                    .as_ref()
                    .map(|key| partition_of_key(key, *count))
            };
            let partition = partition
                .or_else(by_key)
                .unwrap_or(PartitionIndex(without_key % count));
            by_partition
                .entry(TopicPartition { topic, partition })
                .or_default()
                .push(payload);
        }

        for (at, payloads) in by_partition {
            commit.send_all(&at, payloads).await?;
        }

        Ok(())
    }
}

pub(super) struct Writer<'t> {
    pub task: &'t Task,
    /// The client of `output`.
    pub client: Client,
    pub output: Output,
    pub stores: Vec<Arc<Store<SourceOffsets>>>,
    /// The least time that a transaction stays open.
    pub interval: Duration,
    /// Gets the offsets after each commit.
    pub committed: Shared<Offsets>,
}

impl Writer<'_> {
    /// Returns when the queue is closed and empty.
    pub async fn run(mut self, mut queue: mpsc::Receiver<Converted>) -> Result<()> {
        let task = self.task;
        let runtime = self.task.runtime();
        let name = &self.task.id.connector;
        let mut earliest = Instant::default();
        let mut router = Router {
            task,
            client: self.client,
            counts: BTreeMap::new(),
            expires: earliest,
        };

        while let Some(first) = queue.recv().await {
            let mut commit = match &mut self.output {
                Output::Transactions(producer) => Commit::Transaction(Box::new(
                    producer.begin().await.map_err(Failure::into_error)?,
                )),
                Output::Plain(producer) => Commit::Plain(producer),
            };
            let deadline = earliest.max(runtime.clock.now().after(self.interval));

            let mut next = Some(first);
            let mut offsets = Offsets::new();
            while let Some((records, newer, room)) = next {
                drop(room);
                router.send(&mut commit, records).await?;

                // a long transaction has many polls, most often of one partition
                offsets.pop_if(|last| {
                    newer
                        .iter()
                        .any(|position| position.partition == last.partition)
                });
                offsets.extend(newer);
                if runtime.clock.now() >= deadline {
                    break;
                }

                next = select! {
                    next = queue.recv() => next,
                    () = runtime.sleep_until(deadline) => None,
                };
            }

            let offsets = latest(offsets);
            let mut records = Vec::new();
            for store in &self.stores {
                let entries = offsets
                    .iter()
                    .map(|position| store.with(|stored| stored.entry(name, position)));
                records.extend(entries.map(|entry| store.record(entry)));
            }

            commit.finish(records).await?;
            task.progressed();
            self.committed
                .with_now(|untold| *untold = latest(untold.drain(..).chain(offsets)));
            earliest = runtime.clock.now().after(COMMIT_SPACING);
        }

        Ok(())
    }
}
