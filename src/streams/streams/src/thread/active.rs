//! A task that processes records: its inputs, its operators, and what it contributes to a commit.

use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use milena_batch::Codecs;
use milena_client::{
    CommittedOffset, CommittedOffsets, Delivery, Offset, Payload, TaskId, Timestamp, TopicPartition,
};
use milena_probe::reachable;
use milena_runtime::sync::Notify;
use milena_streams_core::{
    Counters, ErrorKind, Origin, Output, Store, StoreSpec, Task, TaskError, TaskOptions,
};
use milena_types::{ErrorCode, Instant};

use super::choice::{Choice, choose, earliest};
use super::input::Reader;
use super::outbox::Outbox;
use super::upstream::Upstream;
use super::writer::CommitUnit;
use crate::error::AttemptError;
use crate::fetcher::Fetcher;
use crate::instance::{Instance, store_name};
use crate::restore::{InputStart, Prepared, reset_offset};
use crate::state::{Changes, Claim, View};
use crate::{Handler, Role, StreamsError};

/// A task gives way to the others after about this time, or this many records.
pub(super) const SLICE_TIME: Duration = Duration::from_millis(5);
pub(super) const SLICE_RECORDS_MAX: usize = 2048;
/// The default of `offset.metadata.max.bytes`.
const METADATA_MAX: usize = 4096;

/// What a thread lends its tasks.
pub(super) struct ThreadContext {
    pub(super) instance: Arc<Instance>,
    pub(super) fetcher: Fetcher,
    /// Wakes the thread.
    pub(super) wake: Arc<Notify>,
    pub(super) upstream: Upstream,
    pub(super) outbox: Outbox,
    pub(super) codecs: Codecs,
}

struct OwnStore {
    spec: StoreSpec,
    claim: Claim,
    view: View,
    /// During a commit: the changes that it covers.
    committing: Changes,
    /// During a commit: the result of the last changelog record.
    delivery: Option<Delivery>,
    /// During a commit: the offset after that record.
    end: Option<i64>,
}

pub(super) struct ActiveTask {
    id: TaskId,
    pub(super) subtopology: usize,
    task: Task,
    pub(super) readers: Vec<Reader>,
    stores: Vec<OwnStore>,
    /// Whether there is something to commit.
    pub(super) is_dirty: bool,
    /// Until its first commit: the committed offsets from which it has started.
    started_from: Option<CommittedOffsets>,
    /// Output that no broker would accept.
    refused: Counters,
}

impl ActiveTask {
    pub(super) fn start(
        context: &ThreadContext,
        id: TaskId,
        prepared: Prepared,
    ) -> Result<ActiveTask, StreamsError> {
        let instance = &context.instance;
        let (subtopology, part) = instance.subtopology(&id)?;

        let mut stores = Vec::new();
        for (spec, claim) in part.stores.iter().zip(prepared.claims) {
            claim.set_role(Role::Active);
            stores.push(OwnStore {
                spec: spec.clone(),
                view: claim.working_view(),
                claim,
                committing: Changes::default(),
                delivery: None,
                end: None,
            });
        }

        let mut open = |spec: &StoreSpec| -> Box<dyn Store> {
            let view = match stores.iter().find(|store| store.spec.name == spec.name) {
                Some(store) => store.view.clone(),
                // Any other store is global.
                None => View::committed(instance.state.store(&store_name(None, spec))),
            };
            Box::new(view)
        };

        let options = TaskOptions {
            on_error: instance.config.error_policy(),
            hash_seed: instance.runtime.entropy.next_u64(),
            progress: prepared.progress,
            wall_clock: instance.runtime.clock.wall().get(),
            output_bytes: context.outbox.limit(),
            ..TaskOptions::default()
        };

        let task = Task::new(
            &instance.topology,
            subtopology,
            id.partition.get(),
            &mut open,
            options,
        );

        // An input without a committed offset may start at the end of its log. Commit that position
        // soon: after a crash the task would start at a later end, and skip the records in between.
        let has_uncommitted_start = prepared.committed.len() < prepared.inputs.len();

        let mut readers = Vec::new();
        for InputStart {
            source,
            partition,
            offset,
        } in prepared.inputs
        {
            let feed = context
                .fetcher
                .open(partition.clone(), offset, &context.wake);
            readers.push(Reader::new(source, partition, feed, offset));
        }

        Ok(ActiveTask {
            id,
            subtopology,
            task,
            readers,
            stores,
            is_dirty: has_uncommitted_start,
            started_from: Some(prepared.committed),
            refused: Counters::default(),
        })
    }

    pub(super) fn store_count(&self) -> usize {
        self.stores.len()
    }

    pub(super) fn set_cache_limit(&mut self, bytes: usize) {
        self.task.set_cache_limit(bytes);
    }

    pub(super) fn uncommitted_bytes(&self) -> usize {
        self.stores
            .iter()
            .map(|store| store.view.uncommitted_bytes())
            .sum()
    }

    pub(super) fn counters(&self) -> Counters {
        let mut counters = *self.task.counters();
        counters += self.refused;
        counters
    }

    pub(super) fn lag(&self) -> Option<u64> {
        self.readers.iter().map(Reader::lag).sum()
    }

    /// Works for a short time, or until its changes have grown by `room` bytes. Returns when there
    /// is more to do without new records, if ever.
    pub(super) async fn work(
        &mut self,
        context: &mut ThreadContext,
        unit: &mut CommitUnit<'_>,
        room: usize,
    ) -> Result<Option<Instant>, AttemptError> {
        let start = context.instance.runtime.now();
        let now = start.monotonic;
        let wall = start.wall.get();
        self.begin_turn(context, unit, wall).await?;

        let bytes_max = self.uncommitted_bytes() + room;
        let slice_end = now.after(SLICE_TIME);
        for _ in 0..SLICE_RECORDS_MAX {
            self.fill(context).await?;
            let heads = self.readers.iter_mut().map(|reader| reader.head(now));
            match choose(heads, context.instance.config.max_task_idle, now) {
                Choice::Input(index) => self.process_next(index, context, unit, wall).await?,
                Choice::Wait(until) => {
                    return Ok(earliest(until, self.next_punctuation(now, wall)));
                }
            }

            if self.uncommitted_bytes() >= bytes_max
                || context.instance.runtime.clock.now() >= slice_end
            {
                break;
            }
        }

        Ok(Some(now))
    }

    /// Takes over new limits, and runs the wall-clock punctuations that are due.
    pub(super) async fn begin_turn(
        &mut self,
        context: &mut ThreadContext,
        unit: &mut CommitUnit<'_>,
        wall: i64,
    ) -> Result<(), AttemptError> {
        self.task.set_limits(&context.instance.limits());
        if self.task.next_punctuation().is_some_and(|due| due <= wall) {
            self.is_dirty = true;
            self.task.punctuate(wall).await.map_err(fatal)?;
            self.drain_output(context, unit, None).await?;
        }
        Ok(())
    }

    /// `wall` is the wall clock at the time `now`.
    pub(super) fn next_punctuation(&self, now: Instant, wall: i64) -> Option<Instant> {
        let due = self.task.next_punctuation()?;
        let delay_ms = due.saturating_sub(wall).max(0).cast_unsigned();
        Some(now.after(Duration::from_millis(delay_ms)))
    }

    /// Processes the next record of the reader at `index`.
    pub(super) async fn process_next(
        &mut self,
        index: usize,
        context: &mut ThreadContext,
        unit: &mut CommitUnit<'_>,
        wall: i64,
    ) -> Result<(), AttemptError> {
        let Some(input) = self.readers[index].take() else {
            return Ok(());
        };
        self.is_dirty = true;
        self.task.process(input, wall).await.map_err(fatal)?;
        self.drain_output(context, unit, Some(index)).await
    }

    /// Lets each reader parse its next record.
    pub(super) async fn fill(&mut self, context: &mut ThreadContext) -> Result<(), AttemptError> {
        for index in 0..self.readers.len() {
            self.fill_reader(index, context).await?;
        }
        Ok(())
    }

    pub(super) async fn fill_reader(
        &mut self,
        index: usize,
        context: &mut ThreadContext,
    ) -> Result<(), AttemptError> {
        let reader = &mut self.readers[index];
        let before = reader.position();

        if let Err(error) = reader.fill(&self.task, &mut context.codecs) {
            if error.code() != Some(ErrorCode::OffsetOutOfRange) {
                let error = StreamsError::unreadable(&reader.partition, reader.position(), error);
                return Err(error.into());
            }

            reachable!("streams: the position of a running task is out of range");
            let instance = &context.instance;
            let sources = &instance.topology.subtopologies()[self.subtopology].sources;
            let source = &sources[reader.source];
            let partition = reader.partition.clone();
            let why = format!("no longer has offset {}", reader.position());
            let offset = Box::pin(reset_offset(instance, source, &partition, &why)).await?;
            tracing::warn!(
                "{partition} {why}, so task {} continues at offset {offset}",
                self.id
            );

            let feed = context
                .fetcher
                .open(partition.clone(), offset, &context.wake);
            *reader = Reader::new(reader.source, partition, feed, offset);
        }

        self.is_dirty |= reader.position() != before;
        Ok(())
    }

    /// Moves the output to the outbox, until the task has finished its step. `reader` is the index
    /// of the reader whose record caused the output, if a record did.
    async fn drain_output(
        &mut self,
        context: &mut ThreadContext,
        unit: &mut CommitUnit<'_>,
        reader: Option<usize>,
    ) -> Result<(), AttemptError> {
        loop {
            let mut refused = Vec::new();
            for output in self.task.drain() {
                if let Err(message) = context.outbox.push(&context.instance, output) {
                    refused.push(message);
                }
            }
            for message in refused {
                self.handle_refused_output(context, message, reader)?;
            }

            if context.outbox.is_full() {
                Box::pin(context.outbox.send(unit)).await?;
            }

            if !self.task.is_busy() {
                return Ok(());
            }

            self.task.resume().await.map_err(fatal)?;
        }
    }

    /// Applies `production.exception.handler`. The dead letter has only headers, since the record
    /// may be too large.
    fn handle_refused_output(
        &mut self,
        context: &mut ThreadContext,
        message: String,
        reader: Option<usize>,
    ) -> Result<(), AttemptError> {
        let origin = reader.map(|index| {
            let reader = &self.readers[index];
            Origin {
                topic: reader.partition.topic.clone(),
                partition: reader.partition.partition.get(),
                offset: reader.position().get() - 1,
            }
        });

        let error = TaskError {
            kind: ErrorKind::Serialization,
            message,
            operator: format!("task {}", self.id),
            origin,
        };

        let instance = &context.instance;
        if instance.config.on_production_error == Handler::Fail {
            return Err(fatal(error));
        }

        instance
            .topology
            .report_skip(&format!("{error}; the record is skipped"));
        self.refused.serialization_errors += 1;

        if let Some(topic) = instance.config.dead_letter_topic.clone() {
            let letter = Output {
                topic,
                key: None,
                value: None,
                timestamp: instance.runtime.clock.wall().get(),
                headers: error.headers(),
                partition: None,
                partition_key: None,
            };
            context
                .outbox
                .push(instance, letter)
                .map_err(StreamsError::Record)?;
            self.refused.dead_letters += 1;
        }

        Ok(())
    }

    /// The first step of a commit: empties the cache.
    pub(super) async fn flush(
        &mut self,
        context: &mut ThreadContext,
        unit: &mut CommitUnit<'_>,
    ) -> Result<(), AttemptError> {
        self.task.flush().await.map_err(fatal)?;
        self.drain_output(context, unit, None).await
    }

    /// The second step, for the store at `index` if there is one: sends a changelog record for each
    /// changed key.
    pub(super) async fn send_changes(
        &mut self,
        index: usize,
        context: &mut ThreadContext,
        unit: &mut CommitUnit<'_>,
    ) -> Result<(), AttemptError> {
        let stream_time = self.task.stream_time();
        let size_max = context.instance.config.max_request_bytes;
        let wall = context.instance.runtime.clock.wall().get();

        let Some(store) = self.stores.get_mut(index) else {
            return Ok(());
        };
        store.committing = store.view.take_changes();
        let Some(changelog) = &store.spec.changelog else {
            return Ok(());
        };
        let partition = TopicPartition {
            topic: changelog.topic.clone(),
            partition: self.id.partition,
        };

        // Entries without a time of their own get the stream time if the changelog accepts it. It
        // may not, since the stream time also follows records that were skipped for their
        // timestamps.
        let limits = context.instance.limits().get(&changelog.topic).copied();
        let nearest = limits
            .unwrap_or_default()
            .nearest_timestamp(stream_time, wall);
        let default_time = if nearest == stream_time && stream_time >= 0 {
            stream_time
        } else {
            wall
        };

        let mut records = Vec::new();
        let mut bytes = 0;
        for (key, value) in store.committing.table.shared_entries() {
            let Some(record) = store.spec.to_changelog(&key, value.as_ref()) else {
                continue;
            };

            let own_time = record.timestamp.filter(|time| *time >= 0);
            let payload = Payload {
                timestamp: Timestamp(own_time.unwrap_or(default_time)),
                key: Some(record.key),
                value: record.value,
                headers: record.headers,
            };

            let size = payload.size_max();
            if size > size_max {
                let message = format!(
                    "an entry of store {} in task {} has {size} bytes, \
                     but max.request.size is {size_max}",
                    store.spec.name, self.id
                );
                return Err(StreamsError::Record(message).into());
            }

            records.push(payload);
            bytes += size + size_of::<Payload>();

            if bytes >= context.outbox.limit() {
                store.delivery = unit.send(&partition, take(&mut records)).await?;
                bytes = 0;
            }
        }

        if let Some(delivery) = unit.send(&partition, records).await? {
            store.delivery = Some(delivery);
        }
        Ok(())
    }

    /// The third step, when all records are acknowledged: adds the offsets to commit.
    pub(super) async fn add_offsets(
        &mut self,
        offsets: &mut CommittedOffsets,
    ) -> Result<(), AttemptError> {
        let mut progress = self.task.progress();
        let without_stores = progress.encode();

        // The commit notes the end of each changelog, so that a restore can tell if it is too
        // short.
        for store in &mut self.stores {
            if let Some(delivery) = store.delivery.take() {
                store.end = delivery.await?.offset.map(|last| last.next().get());
            }

            let position = store.claim.position();
            let known_end = position.offsets.get(&self.id.partition.get()).copied();
            if let Some(end) = store.end.or(known_end) {
                progress.set(&position.topic_id, end);
            }
        }

        // A broker refuses a commit whose metadata is too long.
        let mut metadata = progress.encode();
        if metadata.len() > METADATA_MAX {
            metadata = without_stores;
        }

        for reader in &self.readers {
            let offset = CommittedOffset {
                metadata: metadata.clone(),
                ..CommittedOffset::new(reader.position())
            };
            offsets.insert(reader.partition.clone(), offset);
        }

        Ok(())
    }

    /// Before its first commit: each input, with the committed offset that the group must still
    /// have.
    pub(super) fn assumed_offsets(&self) -> impl Iterator<Item = (TopicPartition, Option<Offset>)> {
        self.readers.iter().filter_map(|reader| {
            let committed = self.started_from.as_ref()?.get(&reader.partition);
            let offset = committed.map(|committed| committed.offset);
            Some((reader.partition.clone(), offset))
        })
    }

    /// The last step, after the commit has succeeded.
    pub(super) fn committed(&mut self, instance: &Instance) {
        for store in &mut self.stores {
            let changes = take(&mut store.committing);
            let end = store.end.take().map(|end| (self.id.partition.get(), end));
            if changes.table.len() > 0 || changes.expired > 0 {
                store
                    .claim
                    .apply(changes.table.into_entries(), changes.expired, end);
            }
        }

        // What is committed of a repartition topic is never read again.
        let sources = &instance.topology.subtopologies()[self.subtopology].sources;
        instance.purgeable.with_now(|purgeable| {
            for reader in &self.readers {
                if sources[reader.source].repartition.is_some() {
                    purgeable.insert(reader.partition.clone(), reader.position());
                }
            }
        });

        self.is_dirty = false;
        self.started_from = None;
    }
}

/// The handlers have had their turn, so the error of a task stops the instance.
fn fatal(error: TaskError) -> AttemptError {
    StreamsError::Record(error.to_string()).into()
}
