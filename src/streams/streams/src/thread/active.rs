//! A task that processes records: its inputs, its operators, and what it contributes to a commit.

use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use milena_batch::Codecs;
use milena_client::{
    CommittedOffset, CommittedOffsets, Delivery, Offset, Payload, TaskId, Timestamp, TopicPartition,
};
use milena_runtime::sync::Notify;
use milena_streams_core::{
    Counters, ErrorKind, Origin, Output, Store, StoreSpec, Task, TaskError, TaskOptions,
};
use milena_types::{ErrorCode, Instant};

use super::choice::{Choice, choose};
use super::input::Reader;
use super::outbox::Outbox;
use super::upstream::Upstream;
use super::writer::Unit;
use crate::error::Setback;
use crate::fetcher::Fetcher;
use crate::instance::{Instance, store_name};
use crate::restore::{Prepared, reset_offset};
use crate::state::{Changes, Claim, View};
use crate::{Handler, Role, StreamsError};

/// A task gives way to the others after about this time, or this many records.
pub(super) const SLICE_TIME: Duration = Duration::from_millis(5);
pub(super) const SLICE_RECORDS_MAX: usize = 2048;
/// The default of `offset.metadata.max.bytes`.
const METADATA_MAX: usize = 4096;

/// What a thread lends its tasks.
pub(super) struct Tools {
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
    /// During a commit: the changes, the result of their last changelog record, and the offset
    /// after it.
    committing: Changes,
    delivery: Option<Delivery>,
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
        tools: &Tools,
        id: TaskId,
        prepared: Prepared,
    ) -> Result<ActiveTask, StreamsError> {
        let instance = &tools.instance;
        let (subtopology, part) = instance.subtopology(&id)?;

        let own = |(spec, claim): (&StoreSpec, Claim)| {
            claim.set_role(Role::Active);
            let view = claim.working_view();
            let committing = Changes::default();
            OwnStore {
                spec: spec.clone(),
                claim,
                view,
                committing,
                delivery: None,
                end: None,
            }
        };

        let stores: Vec<OwnStore> = part.stores.iter().zip(prepared.claims).map(own).collect();
        let mut open = |spec: &StoreSpec| -> Box<dyn Store> {
            Box::new(
                match stores.iter().find(|store| store.spec.name == spec.name) {
                    Some(store) => store.view.clone(),
                    None => View::committed(instance.state.store(&store_name(None, spec))),
                },
            )
        };

        let options = TaskOptions {
            on_error: instance.config.error_policy(),
            hash_seed: instance.runtime.entropy.next_u64(),
            progress: prepared.progress,
            wall_clock: instance.runtime.clock.wall().get(),
            output_bytes: tools.outbox.limit(),
            ..TaskOptions::default()
        };

        let task = Task::new(
            &instance.topology,
            subtopology,
            id.partition.get(),
            &mut open,
            options,
        );

        let reader = |(source, at, offset): (usize, TopicPartition, Offset)| {
            Reader::new(
                source,
                at.clone(),
                tools.fetcher.open(at, offset, &tools.wake),
                offset,
            )
        };

        // a start at the latest offset must not be repeated later
        let is_dirty = prepared.committed.len() < prepared.inputs.len();
        let started_from = Some(prepared.committed);
        let readers = prepared.inputs.into_iter().map(reader).collect();
        let refused = Counters::default();
        Ok(ActiveTask {
            id,
            subtopology,
            task,
            readers,
            stores,
            is_dirty,
            started_from,
            refused,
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
        tools: &mut Tools,
        unit: &mut Unit<'_>,
        room: usize,
    ) -> Result<Option<Instant>, Setback> {
        let start = tools.instance.runtime.now();
        let now = start.monotonic;
        let wall = start.wall.get();
        self.begin_turn(tools, unit, wall).await?;
        let full = self.uncommitted_bytes() + room;
        let until = now.after(SLICE_TIME);

        for _ in 0..SLICE_RECORDS_MAX {
            self.fill(tools).await?;
            let heads = self.readers.iter_mut().map(|reader| reader.head(now));
            match choose(heads, tools.instance.config.max_task_idle, now) {
                Choice::Input(index) => self.process_next(index, tools, unit, wall).await?,
                Choice::Wait(until) => {
                    return Ok(until
                        .into_iter()
                        .chain(self.next_punctuation(now, wall))
                        .min());
                }
            }

            if self.uncommitted_bytes() >= full || tools.instance.runtime.clock.now() >= until {
                break;
            }
        }

        Ok(Some(now))
    }

    /// Takes over new limits, and runs the wall-clock punctuations that are due.
    pub(super) async fn begin_turn(
        &mut self,
        tools: &mut Tools,
        unit: &mut Unit<'_>,
        wall: i64,
    ) -> Result<(), Setback> {
        self.task.set_limits(&tools.instance.limits());
        if self.task.next_punctuation().is_some_and(|due| due <= wall) {
            self.is_dirty = true;
            self.task.punctuate(wall).await.map_err(failed)?;
            self.pass_on(tools, unit, None).await?;
        }
        Ok(())
    }

    /// `wall` is the wall clock at the time `now`.
    pub(super) fn next_punctuation(&self, now: Instant, wall: i64) -> Option<Instant> {
        let due = self.task.next_punctuation()?;
        Some(now.after(Duration::from_millis(
            due.saturating_sub(wall).max(0).cast_unsigned(),
        )))
    }

    /// Processes the next record of the reader at `index`.
    pub(super) async fn process_next(
        &mut self,
        index: usize,
        tools: &mut Tools,
        unit: &mut Unit<'_>,
        wall: i64,
    ) -> Result<(), Setback> {
        let Some(input) = self.readers[index].take() else {
            return Ok(());
        };
        self.is_dirty = true;
        self.task.process(input, wall).await.map_err(failed)?;
        self.pass_on(tools, unit, Some(index)).await
    }

    pub(super) async fn fill(&mut self, tools: &mut Tools) -> Result<(), Setback> {
        for index in 0..self.readers.len() {
            self.fill_reader(index, tools).await?;
        }
        Ok(())
    }

    pub(super) async fn fill_reader(
        &mut self,
        index: usize,
        tools: &mut Tools,
    ) -> Result<(), Setback> {
        let reader = &mut self.readers[index];
        let before = reader.position();

        match reader.fill(&self.task, &mut tools.codecs) {
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                let source = &tools.instance.topology.subtopologies()[self.subtopology].sources
                    [reader.source];
                let at = reader.at.clone();
                let why = format!("no longer has offset {}", reader.position());
                let offset = Box::pin(reset_offset(&tools.instance, source, &at, &why)).await?;
                tracing::warn!(
                    "{at} {why}, so task {} continues at offset {offset}",
                    self.id
                );
                *reader = Reader::new(
                    reader.source,
                    at.clone(),
                    tools.fetcher.open(at, offset, &tools.wake),
                    offset,
                );
            }
            result => result
                .map_err(|error| StreamsError::unreadable(&reader.at, reader.position(), error))?,
        }

        self.is_dirty |= reader.position() != before;
        Ok(())
    }

    /// Moves the output to the outbox, until the task has finished its step. `reader` had the last
    /// record.
    async fn pass_on(
        &mut self,
        tools: &mut Tools,
        unit: &mut Unit<'_>,
        reader: Option<usize>,
    ) -> Result<(), Setback> {
        loop {
            let refused: Vec<String> = self
                .task
                .drain()
                .filter_map(|output| tools.outbox.push(&tools.instance, output).err())
                .collect();
            for message in refused {
                self.refuse(tools, message, reader)?;
            }

            if tools.outbox.is_full() {
                Box::pin(tools.outbox.send(unit)).await?;
            }

            if !self.task.is_busy() {
                return Ok(());
            }

            self.task.resume().await.map_err(failed)?;
        }
    }

    /// Applies `production.exception.handler`. The dead letter has only headers, since the record
    /// may be too large.
    fn refuse(
        &mut self,
        tools: &mut Tools,
        message: String,
        reader: Option<usize>,
    ) -> Result<(), Setback> {
        let origin = reader
            .map(|index| &self.readers[index])
            .map(|reader| Origin {
                topic: reader.at.topic.clone(),
                partition: reader.at.partition.get(),
                offset: reader.position().get() - 1,
            });

        let error = TaskError {
            kind: ErrorKind::Serialization,
            message,
            operator: format!("task {}", self.id),
            origin,
        };
        let Tools {
            instance, outbox, ..
        } = tools;
        if instance.config.on_production_error == Handler::Fail {
            return Err(failed(error));
        }

        instance
            .topology
            .report_skip(&format!("{error}; the record is skipped"));
        self.refused.serialization_errors += 1;

        if let Some(topic) = instance.config.dead_letter_topic.clone() {
            let timestamp = instance.runtime.clock.wall().get();
            let headers = error.headers();
            let letter = Output {
                topic,
                key: None,
                value: None,
                timestamp,
                headers,
                partition: None,
                partition_key: None,
            };
            outbox
                .push(instance, letter)
                .map_err(StreamsError::Record)?;
            self.refused.dead_letters += 1;
        }

        Ok(())
    }

    /// The first step of a commit: empties the cache.
    pub(super) async fn flush(
        &mut self,
        tools: &mut Tools,
        unit: &mut Unit<'_>,
    ) -> Result<(), Setback> {
        self.task.flush().await.map_err(failed)?;
        self.pass_on(tools, unit, None).await
    }

    /// The second step, for the store at `index` if there is one: sends a changelog record for each
    /// changed key.
    pub(super) async fn send_changes(
        &mut self,
        index: usize,
        tools: &mut Tools,
        unit: &mut Unit<'_>,
    ) -> Result<(), Setback> {
        let stream_time = self.task.stream_time();
        let max = tools.instance.config.max_request_bytes;
        let wall = tools.instance.runtime.clock.wall().get();
        let Some(OwnStore {
            spec,
            view,
            committing,
            delivery,
            ..
        }) = self.stores.get_mut(index)
        else {
            return Ok(());
        };
        *committing = view.take_changes();
        let Some(changelog) = &spec.changelog else {
            return Ok(());
        };
        let at = TopicPartition {
            topic: changelog.topic.clone(),
            partition: self.id.partition,
        };

        // for entries without a time of their own; the stream time also follows records that were
        // skipped for theirs
        let limits = tools
            .instance
            .limits()
            .get(&changelog.topic)
            .copied()
            .unwrap_or_default();
        let time = match limits.nearest_timestamp(stream_time, wall) {
            accepted if accepted == stream_time && stream_time >= 0 => stream_time,
            _ => wall,
        };

        let mut records = Vec::new();
        let mut bytes = 0;
        for (key, value) in committing.table.shared_entries() {
            let Some(record) = spec.to_changelog(&key, value.as_ref()) else {
                continue;
            };

            let timestamp = Timestamp(record.timestamp.filter(|time| *time >= 0).unwrap_or(time));
            let payload = Payload {
                timestamp,
                key: Some(record.key),
                value: record.value,
                headers: record.headers,
            };

            let size = payload.size_max();
            if size > max {
                let message = format!(
                    "an entry of store {} in task {} has {size} bytes, but max.request.size is {max}",
                    spec.name, self.id
                );
                return Err(StreamsError::Record(message).into());
            }

            records.push(payload);
            bytes += size + size_of::<Payload>();

            if bytes >= tools.outbox.limit() {
                *delivery = unit.send(&at, take(&mut records)).await?;
                bytes = 0;
            }
        }
        *delivery = unit.send(&at, records).await?.or(delivery.take());
        Ok(())
    }

    /// The third step, when all records are acknowledged: adds the offsets to commit.
    pub(super) async fn add_offsets(
        &mut self,
        offsets: &mut CommittedOffsets,
    ) -> Result<(), Setback> {
        let mut progress = self.task.progress();
        let plain = progress.encode();

        for store in &mut self.stores {
            if let Some(delivery) = store.delivery.take() {
                store.end = delivery.await?.offset.map(|last| last.next().get());
            }

            let position = store.claim.position();
            if let Some(end) = store
                .end
                .or(position.offsets.get(&self.id.partition.get()).copied())
            {
                progress.set(&position.topic_id, end);
            }
        }

        let metadata = Some(progress.encode())
            .filter(|text| text.len() <= METADATA_MAX)
            .unwrap_or(plain);

        for reader in &self.readers {
            let offset = CommittedOffset {
                metadata: metadata.clone(),
                ..CommittedOffset::new(reader.position())
            };
            offsets.insert(reader.at.clone(), offset);
        }

        Ok(())
    }

    /// Before its first commit: each input, with the committed offset that the group must still
    /// have.
    pub(super) fn assumed_offsets(&self) -> impl Iterator<Item = (TopicPartition, Option<Offset>)> {
        self.readers.iter().filter_map(|reader| {
            let committed = self.started_from.as_ref()?.get(&reader.at);
            Some((
                reader.at.clone(),
                committed.map(|committed| committed.offset),
            ))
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

        let sources = &instance.topology.subtopologies()[self.subtopology].sources;
        let repartitioned = self
            .readers
            .iter()
            .filter(|reader| sources[reader.source].repartition.is_some());
        instance.purgeable.with_now(|all| {
            all.extend(repartitioned.map(|reader| (reader.at.clone(), reader.position())))
        });
        self.is_dirty = false;
        self.started_from = None;
    }
}

fn failed(error: TaskError) -> Setback {
    StreamsError::Record(error.to_string()).into()
}
