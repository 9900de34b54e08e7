//! A sink task: a member of the connector's consumer group that commits offsets after the sink has
//! flushed.

use std::collections::BTreeMap;
use std::future::pending;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use milena_client::{
    CommittedOffset, Consumer, ConsumerConfig, ConsumerEvent, Offset, Record, RecordBatch,
    TopicPartition,
};
use milena_connect_api::{Config, Context, Error, Opening, Origin, Result, Sink, SinkRecord};
use milena_connect_convert::value_weight;
use milena_probe::{always, reachable};
use milena_runtime::select;
use milena_types::Instant;

use super::codec::{Codec, Rejection};
use super::dead_letters::DeadLetters;
use super::ownership::OwnedPartition;
use super::stages::Stages;
use super::{Task, silence, sink_group};
use crate::failure::{Failure, unavailable};
use crate::security::Role;
use crate::topic_creation::whole_match;
use crate::topic_pattern::Undecided;

/// A sink is flushed when no record has come for this long.
const IDLE: Duration = Duration::from_millis(50);
/// How often a sink that decides itself when to write is asked, while no records come.
const STAGED_TICK: Duration = Duration::from_secs(1);
/// A few bytes can decode to a large value, so the size of a fetch does not limit this.
const PUT_BYTES_MAX: usize = 32 << 20;
/// The size of the parts in which a refused batch is passed again.
const PART_RECORDS: usize = 50;

struct Running<'t> {
    task: &'t Task,
    sink: Box<dyn Sink>,
    codec: Codec<'t>,
    consumer: Consumer,
    cluster_id: String,
    group: String,
    dead_letters: Option<DeadLetters>,
    /// When the first record came that is not committed.
    uncommitted_since: Option<Instant>,
    /// The offset of the first such record in each partition.
    first_uncommitted: BTreeMap<TopicPartition, Offset>,
    /// Empty unless the sink decides itself when to write.
    stages: Stages,
}

pub(super) async fn run(
    task: &Task,
    config: &Config,
    open: fn(Context) -> Opening<dyn Sink>,
) -> Result<()> {
    let undecided = Arc::new(Undecided::default());
    let opening = Running::open(task, config, open, &undecided);
    let Some(opened) = task.stop.unless(opening).await else {
        return Ok(());
    };

    let mut running = opened?;
    task.started(match running.sink.staged() {
        Some(_) => "exactly once",
        None => "at least once",
    });

    running.work(&undecided).await?;
    running.drain(&running.stages.partitions()).await?;
    running.consumer.close().await.map_err(Failure::into_error)
}

impl<'t> Running<'t> {
    async fn open(
        task: &'t Task,
        config: &Config,
        open: fn(Context) -> Opening<dyn Sink>,
        undecided: &Arc<Undecided>,
    ) -> Result<Self> {
        let settings = task.client_settings(config, false);
        let dead_letters = DeadLetters::open(task, config, &settings).await?;
        let sink = open(task.context(&task.with_inherited(config), Vec::new())).await?;
        let codec = Codec::new(task, config, sink.keeps_nulls())?;
        task.monitoring.replace(sink.monitor());

        let cluster_id = task.worker.cluster_id().await?.unwrap_or_default();
        let group = sink_group(&task.id.connector, config);
        let client = task
            .worker
            .client_of(Role::Consumer, config, &settings.consumer_client)
            .await?;

        let consumer_config = ConsumerConfig {
            group: Some(group.clone()),
            ..settings.consumer
        };
        let consumer = Consumer::new(&client, consumer_config);

        let subscribed = match config.get("topics.regex") {
            Some(pattern) if !pattern.is_empty() => {
                let regex = whole_match("topics.regex", pattern)?;
                consumer.subscribe_matching(undecided.test(regex))
            }
            _ => consumer.subscribe(config.list("topics")),
        };
        subscribed.map_err(Failure::into_error)?;

        Ok(Running {
            task,
            sink,
            codec,
            consumer,
            cluster_id,
            group,
            dead_letters,
            uncommitted_since: None,
            first_uncommitted: BTreeMap::new(),
            stages: Stages::default(),
        })
    }

    /// Runs until the request to stop.
    async fn work(&mut self, undecided: &Undecided) -> Result<()> {
        let task = self.task;
        let runtime = self.task.runtime();

        loop {
            let has_uncommitted = self.uncommitted_since.is_some();
            let has_stages = !self.stages.is_empty();
            let idle = async {
                if has_uncommitted {
                    runtime.sleep(IDLE).await
                } else if has_stages {
                    runtime.sleep(STAGED_TICK).await
                } else {
                    pending().await
                }
            };

            // Without an event, the consumer has been idle.
            let event = select! {
                () = task.stop.requested() => return Ok(()),
                error = undecided.failure() => return Err(error),
                event = self.consumer.next_event() => Some(event),
                () = idle => None,
            };

            match event {
                Some(Ok(ConsumerEvent::Records(batch))) => {
                    let since = *self.uncommitted_since.get_or_insert(runtime.clock.now());
                    self.put(batch).await?;
                    self.write_due().await?;
                    if runtime.clock.now().since(since) >= task.worker.config.flush_interval {
                        self.commit().await?;
                    }
                    runtime.tasks.yield_now().await;
                }
                None => {
                    self.write_due().await?;
                    self.commit().await?;
                }
                Some(Ok(ConsumerEvent::Revoked(partitions))) => {
                    self.drain(&partitions).await?;
                    self.release(&partitions)?;
                }
                // A flush now could overwrite newer records of the next owner.
                Some(Ok(ConsumerEvent::Lost(_))) if has_uncommitted => {
                    reachable!("connect: a sink lost partitions with uncommitted records");
                    return Err(unavailable(
                        "the group has given the partitions to other tasks",
                    ));
                }
                Some(Ok(ConsumerEvent::Lost(partitions))) => self.release(&partitions)?,
                Some(Ok(_)) => {}
                Some(Err(error)) => return Err(error.into_error()),
            }
        }
    }

    /// Decodes and transforms `batch`, and passes it to the sink.
    async fn put(&mut self, batch: RecordBatch) -> Result<()> {
        let RecordBatch {
            partition,
            records: raws,
        } = batch;
        let (Some(first), Some(last)) = (raws.first(), raws.last()) else {
            return Ok(());
        };

        if let Some(sink) = self.sink.staged() {
            self.stages
                .begin(sink, &self.consumer, &partition, first.offset)
                .await?;
        } else {
            let task = self.task;
            task.worker
                .local
                .with(|local| local.reports.cancel_recovery(&task.id))
                .await;
        }

        let first_uncommitted = *self
            .first_uncommitted
            .entry(partition.clone())
            .or_insert(first.offset);
        let owned = OwnedPartition {
            committer: self.consumer.committer(),
            cluster_id: self.cluster_id.clone(),
            group: self.group.clone(),
            partition: partition.clone(),
            first_uncommitted,
        };

        self.task.uses(&partition.topic);
        self.task.counters.read.inc_by(raws.len() as u64);

        let topic: Arc<str> = partition.topic.as_str().into();
        let mut records = Vec::with_capacity(raws.len());
        let mut sources = Vec::with_capacity(raws.len());
        let mut bytes = 0;
        for raw in &raws {
            let origin = Origin {
                topic: topic.clone(),
                partition: partition.partition.get(),
                offset: raw.offset.get(),
            };

            let decoded = self.codec.decode(&origin, raw).await;
            match decoded.and_then(|record| self.codec.transform(record, Some(&origin))) {
                Ok(None) => {}
                Ok(Some(record)) => {
                    let headers = record.headers.iter().map(|header| &header.value);
                    let parts = headers.chain([&record.key, &record.value]);
                    bytes += parts.map(|data| value_weight(&data.value)).sum::<usize>();
                    records.push(SinkRecord { record, origin });
                    sources.push(raw);
                }
                Err(rejection) => {
                    if !self.codec.tolerates && matches!(rejection.error, Error::Data(_)) {
                        self.hand_over(take(&mut records), take(&mut sources), &owned)
                            .await?;
                    }
                    self.reject(&partition, &origin, raw, rejection).await?;
                }
            }

            if bytes > PUT_BYTES_MAX {
                self.hand_over(take(&mut records), take(&mut sources), &owned)
                    .await?;
                bytes = 0;
            }
        }
        self.hand_over(records, sources, &owned).await?;

        if let Some(sink) = self.sink.staged() {
            self.stages.advance(sink, &partition, last.offset);
        }
        Ok(())
    }

    /// Passes `records` to the sink. If it refuses one, that one is found and rejected, and the
    /// others are passed again. `sources` are the same records as they were read.
    async fn hand_over(
        &mut self,
        records: Vec<SinkRecord>,
        sources: Vec<&Record>,
        owned: &OwnedPartition,
    ) -> Result<()> {
        always!(records.len() == sources.len());
        if records.is_empty() || self.offer(&records, owned).await? {
            return Ok(());
        }

        // Each call may cost a transaction, so only the parts with a refused record are passed
        // singly.
        for (part, raws) in records
            .chunks(PART_RECORDS)
            .zip(sources.chunks(PART_RECORDS))
        {
            // A part that is the whole batch has just been refused.
            if part.len() < records.len() && self.offer(part, owned).await? {
                continue;
            }

            for (record, raw) in part.iter().zip(raws) {
                let single = std::slice::from_ref(record);
                if let Err(error) = self.put_counted(single, owned).await {
                    let config = &self.task.connector.config;
                    let class = config.get("connector.class").unwrap_or_default();
                    let rejection = Rejection::new("TASK_PUT", class, error);
                    self.reject(&owned.partition, &record.origin, raw, rejection)
                        .await?;
                }
            }
        }
        Ok(())
    }

    /// Passes `records` in one call. Returns false if the sink has refused one of them, and so
    /// taken none.
    async fn offer(&mut self, records: &[SinkRecord], owned: &OwnedPartition) -> Result<bool> {
        match self.put_counted(records, owned).await {
            Ok(()) => Ok(true),
            Err(Error::Data(_)) => Ok(false),
            Err(error) => Err(error),
        }
    }

    async fn put_counted(&mut self, records: &[SinkRecord], owned: &OwnedPartition) -> Result<()> {
        silence::watch(self.task, self.sink.put_owned(records, owned)).await?;
        self.task.counters.written.inc_by(records.len() as u64);
        Ok(())
    }

    /// If this ends the task at an unusable record, the sink must have taken all records before it.
    async fn reject(
        &mut self,
        partition: &TopicPartition,
        origin: &Origin,
        raw: &Record,
        rejection: Rejection,
    ) -> Result<()> {
        let is_unusable = matches!(rejection.error, Error::Data(_));
        if let Some(dead_letters) = &mut self.dead_letters
            && is_unusable
        {
            dead_letters
                .send(self.task, origin, raw, &rejection)
                .await?;
        }

        if is_unusable
            && !self.codec.tolerates
            && let Err(error) = self.commit_before(partition, raw.offset).await
        {
            self.task.warn(&format!(
                "the records before an unusable one are not committed: {error}"
            ));
        }

        let what = format!(
            "offset {} of {}-{}",
            origin.offset, origin.topic, origin.partition
        );
        self.codec.tolerate(rejection, &what)
    }

    /// Leaves the group exactly at `offset`. An operator who moves it past that record would
    /// otherwise also skip the good records since the last commit.
    async fn commit_before(&mut self, partition: &TopicPartition, offset: Offset) -> Result<()> {
        if let Some(sink) = self.sink.staged() {
            self.stages
                .advance(sink, partition, Offset(offset.get() - 1));
            return self.drain(std::slice::from_ref(partition)).await;
        }

        silence::watch(self.task, self.sink.flush()).await?;
        let offsets = [(partition.clone(), CommittedOffset::new(offset))];
        let committed = self.consumer.commit_offsets(offsets.into()).await;
        committed.map_err(Failure::into_error)
    }

    /// Lets a sink that decides itself when to write do so.
    async fn write_due(&mut self) -> Result<()> {
        let Some(sink) = self.sink.staged() else {
            return Ok(());
        };

        // A write commits past the rejected records before its end.
        if let Some(dead_letters) = &mut self.dead_letters {
            dead_letters.flush().await?;
        }
        if silence::watch(self.task, self.stages.write_due(sink, &self.consumer)).await? {
            self.task.progressed();
        }
        Ok(())
    }

    /// Writes and commits what the task has read, before it gives up `partitions`.
    async fn drain(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        if let Some(sink) = self.sink.staged() {
            self.stages.drain(sink, partitions);
        }
        self.write_due().await?;
        self.commit().await
    }

    fn release(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        match self.sink.staged() {
            Some(sink) => self.stages.release(sink, partitions),
            None => Ok(()),
        }
    }

    async fn commit(&mut self) -> Result<()> {
        let has_uncommitted = self.uncommitted_since.take().is_some();

        // Such a sink's records are committed by `write_due`, which has flushed the dead letters.
        if let Some(sink) = self.sink.staged() {
            return self.stages.commit_skipped(sink, &self.consumer).await;
        }
        if !has_uncommitted {
            return Ok(());
        }

        // The offsets come last, so a crash in between repeats records and loses none.
        silence::watch(self.task, self.sink.flush()).await?;
        if let Some(dead_letters) = &mut self.dead_letters {
            dead_letters.flush().await?;
        }

        self.consumer.commit().await.map_err(Failure::into_error)?;
        self.first_uncommitted.clear();
        self.task.progressed();
        Ok(())
    }
}
