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

/// The result of one poll.
pub(super) struct Converted {
    pub records: Vec<Outgoing>,
    pub offsets: Offsets,
    /// The bytes that it takes in the queue.
    pub permit: OwnedSemaphorePermit,
}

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
            Commit::Transaction(transaction) => {
                transaction
                    .send(record)
                    .await
                    .map_err(Failure::into_error)?;
            }
            Commit::Plain(producer) => {
                producer.send(record).await.map_err(Failure::into_error)?;
            }
        }
        Ok(())
    }

    async fn send_all(&mut self, partition: &TopicPartition, payloads: Vec<Payload>) -> Result<()> {
        match self {
            Commit::Transaction(transaction) => {
                let sent = transaction.send_all(partition, payloads).await;
                sent.map(drop).map_err(Failure::into_error)
            }
            Commit::Plain(producer) => {
                let sent = producer.send_all(partition, payloads).await;
                sent.map(drop).map_err(Failure::into_error)
            }
        }
    }

    async fn finish(mut self, offsets: Vec<ProducerRecord>) -> Result<()> {
        // Without a transaction, the records must be stored before their offsets. Otherwise a crash
        // in between would lose them.
        if let Commit::Plain(producer) = self {
            producer.flush_all().await.map_err(Failure::into_error)?;
        }

        for record in offsets {
            self.send(record).await?;
        }

        match self {
            Commit::Transaction(transaction) => {
                transaction.commit().await.map_err(Failure::into_error)
            }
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

        // All records of one call that have no key go to the same partition of their topic.
        let without_key = runtime.random_below(i32::MAX as u64) as i32;
        let mut by_partition: BTreeMap<TopicPartition, Vec<Payload>> = BTreeMap::new();
        for Outgoing {
            topic,
            partition,
            payload,
        } in records
        {
            let Some(count) = self.counts.get(&topic) else {
                // The first record makes the producer look up the topic, or have it created.
                let record = ProducerRecord {
                    topic,
                    partition,
                    timestamp: Some(payload.timestamp),
                    key: payload.key,
                    value: payload.value,
                    headers: payload.headers,
                };
                commit.send(record).await?;

                let known = self.client.cluster().await.topics.into_iter();
                let counts = known.map(|(topic, info)| (topic, info.partitions.len() as i32));
                self.counts = counts.filter(|(_, count)| *count > 0).collect();
                continue;
            };

            let partition = match (partition, &payload.key) {
                (Some(partition), _) => partition,
                (None, Some(key)) => partition_of_key(key, *count),
                (None, None) => PartitionIndex(without_key % count),
            };
            by_partition
                .entry(TopicPartition { topic, partition })
                .or_default()
                .push(payload);
        }

        for (partition, payloads) in by_partition {
            commit.send_all(&partition, payloads).await?;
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
    /// The offsets that are committed, until the reading half passes them to the source.
    pub committed: Shared<Offsets>,
}

impl Writer<'_> {
    /// Returns when the queue is closed and empty.
    pub async fn run(mut self, mut queue: mpsc::Receiver<Converted>) -> Result<()> {
        let task = self.task;
        let runtime = self.task.runtime();
        let name = &self.task.id.connector;
        let mut earliest_commit = Instant::default();
        let mut router = Router {
            task,
            client: self.client,
            counts: BTreeMap::new(),
            expires: Instant::default(),
        };

        while let Some(first) = queue.recv().await {
            let mut commit = match &mut self.output {
                Output::Transactions(producer) => {
                    let transaction = producer.begin().await.map_err(Failure::into_error)?;
                    Commit::Transaction(Box::new(transaction))
                }
                Output::Plain(producer) => Commit::Plain(producer),
            };
            let deadline = earliest_commit.max(runtime.clock.now().after(self.interval));

            // Send what the queue has until the deadline, all in this commit.
            let mut next = Some(first);
            let mut offsets = Offsets::new();
            let mut record_count = 0;
            while let Some(batch) = next {
                drop(batch.permit);
                record_count += batch.records.len() as u64;
                router.send(&mut commit, batch.records).await?;

                // A long transaction has many polls, most often of one partition. Dropping the
                // position that this poll replaces keeps the list short.
                let newer = batch.offsets;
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

            // Commit, with the last offset of each partition for each offsets topic.
            let offsets = latest(offsets);
            let mut records = Vec::new();
            for store in &self.stores {
                for position in &offsets {
                    let entry = store.with(|stored| stored.entry(name, position));
                    records.push(store.record(entry));
                }
            }

            commit.finish(records).await?;
            task.counters.written.inc_by(record_count);
            task.progressed();
            self.committed
                .with(|unreported| *unreported = latest(unreported.drain(..).chain(offsets)))
                .await;
            earliest_commit = runtime.clock.now().after(COMMIT_SPACING);
        }

        Ok(())
    }
}
