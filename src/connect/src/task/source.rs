//! A source task. One half polls and converts while the other commits.
//!
//! For exactly-once delivery, a task first takes its transactional id, then checks that its configuration is still
//! the newest, and only then reads its offsets. So whichever task can commit has seen all earlier commits.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_client::{
    Client, Delivery, PartitionIndex, Producer, ProducerRecord, Timestamp, TopicName, Transaction,
    TransactionConfig, TransactionalProducer,
};
use milena_connect_api::{Config, Context, Error, Offsets, Opening, Record, Result, Source};
use milena_runtime::sync::mpsc;
use milena_runtime::{Shared, select};
use milena_types::{ErrorCode, Instant};

use super::Task;
use super::codec::{Codec, Rejection};
use crate::change::Change;
use crate::failure::{Failure, unavailable};
use crate::settings::is;
use crate::store::configs::{Configs, Target};
use crate::store::offsets::{SourceOffsets, latest};
use crate::store::{Store, ensure_topic};
use crate::topic_creation::TopicCreation;

/// The least time between two commits. A busy source fills larger transactions, and a quiet one does not wait.
const COMMIT_SPACING: Duration = Duration::from_millis(50);
/// The converted batches that wait for the next transaction.
const QUEUED_BATCHES_MAX: usize = 2;
const KNOWN_TOPICS_MAX: usize = 10_000;
/// At least what a batch adds to one record, and what a record adds to one header.
const RECORD_OVERHEAD: usize = 82;
const HEADER_OVERHEAD: usize = 10;

type Converted = (Vec<ProducerRecord>, Offsets);

pub(super) async fn run(
    task: &Task,
    config: &Config,
    open: fn(Context) -> Opening<dyn Source>,
    can_repeat: bool,
) -> Result<()> {
    let is_exact = can_repeat && task.worker.config.exactly_once;
    let Some(opened) = task.stop.unless(prepare(task, config, open, is_exact)).await else { return Ok(()) };
    let (reader, writer) = opened?;
    task.started(if is_exact { "exactly once" } else { "at least once" });
    let (sender, receiver) = mpsc::channel(QUEUED_BATCHES_MAX);
    let mut writing = pin!(writer.run(receiver));
    let read = select! {
        failure = &mut writing => return failure,
        read = task.stop.unless(reader.run(sender)) => read,
    };
    // what was converted before is still committed
    let written = writing.await;
    read.unwrap_or(written)
}

async fn prepare<'t>(
    task: &'t Task,
    config: &Config,
    open: fn(Context) -> Opening<dyn Source>,
    is_exact: bool,
) -> Result<(Reader<'t>, Writer<'t>)> {
    let (worker, settings) = (&task.worker, task.client_settings(config, is_exact));
    let (codec, client) = (Codec::new(task, config)?, task.client(&settings.producer_client));
    let interval = config.parse("transaction.boundary.interval.ms").map(Duration::from_millis);
    let interval = interval.unwrap_or(worker.config.flush_interval);
    let interval =
        if is_exact && is(config, "transaction.boundary", "interval") { interval } else { Duration::ZERO };
    let record_bytes_max = settings.producer.max_request_bytes;
    let output = if is_exact {
        let mut transactions = TransactionConfig::new(&worker.transactional_id(&task.id));
        (transactions.producer, transactions.timeout) =
            (settings.producer, settings.transaction_timeout + interval);
        Output::Transactions(Box::new(take_over(task, &client, transactions).await?))
    } else {
        Output::Plain(Producer::new(&client, settings.producer))
    };
    let (stores, mut offsets) = (worker.offset_stores(config).await?, Vec::new());
    for store in &stores {
        store.synchronize().await?;
        offsets.extend(store.with(|stored| stored.of(&task.id.connector)));
    }
    let creation = TopicCreation::new(config).ok().flatten();
    let committed = task.runtime().shared(Offsets::new());
    let reader = Reader {
        task,
        source: open(task.context(config, latest(offsets))).await?,
        codec,
        creation: creation.filter(|_| worker.config.values.flag("topic.creation.enable")),
        topics: BTreeMap::new(),
        record_bytes_max,
        shows_records: config.flag("errors.log.include.messages") && config.flag("errors.log.enable"),
        committed: committed.clone(),
    };
    Ok((reader, Writer { task, output, stores, interval, committed }))
}

/// Fences all tasks of earlier configurations, which may have shared the source's partitions in another way, and
/// earlier owners of this task.
async fn take_over(task: &Task, client: &Client, config: TransactionConfig) -> Result<TransactionalProducer> {
    let (worker, name, version) = (&task.worker, &task.id.connector, task.connector.version);
    let tasks = worker.plugins.task_count(&task.connector);
    let check = |configs: &Configs| match configs.connectors.get(name) {
        Some(newest) if (newest.version, newest.target) == (version, Target::Started) => Ok(()),
        _ => Err(unavailable("the connector has changed")),
    };
    let is_fenced = |configs: &Configs| {
        configs.fencing.get(name).is_some_and(|fencing| fencing.version > version && fencing.tasks == tasks)
    };
    loop {
        if !worker.configs.with(|configs| is_fenced(configs)) {
            let fence = |configs: &Configs| {
                let change = if is_fenced(configs) {
                    Change::default()
                } else {
                    Change::fencing(configs, name, tasks)
                };
                check(configs).map(|()| (change, ()))
            };
            worker.change(fence).await?;
        }
        let producer =
            TransactionalProducer::init(client, config.clone()).await.map_err(Failure::into_error)?;
        worker.configs.synchronize().await?;
        if worker.configs.with(|configs| check(configs).map(|()| is_fenced(configs)))? {
            return Ok(producer);
        }
    }
}

struct Reader<'t> {
    task: &'t Task,
    source: Box<dyn Source>,
    codec: Codec<'t>,
    creation: Option<TopicCreation>,
    /// The topics that need not be created.
    topics: BTreeMap<Arc<str>, TopicName>,
    record_bytes_max: usize,
    shows_records: bool,
    /// The committed offsets that the source has not been told about.
    committed: Shared<Offsets>,
}

impl Reader<'_> {
    async fn run(mut self, queue: mpsc::Sender<Converted>) -> Result<()> {
        loop {
            let committed = self.committed.with_now(std::mem::take);
            if !committed.is_empty() {
                self.source.committed(&committed).await?;
            }
            let batch = self.source.poll().await?;
            let (mut records, mut used) = (Vec::with_capacity(batch.records.len()), BTreeSet::new());
            for record in batch.records {
                let (topic, shown) = (record.topic.clone(), self.shows_records.then(|| record.clone()));
                match self.convert(record).await {
                    Ok(converted) => records.extend(converted),
                    Err(rejection) => {
                        let content =
                            shown.map(|one| format!(" ({:?}, {:?})", one.key.value, one.value.value));
                        let what = format!("a record for topic {topic}{}", content.unwrap_or_default());
                        self.codec.tolerate(rejection, &what)?;
                    }
                }
            }
            used.extend(records.chunk_by(|one, next| one.topic == next.topic).map(|run| &run[0].topic));
            used.into_iter().for_each(|topic| self.task.uses(topic));
            if !records.is_empty() || !batch.offsets.is_empty() {
                queue.send((records, batch.offsets)).await.map_err(unavailable)?;
            }
            self.task.runtime().tasks.yield_now().await;
        }
    }

    async fn convert(&mut self, record: Record) -> std::result::Result<Option<ProducerRecord>, Rejection> {
        let Some(record) = self.codec.transform(record, None)? else { return Ok(None) };
        let unsendable = |error| Rejection::new("KAFKA_PRODUCE", "", error);
        let topic = match self.topics.get(&record.topic) {
            Some(topic) => topic.clone(),
            None => self.add_topic(&record.topic).await.map_err(unsendable)?,
        };
        if record.partition.is_some_and(i32::is_negative) || record.timestamp.is_some_and(i64::is_negative) {
            return Err(unsendable(Error::Data("its partition or timestamp is negative".to_owned())));
        }
        let (key, value, headers) = self.codec.encode(&record).await?;
        // the producer would refuse it too, but fail the transaction with it
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let of_headers =
            headers.iter().map(|header| HEADER_OVERHEAD + header.key.len() + length(&header.value));
        let size = RECORD_OVERHEAD + length(&key) + length(&value) + of_headers.sum::<usize>();
        if size > self.record_bytes_max {
            let most = self.record_bytes_max;
            let reason = format!("it has {size} bytes, but producer.override.max.request.size is {most}");
            return Err(unsendable(Error::Data(reason)));
        }
        let (partition, timestamp) = (record.partition.map(PartitionIndex), record.timestamp.map(Timestamp));
        Ok(Some(ProducerRecord { topic, partition, timestamp, key, value, headers }))
    }

    async fn add_topic(&mut self, name: &Arc<str>) -> Result<TopicName> {
        let topic = TopicName::new(name).map_err(|error| Error::Data(error.to_string()))?;
        if let Some(creation) = &self.creation {
            let client = &self.task.worker.client;
            match client.describe_topics(std::slice::from_ref(&topic)).await {
                Ok(_) => {}
                Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                    ensure_topic(client, creation.topic(name)).await?;
                }
                Err(error) => return Err(error.into_error()),
            }
        }
        if self.topics.len() == KNOWN_TOPICS_MAX {
            self.topics.clear();
        }
        self.topics.insert(name.clone(), topic.clone());
        Ok(topic)
    }
}

enum Output {
    Transactions(Box<TransactionalProducer>),
    Plain(Producer),
}

/// The records and offsets of one commit.
enum Commit<'p> {
    Transaction(Box<Transaction<'p>>),
    Plain(&'p Producer, Vec<Delivery>),
}

impl Commit<'_> {
    async fn send(&mut self, record: ProducerRecord) -> Result<()> {
        match self {
            Commit::Transaction(open) => _ = open.send(record).await.map_err(Failure::into_error)?,
            Commit::Plain(producer, sent) => {
                sent.push(producer.send(record).await.map_err(Failure::into_error)?)
            }
        }
        Ok(())
    }

    /// Without a transaction, waits until all that was sent is stored.
    async fn settle(&mut self) -> Result<()> {
        if let Commit::Plain(_, sent) = self {
            for delivery in sent.drain(..) {
                delivery.await.map_err(Failure::into_error)?;
            }
        }
        Ok(())
    }

    async fn finish(mut self, offsets: Vec<ProducerRecord>) -> Result<()> {
        self.settle().await?;
        for record in offsets {
            self.send(record).await?;
        }
        match self {
            Commit::Transaction(open) => open.commit().await.map_err(Failure::into_error),
            Commit::Plain(..) => self.settle().await,
        }
    }
}

struct Writer<'t> {
    task: &'t Task,
    output: Output,
    stores: Vec<Arc<Store<SourceOffsets>>>,
    /// The least time that a transaction stays open.
    interval: Duration,
    committed: Shared<Offsets>,
}

impl Writer<'_> {
    /// Returns when the queue is closed and empty.
    async fn run(mut self, mut queue: mpsc::Receiver<Converted>) -> Result<()> {
        let (runtime, name) = (self.task.runtime(), &self.task.id.connector);
        let mut earliest = Instant::default();
        while let Some(first) = queue.recv().await {
            let mut commit = match &mut self.output {
                Output::Transactions(producer) => {
                    Commit::Transaction(Box::new(producer.begin().await.map_err(Failure::into_error)?))
                }
                Output::Plain(producer) => Commit::Plain(producer, Vec::new()),
            };
            let mut deadline = runtime.sleep_until(earliest.max(runtime.clock.now().after(self.interval)));
            let (mut next, mut offsets) = (Some(first), Offsets::new());
            while let Some((records, newer)) = next {
                for record in records {
                    commit.send(record).await?;
                }
                offsets.extend(newer);
                next = select! {
                    () = &mut deadline => None,
                    next = queue.recv() => next,
                };
            }
            let (offsets, mut records) = (latest(offsets), Vec::new());
            for store in &self.stores {
                let entries =
                    offsets.iter().map(|position| store.with(|stored| stored.entry(name, position)));
                records.extend(entries.map(|entry| store.record(entry)));
            }
            commit.finish(records).await?;
            self.task.progressed();
            self.committed.with_now(|untold| *untold = latest(untold.drain(..).chain(offsets)));
            earliest = runtime.clock.now().after(COMMIT_SPACING);
        }
        Ok(())
    }
}
