//! A consumer of the plan: follows the ends of a topic's partitions, starts again at random
//! offsets, or asks for offsets. It ends with the run and, if it follows, once it has reached the
//! ends.

use std::time::Duration;

use milena_client::{Client, ClientError, FetchOptions, Fetched, Isolation, OffsetSpec, Record};
use milena_runtime::Runtime;
use milena_types::{ErrorCode, Offset, Timestamp};
use milena_world::{Node, Salt, Stream, digest, mix};

use super::transaction::named;
use super::{RunContext, client, show_topics};
use crate::observation::{Observation, Payload, ReadRecord};
use crate::plan::{PlanPartition, Reader, ReaderKind};

/// The time limit of a request.
pub(crate) const READER_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a consumer waits after an error.
const AFTER_ERROR: Duration = Duration::from_millis(50);
/// The longest pause after the repair, so that consumers reach the ends soon.
pub(crate) const PAUSE_AFTER_REPAIR: Duration = Duration::from_millis(5);
/// The pause after the repair of a consumer that has nothing new to read. The last checks can take
/// many seconds, which it would fill with empty fetches.
const IDLE_AFTER_REPAIR: Duration = Duration::from_millis(250);

/// Runs consumer `index` of the plan on the machine of `runtime`.
pub(crate) async fn read(context: RunContext, runtime: Runtime, index: u16) {
    let plan = context.cluster.plan();
    let own = &plan.readers[usize::from(index)];
    let name = format!("r{index}");
    let mut task = Reading {
        node: context.client_of(&runtime),
        client: client(&context, &runtime, &name, READER_TIMEOUT),
        options: options(own),
        random: Stream::new(plan.seed, Salt::Workload, &name),
        context: context.clone(),
        runtime,
    };

    let partitions = plan.topics[usize::from(own.topic)].partitions;
    if own.kind == ReaderKind::Session {
        return task.follow_all(own, partitions, index).await;
    }

    let mut positions = vec![Offset::ZERO; usize::from(partitions)];
    while !context.progress.readers_end() {
        let before = positions.clone();
        for partition in 0..partitions {
            let tp = PlanPartition {
                topic: own.topic,
                partition,
            };
            let position = &mut positions[usize::from(partition)];
            let worked = match own.kind {
                ReaderKind::Tail => task.follow(tp, position, index).await,
                ReaderKind::Reread => task.reread(tp, position).await,
                ReaderKind::Offsets => task.ask_offsets(tp).await,
                ReaderKind::Session => unreachable!("it reads all partitions at once"),
            };
            task.pause(own, worked).await;
        }

        if own.kind != ReaderKind::Tail || positions == before {
            task.idle().await;
        }
    }
}

fn options(own: &Reader) -> FetchOptions {
    FetchOptions {
        max_wait: Duration::from_millis(own.wait_ms),
        min_bytes: own.min_bytes,
        max_bytes: own.max_bytes,
        isolation: Isolation::ReadUncommitted,
    }
}

struct Reading {
    runtime: Runtime,
    node: Node,
    client: Client,
    options: FetchOptions,
    random: Stream,
    context: RunContext,
}

impl Reading {
    /// Waits before the next request, longer after an error.
    async fn pause(&mut self, own: &Reader, worked: bool) {
        let mut pause = Duration::from_micros(self.random.between(0, own.pause_us));
        if self.context.progress.is_over() {
            pause = pause.min(PAUSE_AFTER_REPAIR);
        }
        if !worked {
            pause = pause.max(AFTER_ERROR);
        }

        self.runtime.sleep(pause).await;
    }

    async fn idle(&self) {
        if self.context.progress.is_over() {
            self.runtime.sleep(IDLE_AFTER_REPAIR).await;
        }
    }

    /// Follows all partitions, with one request for each broker.
    async fn follow_all(&mut self, own: &Reader, partitions: u16, index: u16) {
        let starts = (0..partitions).map(|partition| {
            let tp = PlanPartition {
                topic: own.topic,
                partition,
            };
            (named(tp), Offset::ZERO)
        });

        let brokers = self.context.cluster.plan().nodes;
        let mut fruitless_polls: u16 = 0;
        let mut reader = self.client.session_reader(starts.collect());
        while !self.context.progress.readers_end() {
            let asked = self.context.judge.tick();
            let parts = reader.next(&self.options).await;
            let mut worked = parts.is_ok();
            let mut has_advanced = false;
            for part in parts.unwrap_or_default() {
                let tp = PlanPartition {
                    topic: own.topic,
                    partition: part.partition.partition.get() as u16,
                };
                let request = SentFetch {
                    tp,
                    from: part.from,
                    reader: Some(index),
                    asked,
                };

                match report(&self.context, &self.node, request, part.fetched).await {
                    Ok(fetched) => {
                        has_advanced |= fetched.next_offset > part.from;
                        self.context
                            .progress
                            .reached(index, tp, fetched.next_offset);
                    }
                    Err(error) => {
                        let mut position = part.from;
                        worked = self.reset_offset(tp, &mut position, &error).await;
                        self.note_skipped(index, tp, part.from, position);
                        reader.seek(&part.partition, position);
                    }
                }
            }

            self.pause(own, worked).await;

            // Each poll asks one broker, and the next one may have much more to read.
            fruitless_polls = match has_advanced {
                true => 0,
                false => fruitless_polls.saturating_add(1),
            };
            if fruitless_polls >= brokers {
                self.idle().await;
            }
        }
    }

    /// Fetches once at the position; false after an error.
    async fn follow(&mut self, tp: PlanPartition, position: &mut Offset, reader: u16) -> bool {
        match self.fetch(tp, *position, Some(reader)).await {
            Ok(fetched) => {
                *position = fetched.next_offset;
                self.context.progress.reached(reader, tp, *position);
                true
            }
            Err(error) => {
                let from = *position;
                let worked = self.reset_offset(tp, position, &error).await;
                self.note_skipped(reader, tp, from, *position);
                worked
            }
        }
    }

    /// Counts a reset to `position` as progress, if the log may lose records. After an unclean
    /// election it can end below its earlier start, and no fetch from there succeeds.
    fn note_skipped(&self, reader: u16, tp: PlanPartition, from: Offset, position: Offset) {
        if position > from {
            self.context.progress.was_reset(reader, tp);
        }
        if self.context.cluster.excuses.now().may_have_lost(tp) {
            self.context.progress.reached(reader, tp, position);
        }
    }

    async fn fetch(
        &self,
        tp: PlanPartition,
        from: Offset,
        reader: Option<u16>,
    ) -> Result<Fetched, ClientError> {
        let Reading {
            context,
            node,
            client,
            options,
            ..
        } = self;
        fetch(context, node, client, tp, from, reader, options).await
    }

    /// If the next records were deleted, continues at the first remaining one
    /// (`auto.offset.reset`). Always returns false, since the fetch has failed.
    async fn reset_offset(
        &self,
        tp: PlanPartition,
        position: &mut Offset,
        error: &ClientError,
    ) -> bool {
        if error.code() == Some(ErrorCode::OffsetOutOfRange) {
            let spec = OffsetSpec::Earliest;
            if let Ok(start) = latest(&self.context, &self.node, &self.client, tp, spec).await {
                *position = start.max(*position);
            }
        }
        false
    }

    /// As `follow`, but one time in eight starts again at the beginning or a random offset.
    async fn reread(&mut self, tp: PlanPartition, position: &mut Offset) -> bool {
        if self.random.below(8) == 0 {
            let end = u64::try_from(position.get()).unwrap_or(0);
            let is_random = self.random.below(2) == 1;
            let first = self.context.cluster.plan().first_offset().get() as u64;
            let random = Offset(self.random.between(first.min(end), end) as i64);
            *position = if is_random { random } else { Offset::ZERO };
        }

        match self.fetch(tp, *position, None).await {
            Ok(fetched) => *position = fetched.next_offset,
            Err(error) => return self.reset_offset(tp, position, &error).await,
        }

        true
    }

    async fn ask_offsets(&mut self, tp: PlanPartition) -> bool {
        let now = self.context.cluster.world.now().as_millis() as u64;

        // with several nodes another one may not know the last offset yet
        if self.random.below(12) == 0 && self.context.cluster.plan().nodes == 1 {
            return show_topics(&self.context, &self.node, &self.client)
                .await
                .is_ok();
        }

        let spec = match self.random.below(6) {
            0 => OffsetSpec::Earliest,
            1 => OffsetSpec::MaxTimestamp,
            2 => OffsetSpec::At(Timestamp(
                milena_world::EPOCH_MS + self.random.between(0, now) as i64,
            )),
            _ => OffsetSpec::Latest,
        };
        latest(&self.context, &self.node, &self.client, tp, spec)
            .await
            .is_ok()
    }
}

/// Asks for an offset and reports the result to the judge.
pub(super) async fn latest(
    context: &RunContext,
    node: &Node,
    client: &Client,
    tp: PlanPartition,
    spec: OffsetSpec,
) -> Result<Offset, ClientError> {
    let asked = context.judge.tick();
    let topic = tp.topic();
    let partition = tp.index();
    let found = client
        .list_offsets(&topic, partition, spec, Isolation::ReadUncommitted)
        .await?;

    let offset = found.offset;
    let epoch = found.leader_epoch;
    let observe = |seen| context.judge.observe(node, &seen);
    match spec {
        OffsetSpec::Latest => observe(Observation::Latest { tp, asked, offset }),
        OffsetSpec::At(_) | OffsetSpec::MaxTimestamp if offset >= Offset::ZERO => {
            observe(Observation::EpochTold { tp, offset, epoch });
        }
        // The earliest offset of an empty log has no record, so its epoch is not reported.
        _ => {}
    }

    Ok(offset)
}

/// Asks for the earliest offset of a log that is not empty, and reports its leader epoch to the
/// judge.
pub(crate) async fn epoch_of_first(
    context: &RunContext,
    client: &Client,
    tp: PlanPartition,
) -> Result<(), ClientError> {
    let topic = tp.topic();
    let partition = tp.index();
    let found = client
        .list_offsets(
            &topic,
            partition,
            OffsetSpec::Earliest,
            Isolation::ReadUncommitted,
        )
        .await?;

    context.observe(&Observation::EpochTold {
        tp,
        offset: found.offset,
        epoch: found.leader_epoch,
    });
    Ok(())
}

/// Fetches from an offset on and reports the result to the judge. `reader` is the plan's consumer,
/// if it follows the log.
pub(super) async fn fetch(
    context: &RunContext,
    node: &Node,
    client: &Client,
    tp: PlanPartition,
    from: Offset,
    reader: Option<u16>,
    options: &FetchOptions,
) -> Result<Fetched, ClientError> {
    let asked = context.judge.tick();
    let fetched = client.fetch(&tp.topic(), tp.index(), from, options).await;
    let request = SentFetch {
        tp,
        from,
        reader,
        asked,
    };
    report(context, node, request, fetched).await
}

/// A fetch whose result is reported to the judge.
struct SentFetch {
    tp: PlanPartition,
    from: Offset,
    /// The plan's consumer, if it follows the log.
    reader: Option<u16>,
    /// The tick at which it was sent.
    asked: u64,
}

/// Reports the result of a fetch, and passes it on.
async fn report(
    context: &RunContext,
    node: &Node,
    request: SentFetch,
    fetched: Result<Fetched, ClientError>,
) -> Result<Fetched, ClientError> {
    let SentFetch {
        tp,
        from,
        reader,
        asked,
    } = request;
    let observe = |seen| context.judge.observe(node, &seen);

    match &fetched {
        Ok(fetched) => {
            let broker = context.cluster.high_watermark(tp).await;
            observe(Observation::Fetched {
                tp,
                reader,
                from,
                asked,
                records: fetched.records.iter().map(seen_record).collect(),
                next: fetched.next_offset,
                high_watermark: fetched.high_watermark.offset(),
                broker,
            });
        }
        Err(ClientError::Batch(reason)) => {
            let reason = reason.clone();
            observe(Observation::Damaged { tp, from, reason });
        }
        Err(_) => {}
    }

    fetched
}

/// What oracles get of a record.
pub(super) fn seen_record(record: &Record) -> ReadRecord {
    let part = |bytes: &Option<bytes::Bytes>| bytes.as_ref().map_or(1, |bytes| digest(bytes));
    let mut headers = 0;
    for header in &record.headers {
        headers = mix(headers, digest(&header.key));
        headers = mix(headers, part(&header.value));
    }

    let mut complete = mix(record.timestamp.get() as u64, part(&record.key));
    complete = mix(complete, part(&record.value));
    complete = mix(complete, headers);

    ReadRecord {
        offset: record.offset,
        timestamp: record.timestamp,
        digest: complete,
        payload: Payload::decode(record.value.as_deref().unwrap_or_default()),
    }
}
