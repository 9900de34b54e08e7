//! A consumer of the plan: follows the ends of a topic's partitions, starts again at random
//! offsets, or asks for offsets. It ends with the run and, if it follows, once it has reached the
//! ends.

use std::time::Duration;

use milena_client::{Client, ClientError, FetchOptions, Fetched, Isolation, OffsetSpec, Record};
use milena_runtime::Runtime;
use milena_types::{ErrorCode, Offset, Timestamp, TopicPartition};
use milena_world::{Node, Salt, Stream, digest, mix};

use super::{RunContext, client, show_topics};
use crate::observation::{Observation, Payload, ReadRecord, Wanted};
use crate::plan::{PlanPartition, Reader, ReaderKind};

/// How long a consumer waits after an error.
const AFTER_ERROR: Duration = Duration::from_millis(50);
/// The longest pause after the repair, so that consumers reach the ends soon.
pub(crate) const PAUSE_AFTER_REPAIR: Duration = Duration::from_millis(5);

/// Runs consumer `index` of the plan on the machine of `runtime`.
pub(crate) async fn read(context: RunContext, runtime: Runtime, index: u16) {
    let plan = context.cluster.plan();
    let own = &plan.readers[usize::from(index)];
    let mut task = Reading {
        node: context.client_of(&runtime),
        client: client(
            &context,
            &runtime,
            &format!("r{index}"),
            Duration::from_secs(3),
        ),
        options: options(own),
        random: Stream::new(plan.seed, Salt::Workload, &format!("r{index}")),
        context: context.clone(),
        runtime,
    };

    let partitions = plan.topics[usize::from(own.topic)].partitions;
    if own.kind == ReaderKind::Session {
        return task.follow_all(own, partitions, index).await;
    }

    let mut positions = vec![Offset::ZERO; usize::from(partitions)];
    while !context.progress.readers_end() {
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
            task.rest(own, worked).await;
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
    async fn rest(&mut self, own: &Reader, worked: bool) {
        let mut pause = Duration::from_micros(self.random.between(0, own.pause_us));
        if self.context.progress.is_over() {
            pause = pause.min(PAUSE_AFTER_REPAIR);
        }

        self.runtime
            .sleep(if worked {
                pause
            } else {
                pause.max(AFTER_ERROR)
            })
            .await;
    }

    /// Follows all partitions, with one request for each broker.
    async fn follow_all(&mut self, own: &Reader, partitions: u16, index: u16) {
        let partitions: Vec<PlanPartition> = (0..partitions)
            .map(|partition| PlanPartition {
                topic: own.topic,
                partition,
            })
            .collect();
        let at = |tp: &PlanPartition| TopicPartition {
            topic: tp.topic(),
            partition: tp.index(),
        };

        let mut reader = self
            .client
            .session_reader(partitions.iter().map(|it| (at(it), Offset::ZERO)).collect());
        while !self.context.progress.readers_end() {
            let asked = self.context.judge.tick();
            let parts = reader.next(&self.options).await;
            let mut worked = parts.is_ok();
            for part in parts.unwrap_or_default() {
                let tp = PlanPartition {
                    topic: own.topic,
                    partition: part.partition.partition.get() as u16,
                };
                let from = part.from;
                let mut position = part.from;

                let reported = report(
                    &self.context,
                    &self.node,
                    tp,
                    (from, Some(index), asked),
                    part.fetched,
                )
                .await;

                match reported {
                    Ok(fetched) => self
                        .context
                        .progress
                        .reached(index, tp, fetched.next_offset),
                    Err(error) => {
                        worked = self.begin_anew(tp, &mut position, &error).await;
                        reader.seek(&part.partition, position);
                    }
                }
            }

            self.rest(own, worked).await;
        }
    }

    /// Fetches once at the position; false after an error.
    async fn follow(&mut self, tp: PlanPartition, position: &mut Offset, reader: u16) -> bool {
        let fetched = fetch(
            &self.context,
            &self.node,
            &self.client,
            tp,
            (*position, Some(reader)),
            &self.options,
        );

        match fetched.await {
            Ok(fetched) => {
                *position = fetched.next_offset;
                self.context.progress.reached(reader, tp, *position);
                true
            }
            Err(error) => self.begin_anew(tp, position, &error).await,
        }
    }

    /// If the next records were deleted, continues at the first remaining one
    /// (`auto.offset.reset`).
    async fn begin_anew(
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
            *position = Offset(self.random.below(2) as i64 * self.random.between(0, end) as i64);
        }

        match fetch(
            &self.context,
            &self.node,
            &self.client,
            tp,
            (*position, None),
            &self.options,
        )
        .await
        {
            Ok(fetched) => *position = fetched.next_offset,
            Err(error) => return self.begin_anew(tp, position, &error).await,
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

    if spec == OffsetSpec::Latest {
        context.judge.observe(
            node,
            &Observation::Latest {
                tp,
                asked,
                offset: found.offset,
            },
        );
    }

    if spec == OffsetSpec::Earliest {
        context.judge.observe(
            node,
            &Observation::LogStart {
                tp,
                asked,
                offset: found.offset,
                at: context.cluster.world.now(),
            },
        );
    }

    // the earliest offset of an empty log has no record
    let wanted = match spec {
        OffsetSpec::At(time) => Some(Wanted::At(time)),
        OffsetSpec::MaxTimestamp => Some(Wanted::Newest),
        OffsetSpec::Earliest | OffsetSpec::Latest => None,
    };
    let is_record = found.offset >= Offset::ZERO;

    if let Some(wanted) = wanted {
        let record = is_record.then_some((found.timestamp, found.offset));
        context.judge.observe(
            node,
            &Observation::ByTime {
                tp,
                asked,
                wanted,
                found: record,
            },
        );
    }

    if wanted.is_some() && is_record {
        let offset = found.offset;
        let epoch = found.leader_epoch;
        context
            .judge
            .observe(node, &Observation::EpochTold { tp, offset, epoch });
    }

    Ok(found.offset)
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
    let offset = found.offset;
    let epoch = found.leader_epoch;
    context.judge.observe(
        &context.cluster.client(context.client),
        &Observation::EpochTold { tp, offset, epoch },
    );
    Ok(())
}

/// Fetches from an offset on and reports the result to the judge. `reader` is the plan's consumer,
/// if it follows the log.
pub(super) async fn fetch(
    context: &RunContext,
    node: &Node,
    client: &Client,
    tp: PlanPartition,
    (from, reader): (Offset, Option<u16>),
    options: &FetchOptions,
) -> Result<Fetched, ClientError> {
    let asked = context.judge.tick();
    let fetched = client.fetch(&tp.topic(), tp.index(), from, options).await;
    report(context, node, tp, (from, reader, asked), fetched).await
}

/// Reports the result of a fetch that was sent at tick `asked`.
async fn report(
    context: &RunContext,
    node: &Node,
    tp: PlanPartition,
    (from, reader, asked): (Offset, Option<u16>, u64),
    fetched: Result<Fetched, ClientError>,
) -> Result<Fetched, ClientError> {
    match fetched {
        Ok(fetched) => {
            let broker = context.cluster.high_watermark(tp).await;
            let seen = Observation::Fetched {
                tp,
                reader,
                from,
                asked,
                records: fetched.records.iter().map(seen_record).collect(),
                next: fetched.next_offset,
                high_watermark: fetched.high_watermark.offset(),
                broker,
            };
            context.judge.observe(node, &seen);

            let offset = fetched.log_start_offset.offset();
            context.judge.observe(
                node,
                &Observation::LogStart {
                    tp,
                    asked,
                    offset,
                    at: context.cluster.world.now(),
                },
            );

            Ok(fetched)
        }
        Err(error) => {
            if error.code() == Some(ErrorCode::OffsetOutOfRange) {
                context
                    .judge
                    .observe(node, &Observation::OutOfRange { tp, from });
            } else if let ClientError::Batch(reason) = &error {
                context.judge.observe(
                    node,
                    &Observation::Damaged {
                        tp,
                        from,
                        reason: reason.clone(),
                    },
                );
            }

            Err(error)
        }
    }
}

/// What oracles get of a record.
pub(super) fn seen_record(record: &Record) -> ReadRecord {
    let part = |bytes: &Option<bytes::Bytes>| bytes.as_ref().map_or(1, |bytes| digest(bytes));
    let headers = record.headers.iter().fold(0, |sum, header| {
        mix(mix(sum, digest(&header.key)), part(&header.value))
    });
    let complete = mix(
        mix(
            mix(record.timestamp.get() as u64, part(&record.key)),
            part(&record.value),
        ),
        headers,
    );

    let value = record.value.as_deref().unwrap_or_default();
    let payload = Payload::decode(value);
    ReadRecord {
        offset: record.offset,
        timestamp: record.timestamp,
        digest: complete,
        payload,
    }
}
