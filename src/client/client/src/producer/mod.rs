//! The producer. This file has the public API, `core` makes the decisions and `sender` does the
//! I/O.

mod batch;
mod bulk;
mod core;
mod missing;
mod partition;
pub(crate) mod partitioner;
mod sender;
mod transactional;

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use milena_batch::Header;
use milena_runtime::sync::{Notify, oneshot};
use milena_runtime::{Shared, Signal};
use milena_types::{Offset, PartitionIndex, Timestamp, TopicName, TopicPartition};

use self::partitioner::{Sticky, partition_of_key};
use crate::{Client, ProduceError, ProducerConfig};
pub use batch::Payload;
use core::{Completion, Core, UNKNOWN};
use missing::MissingPartitions;
pub(crate) use partition::Identity;
pub(crate) use transactional::InTransaction;

/// A record to send.
#[derive(Clone, Debug)]
pub struct ProducerRecord {
    /// Its topic.
    pub topic: TopicName,
    /// Its partition; `None` to select it by key, or any if there is no key.
    pub partition: Option<PartitionIndex>,
    /// Its timestamp; `None` for the current time.
    pub timestamp: Option<Timestamp>,
    /// Its key.
    pub key: Option<Bytes>,
    /// Its value; `None` for a tombstone.
    pub value: Option<Bytes>,
    /// Its headers.
    pub headers: Vec<Header>,
}

impl ProducerRecord {
    /// A record with a value and no key.
    pub fn new(topic: TopicName, value: impl Into<Bytes>) -> ProducerRecord {
        let value = Some(value.into());
        ProducerRecord {
            topic,
            partition: None,
            timestamp: None,
            key: None,
            value,
            headers: Vec::new(),
        }
    }

    /// Sets the key.
    #[must_use]
    pub fn key(mut self, key: impl Into<Bytes>) -> ProducerRecord {
        self.key = Some(key.into());
        self
    }

    /// Sets the partition.
    #[must_use]
    pub fn partition(mut self, partition: PartitionIndex) -> ProducerRecord {
        self.partition = Some(partition);
        self
    }
}

/// A successful delivery.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Delivered {
    /// The partition.
    pub partition: TopicPartition,
    /// The offset; `None` with `acks=0`, and for a duplicate whose offset the broker no longer
    /// knows.
    pub offset: Option<Offset>,
    /// The record's timestamp.
    pub timestamp: Timestamp,
}

/// The pending result of a record. The record is sent even if this is dropped.
pub struct Delivery(oneshot::Receiver<Result<Delivered, ProduceError>>);

impl Future for Delivery {
    type Output = Result<Delivered, ProduceError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0)
            .poll(cx)
            .map(|receiver| receiver.unwrap_or(Err(ProduceError::Closed)))
    }
}

struct Token {
    partition: TopicPartition,
    timestamp: Timestamp,
    sender: oneshot::Sender<Result<Delivered, ProduceError>>,
}

/// Sends records. Clones share buffer, batches and sequences. After the last clone is dropped, all
/// accepted records are still sent.
#[derive(Clone)]
pub struct Producer(Arc<Handle>);

struct Handle(Arc<Inner>);

struct Inner {
    client: Client,
    config: ProducerConfig,
    transaction: Option<InTransaction>,
    core: Shared<Core<Option<Token>>>,
    sticky: Shared<BTreeMap<TopicName, Sticky>>,
    status: Shared<Status>,
    /// Wakes the sender task.
    changed: Notify,
    /// Raised when records are completed, because that frees buffer space.
    ended: Signal,
}

#[derive(Default)]
struct Status {
    /// Whether it accepts no more records.
    closed: bool,
    /// Whether the sender task has ended.
    finished: bool,
    /// Whether a task is requesting metadata, or pauses after that.
    refreshing: bool,
    /// Whether a record has named its partition. Such a record is queued without a look at the
    /// metadata, so the sender task must create its topic, or find out that the partition does not
    /// exist.
    has_named_partitions: bool,
    missing: MissingPartitions,
}

impl Status {
    /// Returns whether the caller should request metadata, which one task at a time does.
    fn begin_refresh(&mut self) -> bool {
        !std::mem::replace(&mut self.refreshing, true)
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl Producer {
    /// Creates a producer with its own buffer and, if idempotent, its own producer id.
    ///
    /// # Panics
    ///
    /// If `config` contradicts itself: `max_in_flight` is 0, or `idempotent` is set while `acks` is
    /// not [`Acks::All`](crate::Acks::All) or `max_in_flight` is above 5.
    /// [`ProducerProperties::parse`](crate::ProducerProperties::parse) returns an error for such
    /// settings instead.
    pub fn new(client: &Client, config: ProducerConfig) -> Producer {
        Producer::start(client, config, None)
    }

    /// Creates a producer, which sends the records of one transaction if that is given.
    pub(crate) fn start(
        client: &Client,
        config: ProducerConfig,
        transaction: Option<InTransaction>,
    ) -> Producer {
        let core = match &transaction {
            Some(transaction) => Core::transactional(config.clone(), transaction.identity),
            None => Core::new(config.clone()),
        };

        let runtime = client.runtime.clone();
        let inner = Arc::new(Inner {
            client: client.clone(),
            core: runtime.shared(core),
            transaction,
            sticky: runtime.shared(BTreeMap::new()),
            status: runtime.shared(Status::default()),
            changed: Notify::new(),
            ended: Signal::new(),
            config,
        });
        runtime.spawn(client.config.lane, "producer", sender::run(inner.clone()));
        Producer(Arc::new(Handle(inner)))
    }

    /// Queues `record`. The records of a partition are sent in the order of these calls. Waits up
    /// to `max_block` for metadata and buffer space. If the call is dropped while it waits, the
    /// record is not sent. The delivery fails with `UNKNOWN_TOPIC_OR_PARTITION` if the record names
    /// a partition that the brokers do not know for five seconds.
    pub async fn send(&self, record: ProducerRecord) -> Result<Delivery, ProduceError> {
        let inner = &self.0.0;
        let timestamp = record
            .timestamp
            .unwrap_or_else(|| inner.client.runtime.clock.wall());

        let ProducerRecord {
            topic,
            partition,
            key,
            value,
            headers,
            ..
        } = record;

        let payload = Payload {
            timestamp,
            key,
            value,
            headers,
        };
        let size = payload.size_max();
        let max = inner.config.max_request_bytes;
        if size > max {
            return Err(ProduceError::TooLarge { size, max });
        }

        let queued = async {
            let partition = inner.select_partition(&topic, partition, &payload).await?;
            let (sender, receiver) = oneshot::channel();
            let topic_partition = TopicPartition { topic, partition };
            let token = Token {
                partition: topic_partition.clone(),
                timestamp,
                sender,
            };
            inner.enqueue(topic_partition, payload, token).await?;
            Ok(Delivery(receiver))
        };

        let limit = inner.config.max_block;
        match inner.client.runtime.timeout(limit, queued).await {
            Ok(result) => result,
            Err(_) => Err(ProduceError::Blocked(format!(
                "max_block ({limit:?}) passed"
            ))),
        }
    }

    /// Sends all queued records without waiting for full batches, and returns when every record has
    /// its result.
    pub async fn flush(&self) {
        let inner = &self.0.0;
        inner.core.with(Core::flush_begins).await;
        inner.changed.notify_one();
        inner
            .ended
            .until(|| inner.core.with_now(|core| core.is_idle()))
            .await;
        inner.core.with(Core::flush_ends).await;
    }

    /// Accepts no more records, sends the queued ones, and returns when every record has its
    /// result.
    pub async fn close(&self) {
        let inner = &self.0.0;
        inner.close();
        inner
            .ended
            .until(|| inner.status.with_now(|status| status.finished))
            .await;
    }
}

impl Inner {
    fn close(&self) {
        let was_closed = self
            .status
            .with_now(|status| std::mem::replace(&mut status.closed, true));
        if !was_closed {
            // This flush never ends, so no batch waits to be filled any more.
            self.core.with_now(Core::flush_begins);
        }
        self.changed.notify_one();
    }

    /// Selects the partition of a record.
    async fn select_partition(
        &self,
        topic: &TopicName,
        partition: Option<PartitionIndex>,
        payload: &Payload,
    ) -> Result<PartitionIndex, ProduceError> {
        if let Some(partition) = partition {
            self.status
                .with(|status| status.has_named_partitions = true)
                .await;
            return Ok(partition);
        }

        let mut retry = self.client.retry(format!("asking about topic {topic}"));
        while let Err(error) = self.client.ensure_topic(topic).await {
            match retry.after(error, Some(topic)).await {
                Ok(()) => {}
                Err(error) if error.is_denied() => return Err(error.to_refusal(false)),
                Err(error) => return Err(ProduceError::Blocked(error.to_string())),
            }
        }

        let partitions = self.client.partitions(topic).await;
        let count = i32::try_from(partitions.len()).unwrap_or(i32::MAX);
        if count == 0 {
            return Err(ProduceError::Blocked(format!(
                "topic {topic} has no partitions"
            )));
        }
        if let Some(key) = &payload.key {
            return Ok(partition_of_key(key, count));
        }

        // A record without a key goes to a partition that has a leader, if there is one.
        let mut available: Vec<PartitionIndex> = partitions
            .iter()
            .filter(|(_, has_leader)| *has_leader)
            .map(|(index, _)| *index)
            .collect();
        if available.is_empty() {
            available = partitions.iter().map(|(index, _)| *index).collect();
        }

        let size = payload.size_max();
        let batch_bytes = self.config.batch_bytes;
        let random = |bound| self.client.runtime.random_below(bound);
        let select_partition = |sticky: &mut BTreeMap<TopicName, Sticky>| {
            let sticky = sticky.entry(topic.clone()).or_default();
            sticky.select_partition(size, batch_bytes, &available, random)
        };
        Ok(self.sticky.with(select_partition).await)
    }

    /// Waits for room in the buffer, and queues the record.
    async fn enqueue(
        &self,
        partition: TopicPartition,
        payload: Payload,
        token: Token,
    ) -> Result<(), ProduceError> {
        let size = payload.size_max();
        let mut unqueued = Some((partition, payload, token));
        loop {
            let now = self.client.runtime.clock.now();
            if self.status.with(|status| status.closed).await {
                return Err(ProduceError::Closed);
            }

            let has_ended = self
                .core
                .with(|core| {
                    if !core.has_ended() && core.has_room(size) {
                        let (partition, payload, token) =
                            unqueued.take().expect("a record is queued once");
                        core.append(partition, payload, Some(token), now);
                    }
                    core.has_ended()
                })
                .await;
            if has_ended {
                return Err(ProduceError::Closed);
            }

            self.changed.notify_one();
            let is_queued = unqueued.is_none();
            if is_queued {
                return Ok(());
            }

            self.ended
                .until(|| {
                    self.core.with_now(|core| core.has_room(size))
                        || self.status.with_now(|status| status.closed)
                })
                .await;
        }
    }

    /// Reports the results of records.
    fn complete(&self, done: Vec<Completion<Option<Token>>>) {
        for (token, result) in done {
            // Of the records of `send_all`, only the last has a caller that waits.
            let Some(token) = token else { continue };

            let delivered = result.map(|acknowledged| Delivered {
                partition: token.partition,
                offset: (acknowledged.offset >= 0).then_some(Offset(acknowledged.offset)),
                timestamp: match acknowledged.append_time {
                    UNKNOWN => token.timestamp,
                    appended => Timestamp(appended),
                },
            });

            // This fails only if the caller has dropped its `Delivery`.
            let _ = token.sender.send(delivered);
        }

        self.ended.raise();
        self.changed.notify_one();
    }
}
