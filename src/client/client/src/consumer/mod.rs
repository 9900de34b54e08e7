//! The consumer. This file has the public API. Pure cores decide: `membership` (the classic
//! protocol) or `reconciler` (KIP-848) about the group, and `inbox` about what the application gets
//! next. `driver` runs the membership, `reader` fetches records ahead, and `commits` writes
//! offsets, each in tasks of their own.

mod answer;
mod assignor;
mod commits;
mod config;
mod driver;
mod error;
mod group_metadata;
mod inbox;
mod membership;
mod partition;
pub(crate) mod positions;
mod protocol;
mod reader;
mod reconciler;
mod requests;
mod stream;
pub(crate) mod transactional;

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use milena_batch::{Header, Record};
use milena_runtime::sync::{Mutex, Notify, oneshot};
use milena_runtime::{Shared, Signal};
use milena_types::{
    ErrorCode, Instant, LeaderEpoch, Offset, PartitionIndex, Timestamp, TopicName, TopicPartition,
};

use crate::{Client, ClientError, CommittedOffsets, OffsetSpec};
use commits::What;
pub use config::{Assignor, ConsumerConfig, GroupProtocol, OffsetReset};
pub use error::ConsumerError;
pub use group_metadata::GroupMetadata;
use inbox::{Inbox, Item};
use membership::Standing;
use partition::{Position, Start};
pub use stream::RecordStream;

/// A record with its place.
///
/// Key and value share the memory of the fetched batch. Copy them if you keep few records for a
/// long time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConsumerRecord {
    /// Its topic.
    pub topic: TopicName,
    /// Its partition.
    pub partition: PartitionIndex,
    /// Its offset in the partition.
    pub offset: Offset,
    /// The time when it was created, or appended if the topic uses `LogAppendTime`.
    pub timestamp: Timestamp,
    /// Its key.
    pub key: Option<Bytes>,
    /// Its value; `None` is a tombstone in a compacted topic.
    pub value: Option<Bytes>,
    /// Its headers, in order.
    pub headers: Vec<Header>,
}

impl ConsumerRecord {
    pub(crate) fn new(partition: &TopicPartition, record: Record) -> ConsumerRecord {
        ConsumerRecord {
            topic: partition.topic.clone(),
            partition: partition.partition,
            offset: record.offset,
            timestamp: record.timestamp,
            key: record.key,
            value: record.value,
            headers: record.headers,
        }
    }

    /// The topic and partition.
    pub fn topic_partition(&self) -> TopicPartition {
        TopicPartition {
            topic: self.topic.clone(),
            partition: self.partition,
        }
    }
}

/// Some records of one partition, in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordBatch {
    /// The partition.
    pub partition: TopicPartition,
    /// The records, at least one.
    pub records: Vec<Record>,
}

/// What [`Consumer::next_event`] returns.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ConsumerEvent {
    /// Records.
    Records(RecordBatch),
    /// A rebalance has ended, and the consumer reads these partitions too. There may be none.
    Assigned(Vec<TopicPartition>),
    /// These partitions go to other members. No more records follow from them, but they can still
    /// be committed, until the next call of a `next` function.
    Revoked(Vec<TopicPartition>),
    /// Other members may already read these partitions, because this consumer was cut off or too
    /// slow. Their records cannot be committed any more.
    Lost(Vec<TopicPartition>),
}

/// What the application wants to read.
#[derive(Clone, Default)]
enum Subscription {
    #[default]
    Nothing,
    Topics(BTreeSet<TopicName>),
    Matching(Arc<dyn Fn(&TopicName) -> bool + Send + Sync>),
    /// A regular expression that the coordinator evaluates.
    Pattern(String),
    /// The partitions in the inbox, without the help of a group.
    Partitions,
}

impl Subscription {
    /// Whether a group assigns the partitions.
    fn is_shared(&self) -> bool {
        matches!(
            self,
            Subscription::Topics(_) | Subscription::Matching(_) | Subscription::Pattern(_)
        )
    }
}

/// Checks the topics of a subscription.
pub(crate) fn topic_names(
    topics: impl IntoIterator<Item = impl AsRef<str>>,
) -> Result<BTreeSet<TopicName>, ConsumerError> {
    let mut names = BTreeSet::new();
    for topic in topics {
        let name = TopicName::new(topic.as_ref())
            .map_err(|error| ConsumerError::InvalidConfig(error.to_string()))?;
        names.insert(name);
    }
    if names.is_empty() {
        return Err(ConsumerError::InvalidConfig(
            "a subscription needs a topic".to_owned(),
        ));
    }

    Ok(names)
}

const UNSUBSCRIBE_FIRST: &str =
    "a consumer either subscribes to topics or assigns partitions: unsubscribe first";

/// How the consumer was closed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Close {
    /// By `close`: the application has finished with all records that it got.
    Finished,
    /// By dropping it, perhaps because of an error in the middle of a record.
    Dropped,
}

/// What the application and the driver tell each other.
#[derive(Default)]
struct Control {
    subscription: Subscription,
    /// Counts the changes of `subscription`.
    changes: u64,
    /// The changes that the driver has carried out.
    done: u64,
    close: Option<Close>,
    is_closed: bool,
    /// Why the last commit failed, if the consumer has left its group.
    result: Option<ConsumerError>,
    /// The coordinator refused a commit of this generation.
    refused: Option<(i32, ErrorCode)>,
}

impl Control {
    /// Whether the consumer is closed, or the application has asked for that.
    fn is_closing(&self) -> bool {
        self.close.is_some() || self.is_closed
    }
}

struct Inner {
    client: Client,
    config: ConsumerConfig,
    protocol: GroupProtocol,
    inbox: Shared<Inbox>,
    control: Shared<Control>,
    standing: Shared<Standing>,
    /// Commits are sent one after another, so that a repeated old one never replaces a newer one.
    commit_order: Mutex<()>,
    /// Wakes the application: the inbox has something.
    available: Notify,
    /// Wakes the driver.
    changed: Notify,
    /// Wakes the reader.
    wanted: Notify,
    /// Raised when a position, the standing or `control` has changed.
    progress: Signal,
}

/// Reads records, alone or as a member of a group that shares the partitions of its topics.
///
/// ```no_run
/// # use milena_client::{Client, Consumer, ConsumerConfig, ConsumerError};
/// # async fn example(client: &Client) -> Result<(), ConsumerError> {
/// let mut consumer = Consumer::new(client, ConsumerConfig::new("billing"));
/// consumer.subscribe(["orders"])?;
/// loop {
///     let record = consumer.next().await?;
///     println!("{}-{} {}: {:?}", record.topic, record.partition, record.offset, record.value);
/// }
/// # }
/// ```
///
/// **Every record is processed at least once.** By asking for the next record, the application
/// shows that it has finished with the one before. Only then is that one committed: every few
/// seconds, when its partition goes to another member, and by [`close`](Consumer::close). After a
/// crash, the group continues at the last commit.
///
/// The consumer fetches ahead and sends heartbeats in the background, so processing may take time,
/// but at most `max.poll.interval.ms` for each result. All functions can be cancelled, for example
/// in a `select!`, without losing a record.
///
/// Dropping the consumer leaves the group in the background. The record that the application has is
/// then not committed, so that an error in the middle of it causes no loss.
pub struct Consumer {
    inner: Arc<Inner>,
}

impl Consumer {
    /// Creates a consumer that reads nothing yet. It uses the classic group protocol.
    pub fn new(client: &Client, config: ConsumerConfig) -> Consumer {
        Consumer::with_protocol(client, config, GroupProtocol::Classic)
    }

    /// Creates a consumer that reads nothing yet, and uses `protocol` when it subscribes.
    pub fn with_protocol(
        client: &Client,
        config: ConsumerConfig,
        protocol: GroupProtocol,
    ) -> Consumer {
        let runtime = client.runtime.clone();
        let inner = Arc::new(Inner {
            client: client.clone(),
            inbox: runtime.shared(Inbox::new(config.buffer_bytes)),
            control: runtime.shared(Control::default()),
            standing: runtime.shared(Standing::default()),
            commit_order: Mutex::new(()),
            available: Notify::new(),
            changed: Notify::new(),
            wanted: Notify::new(),
            progress: Signal::new(),
            config,
            protocol,
        });
        inner.spawn("consumer", driver::run(inner.clone()));
        inner.spawn("consumer-reader", reader::run(inner.clone()));
        Consumer { inner }
    }

    /// Reads these topics together with the other members of the group. Replaces an earlier
    /// subscription. Topics that do not exist are read once they are created.
    pub fn subscribe(
        &self,
        topics: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<(), ConsumerError> {
        self.inner.config.check_membership()?;
        self.inner
            .subscribe(Subscription::Topics(topic_names(topics)?))
    }

    /// Reads all topics that `matches` selects, also those that are created later, together with
    /// the other members of the group. Internal topics are left out. New topics are found within
    /// `metadata.max.age.ms`.
    pub fn subscribe_matching(
        &self,
        matches: impl Fn(&TopicName) -> bool + Send + Sync + 'static,
    ) -> Result<(), ConsumerError> {
        self.inner.config.check_membership()?;
        self.inner
            .subscribe(Subscription::Matching(Arc::new(matches)))
    }

    /// Reads all topics whose whole name matches `pattern`, a regular expression in RE2's syntax,
    /// together with the other members of the group. The coordinator finds the topics, so this
    /// needs [`GroupProtocol::Consumer`]. If it refuses the pattern, the `next` functions return
    /// `INVALID_REGULAR_EXPRESSION`.
    pub fn subscribe_pattern(&self, pattern: &str) -> Result<(), ConsumerError> {
        self.inner.config.check_membership()?;
        let invalid = |text: &str| Err(ConsumerError::InvalidConfig(text.to_owned()));
        if self.inner.protocol == GroupProtocol::Classic {
            return invalid(
                "a pattern needs the group protocol `consumer`; with `classic`, use \
                 subscribe_matching",
            );
        }
        if pattern.is_empty() {
            return invalid("the pattern of a subscription is empty");
        }

        self.inner
            .subscribe(Subscription::Pattern(pattern.to_owned()))
    }

    /// Reads these partitions without sharing them with a group. Replaces all partitions from
    /// before; commit those first. Starts at the committed offsets if the consumer has a group, and
    /// can commit to it.
    pub fn assign(
        &self,
        partitions: impl IntoIterator<Item = TopicPartition>,
    ) -> Result<(), ConsumerError> {
        let start = if self.inner.config.group.is_some() {
            self.inner.config.check_group()?;
            Start::Committed
        } else {
            Start::Reset
        };
        let starts = partitions
            .into_iter()
            .map(|partition| (partition, start))
            .collect();

        if self.inner.is_subscribed() {
            return Err(ConsumerError::InvalidConfig(UNSUBSCRIBE_FIRST.to_owned()));
        }

        self.inner
            .standing
            .with_now(|standing| *standing = Standing::Alone);
        self.inner.inbox.with_now(|inbox| inbox.replace(starts));
        self.inner.set_subscription(Subscription::Partitions);
        Ok(())
    }

    /// Commits (with `auto_commit`), leaves the group and reads nothing any more. Returns the error
    /// if the commit failed.
    pub async fn unsubscribe(&mut self) -> Result<(), ConsumerError> {
        let change = self.inner.set_subscription(Subscription::Nothing);
        let inner = &self.inner;
        let is_done = || {
            inner
                .control
                .with_now(|control| control.done >= change || control.is_closed)
        };
        inner.progress.until(is_done).await;
        inner.take_last_commit()
    }

    /// The next record. Waits until there is one.
    ///
    /// An error may be temporary; see [`ConsumerError::is_retriable`]. The next call continues at
    /// the same record.
    pub async fn next(&mut self) -> Result<ConsumerRecord, ConsumerError> {
        loop {
            match self.inner.take(Inbox::next_record).await {
                Some(Item::Records(record)) => return Ok(record),
                Some(Item::Event(_)) => {}
                Some(Item::Error(error)) => return Err(error),
                None => self.inner.wait().await?,
            }
        }
    }

    /// The next records of one partition, up to `max_batch_records`. This is faster than
    /// [`Consumer::next`].
    pub async fn next_batch(&mut self) -> Result<RecordBatch, ConsumerError> {
        loop {
            if let ConsumerEvent::Records(batch) = self.next_event().await? {
                return Ok(batch);
            }
        }
    }

    /// The next records, or a change of the assigned partitions. A rebalance continues with the
    /// next call, so the application can finish its work and commit when partitions are revoked.
    pub async fn next_event(&mut self) -> Result<ConsumerEvent, ConsumerError> {
        let max = self.inner.config.max_batch_records;
        loop {
            let item = self
                .inner
                .take(|inbox, now| inbox.next_batch(max, now))
                .await;
            match item {
                Some(Item::Records(batch)) => return Ok(ConsumerEvent::Records(batch)),
                Some(Item::Event(event)) => return Ok(event),
                Some(Item::Error(error)) => return Err(error),
                None => self.inner.wait().await?,
            }
        }
    }

    /// The records as a `futures` stream, which ends when the consumer is closed.
    pub fn stream(&mut self) -> RecordStream<'_> {
        RecordStream::new(self)
    }

    /// Commits all records that the application has got, including the last one. Returns when the
    /// group has stored that.
    ///
    /// Fails with [`ConsumerError::MembershipLost`] if a partition was lost before its position was
    /// committed. Commits succeed again once a `next` function has been called to go on after the
    /// loss.
    pub async fn commit(&self) -> Result<(), ConsumerError> {
        self.inner.commit(What::Received).await
    }

    /// Commits these offsets: in each partition, that of the next record to process.
    pub async fn commit_offsets(&self, offsets: CommittedOffsets) -> Result<(), ConsumerError> {
        self.committer().commit(offsets).await
    }

    /// A handle for tasks that process records and commit them themselves.
    pub fn committer(&self) -> Committer {
        Committer {
            inner: self.inner.clone(),
        }
    }

    /// The offsets that the group has committed for these partitions. Those without one are left
    /// out.
    pub async fn committed(
        &self,
        partitions: impl IntoIterator<Item = TopicPartition>,
    ) -> Result<CommittedOffsets, ConsumerError> {
        let partitions: BTreeSet<TopicPartition> = partitions.into_iter().collect();
        let mut retry = self.inner.client.retry("fetching committed offsets");
        loop {
            match positions::committed(&self.inner, &partitions).await {
                Ok(found) => return Ok(found),
                Err(ConsumerError::Client(error)) => retry.after(error, None).await?,
                Err(error) => return Err(error),
            }
        }
    }

    /// The assigned partitions.
    pub fn assignment(&self) -> Vec<TopicPartition> {
        self.inner.inbox.with_now(|inbox| inbox.assigned())
    }

    /// A topic in which the consumer has met an aborted or open transaction. Without
    /// `read_committed`, it returns the records of that transaction like any other.
    pub fn topic_with_uncommitted(&self) -> Option<TopicName> {
        self.inner
            .inbox
            .with_now(|inbox| inbox.uncommitted_topic.clone())
    }

    /// The offset after the last record that the application got from `partition`. Waits until the
    /// start is known.
    pub async fn position(&self, partition: &TopicPartition) -> Result<Offset, ConsumerError> {
        let inner = &self.inner;
        let find = || {
            if inner.control.with_now(|control| control.is_closed) {
                Err(ConsumerError::Closed)
            } else {
                inner.inbox.with_now(|inbox| inbox.position(partition))
            }
        };

        let is_decided = || !matches!(find(), Ok(None));
        inner.progress.until(is_decided).await;

        let position = find()?.ok_or(ConsumerError::Closed)?;
        Ok(position.offset)
    }

    /// How many records of `partition` the application has not got yet, according to the last
    /// fetch. `None`: nothing was fetched yet.
    pub fn lag(&self, partition: &TopicPartition) -> Result<Option<i64>, ConsumerError> {
        let isolation = self.inner.config.isolation;
        self.inner
            .inbox
            .with_now(|inbox| inbox.lag(partition, isolation))
    }

    /// Continues `partition` with the record at `offset`.
    pub fn seek(&self, partition: &TopicPartition, offset: Offset) -> Result<(), ConsumerError> {
        if offset < Offset::ZERO {
            return Err(ConsumerError::InvalidConfig(format!(
                "cannot seek to the negative offset {offset}"
            )));
        }

        let position = Position {
            offset,
            epoch: LeaderEpoch(-1),
        };
        self.inner
            .change(|inbox| inbox.seek(partition, Start::At(position)))
    }

    /// Continues `partition` at the offset that `to` selects: its beginning, its end, or the first
    /// record with at least some timestamp. If there is no such record, continues at the end.
    pub fn seek_to(&self, partition: &TopicPartition, to: OffsetSpec) -> Result<(), ConsumerError> {
        self.inner
            .change(|inbox| inbox.seek(partition, Start::Find(to)))
    }

    /// Stops returning records of these partitions. They stay assigned, unless a rebalance takes
    /// them away.
    pub fn pause<'p>(
        &self,
        partitions: impl IntoIterator<Item = &'p TopicPartition>,
    ) -> Result<(), ConsumerError> {
        self.inner.change(|inbox| {
            partitions
                .into_iter()
                .try_for_each(|partition| inbox.pause(partition, true))
        })
    }

    /// Returns records of these partitions again.
    pub fn resume<'p>(
        &self,
        partitions: impl IntoIterator<Item = &'p TopicPartition>,
    ) -> Result<(), ConsumerError> {
        self.inner.change(|inbox| {
            partitions
                .into_iter()
                .try_for_each(|partition| inbox.pause(partition, false))
        })
    }

    /// The paused partitions.
    pub fn paused(&self) -> Vec<TopicPartition> {
        self.inner.inbox.with_now(|inbox| inbox.paused())
    }

    /// Commits all records that the application has got (with `auto_commit`), and leaves the group,
    /// so that the other members continue at once. Returns the error if the commit failed.
    ///
    /// To leave the last record uncommitted, because processing it failed, drop the consumer
    /// instead.
    pub async fn close(self) -> Result<(), ConsumerError> {
        let inner = self.inner.clone();
        inner.close(Close::Finished);
        inner
            .progress
            .until(|| inner.control.with_now(|control| control.is_closed))
            .await;
        inner.take_last_commit()
    }
}

impl Drop for Consumer {
    fn drop(&mut self) {
        self.inner.close(Close::Dropped);
    }
}

/// Commits offsets of a consumer from any task. See [`Consumer::committer`].
#[derive(Clone)]
pub struct Committer {
    inner: Arc<Inner>,
}

impl Committer {
    /// Commits these offsets: in each partition, that of the next record to process. Fails with
    /// [`ConsumerError::NotAssigned`] if a partition has gone to another member, which processes
    /// the record again.
    pub async fn commit(&self, offsets: CommittedOffsets) -> Result<(), ConsumerError> {
        self.inner.commit(What::Chosen(offsets)).await
    }
}

impl Inner {
    /// Shows the application an error of a background job if repeating the job cannot help.
    fn report_denial(&self, error: &ClientError) {
        if error.is_denied() {
            let now = self.client.runtime.clock.now();
            self.inbox
                .with_now(|inbox| inbox.warn(error.clone().into(), now));
            self.wake();
        }
    }

    /// Starts a task. If it panics, or the runtime ends, the consumer is closed instead of waiting
    /// for it forever.
    fn spawn(
        self: &Arc<Self>,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let guard = TaskGuard {
            inner: self.clone(),
            has_ended: false,
        };

        self.client
            .runtime
            .spawn(self.client.config.lane, name, async move {
                // This moves the whole guard into the task, and not only the field that is set
                // below.
                let mut guard = guard;
                task.await;
                guard.has_ended = true;
            });
    }

    /// The outcome of the commit with which the consumer has left its group.
    fn take_last_commit(&self) -> Result<(), ConsumerError> {
        match self.control.with_now(|control| control.result.take()) {
            None => Ok(()),
            Some(error) => Err(error),
        }
    }

    /// Marks the consumer as closed.
    async fn end(&self) {
        self.control.with(|control| control.is_closed = true).await;
        self.wake();
        self.changed.notify_one();
    }

    /// Wakes the application and the reader after a change of the inbox.
    fn wake(&self) {
        self.available.notify_one();
        self.wanted.notify_one();
        self.progress.raise();
    }

    /// Whether a group assigns the partitions.
    fn is_subscribed(&self) -> bool {
        self.control
            .with_now(|control| control.subscription.is_shared())
    }

    fn subscribe(&self, subscription: Subscription) -> Result<(), ConsumerError> {
        let is_assigned = self
            .control
            .with_now(|control| matches!(control.subscription, Subscription::Partitions));
        if is_assigned {
            return Err(ConsumerError::InvalidConfig(UNSUBSCRIBE_FIRST.to_owned()));
        }

        self.set_subscription(subscription);
        Ok(())
    }

    /// Returns the number of this change, which `Control::done` reaches when it is carried out.
    fn set_subscription(&self, subscription: Subscription) -> u64 {
        let change = self.control.with_now(|control| {
            control.subscription = subscription;
            control.changes += 1;
            control.changes
        });
        self.changed.notify_one();
        self.wanted.notify_one();
        change
    }

    fn close(&self, how: Close) {
        self.control
            .with_now(|control| control.close = control.close.or(Some(how)));
        self.changed.notify_one();
    }

    /// Changes the inbox for the application.
    fn change(
        &self,
        change: impl FnOnce(&mut Inbox) -> Result<(), ConsumerError>,
    ) -> Result<(), ConsumerError> {
        let changed = self.inbox.with_now(change);
        self.wanted.notify_one();
        self.available.notify_one();
        changed
    }

    /// Takes the next item for the application.
    async fn take<T>(&self, take: impl FnOnce(&mut Inbox, Instant) -> Option<T>) -> Option<T> {
        let now = self.client.runtime.clock.now();
        let taken = self.inbox.with(|inbox| Taken::by(take, inbox, now)).await;
        self.wake_after(taken)
    }

    /// Like [`Inner::take`], for poll functions.
    fn take_now<T>(&self, take: impl FnOnce(&mut Inbox, Instant) -> Option<T>) -> Option<T> {
        let now = self.client.runtime.clock.now();
        let taken = self.inbox.with_now(|inbox| Taken::by(take, inbox, now));
        self.wake_after(taken)
    }

    /// Wakes the tasks that waited for the application.
    fn wake_after<T>(&self, taken: Taken<T>) -> Option<T> {
        if taken.is_released {
            self.changed.notify_one();
        }

        if taken.wants_records {
            self.wanted.notify_one();
            self.progress.raise();
        }
        taken.item
    }

    /// Waits until the inbox may have something.
    async fn wait(&self) -> Result<(), ConsumerError> {
        self.check_open()?;
        self.available.notified().await;
        Ok(())
    }

    /// Whether the inbox can ever have something.
    fn check_open(&self) -> Result<(), ConsumerError> {
        self.control.with_now(|control| match control.subscription {
            _ if control.is_closed => Err(ConsumerError::Closed),
            Subscription::Nothing => Err(ConsumerError::NothingToRead),
            _ => Ok(()),
        })
    }

    /// Commits in a task of its own, so that the commit is complete even if the caller stops
    /// waiting.
    async fn commit(self: &Arc<Self>, what: What) -> Result<(), ConsumerError> {
        let (sender, receiver) = oneshot::channel();
        let inner = self.clone();
        self.spawn("consumer-commit", async move {
            // This fails only if the caller has stopped waiting.
            let _ = sender.send(commits::commit(&inner, what).await);
        });
        receiver.await.unwrap_or(Err(ConsumerError::Closed))
    }
}

/// Closes the consumer if its task is dropped before it has ended.
struct TaskGuard {
    inner: Arc<Inner>,
    has_ended: bool,
}

impl Drop for TaskGuard {
    fn drop(&mut self) {
        if !self.has_ended {
            self.inner
                .control
                .with_now(|control| control.is_closed = true);
            self.inner.wake();
            self.inner.changed.notify_one();
        }
    }
}

/// An item for the application, and what taking it means for the tasks of the consumer.
struct Taken<T> {
    item: Option<T>,
    /// The application has finished with everything that the membership waited for.
    is_released: bool,
    /// The reader can go on.
    wants_records: bool,
}

impl<T> Taken<T> {
    fn by(
        take: impl FnOnce(&mut Inbox, Instant) -> Option<T>,
        inbox: &mut Inbox,
        now: Instant,
    ) -> Taken<T> {
        let was_released = inbox.is_released();
        let had_room = inbox.has_room();
        let item = take(inbox, now);

        let wants_records = inbox.take_request() || (!had_room && inbox.has_room());
        Taken {
            item,
            is_released: !was_released && inbox.is_released(),
            wants_records,
        }
    }
}
