//! Runs all tasks of a topology in memory, for a push query or the sandbox. It needs no group and
//! no internal topics, and leaves nothing behind.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use milena_client::{Offset, Record, Timestamp, TopicName, TopicPartition, partition_of_key};
use milena_runtime::{Runtime, Shared};
use milena_streams::{
    ErrorPolicy, LimitsByTopic, MemoryStore, OnError, Output, Progress, Read, Store, StoreSpec,
    Task, TaskOptions, Topology,
};

use crate::error::{Error, Result};
use crate::plan::{Row, Target};
use crate::settings::Limits;

/// What an entry of a store needs besides its bytes.
const ENTRY_BYTES: usize = 96;
/// The memory is checked, and results are sent, after this much output.
pub const OUTPUT_BYTES: usize = 1 << 20;

/// A store that adds its size to a total.
struct MeasuredStore {
    store: MemoryStore,
    total: Shared<usize>,
    /// Segments below this one are dropped.
    expired: u64,
}

fn size(key: &[u8], value: &[u8]) -> usize {
    ENTRY_BYTES + key.len() + value.len()
}

impl Store for MeasuredStore {
    fn get(&self, key: &[u8]) -> Read<'_, Option<Bytes>> {
        self.store.get(key)
    }

    fn scan(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        reverse: bool,
        limit: usize,
    ) -> Read<'_, Vec<(Bytes, Bytes)>> {
        self.store.scan(from, to, reverse, limit)
    }

    fn put(&mut self, key: &[u8], value: Option<&[u8]>) {
        let old = if let Read::Ready(Ok(Some(old))) = self.store.get(key) {
            size(key, &old)
        } else {
            0
        };
        let new = value.map_or(0, |value| size(key, value));
        self.total.with_now(|total| *total = *total + new - old);
        self.store.put(key, value);
    }

    fn expire(&mut self, segment: u64) {
        let already_expired = std::mem::replace(&mut self.expired, segment);
        if segment <= already_expired {
            return;
        }

        let end = segment.to_be_bytes();
        let Read::Ready(Ok(old)) =
            self.store
                .scan(Bound::Unbounded, Bound::Excluded(&end), false, usize::MAX)
        else {
            return;
        };
        for (key, _) in &old {
            self.put(key, None);
        }
    }
}

/// Where the records of a source topic go.
#[derive(Clone, Copy)]
struct Route {
    subtopology: usize,
    /// The position of the topic among the sources of the subtopology.
    source: usize,
    partitions: i32,
}

pub struct Tasks {
    runtime: Runtime,
    topology: Topology,
    routes: BTreeMap<TopicName, Route>,
    /// By subtopology and partition.
    tasks: BTreeMap<(usize, i32), Task>,
    bytes: Shared<usize>,
    topic_limits: Arc<LimitsByTopic>,
}

impl Tasks {
    /// `partitions` has the counts of the topics that are not internal.
    pub fn new(
        runtime: &Runtime,
        topology: Topology,
        partitions: &BTreeMap<TopicName, i32>,
    ) -> Tasks {
        let mut routes = BTreeMap::new();
        for (id, part) in topology.subtopologies().iter().enumerate() {
            // A subtopology that reads only internal topics gets as many partitions as the largest
            // topic.
            let of_own_topics = part
                .sources
                .iter()
                .filter_map(|source| partitions.get(&source.topic))
                .max();
            let count = *of_own_topics.or(partitions.values().max()).unwrap_or(&1);
            for (position, source) in part.sources.iter().enumerate() {
                let route = Route {
                    subtopology: id,
                    source: position,
                    partitions: count.max(1),
                };
                routes.insert(source.topic.clone(), route);
            }
        }

        Tasks {
            runtime: runtime.clone(),
            topology,
            routes,
            tasks: BTreeMap::new(),
            bytes: runtime.shared(0),
            topic_limits: Arc::default(),
        }
    }

    /// Skips the records that topics with these limits would refuse.
    pub fn with_limits(self, topic_limits: Arc<LimitsByTopic>) -> Tasks {
        Tasks {
            topic_limits,
            ..self
        }
    }

    /// Goes on with the state of `replaced`, whose topology has the same stores.
    pub fn take_over(&mut self, replaced: Tasks) {
        self.bytes = replaced.bytes;
        for ((id, partition), old) in replaced.tasks {
            let task = self.new_task(id, partition, old.progress(), old.into_stores());
            self.tasks.insert((id, partition), task);
        }
    }

    /// The stores that are missing in `stores` start empty.
    fn new_task(
        &self,
        id: usize,
        partition: i32,
        progress: Progress,
        mut stores: BTreeMap<String, Box<dyn Store>>,
    ) -> Task {
        let mut open = |spec: &StoreSpec| {
            stores.remove(&spec.name).unwrap_or_else(|| {
                Box::new(MeasuredStore {
                    store: MemoryStore::default(),
                    total: self.bytes.clone(),
                    expired: 0,
                })
            })
        };
        // A processor fails only if the registry does not answer, and that is no fault of the
        // record.
        let on_error = ErrorPolicy {
            processing: OnError::Fail,
            ..ErrorPolicy::always(OnError::Continue)
        };
        let options = TaskOptions {
            on_error,
            progress,
            output_bytes: OUTPUT_BYTES,
            ..TaskOptions::default()
        };

        let mut task = Task::new(&self.topology, id, partition, &mut open, options);
        task.set_limits(&self.topic_limits);
        task
    }

    /// Processes a record and all that it causes, up to `results_max` results. Each result says
    /// whether its row is deleted. Returns the size of what it has caused.
    pub async fn process(
        &mut self,
        partition: TopicPartition,
        record: Record,
        results: &mut Vec<(Row, bool)>,
        results_max: u64,
        limits: &Limits,
    ) -> Result<usize> {
        let collect = |output: Output| {
            results.extend(Target::client_row(
                output.key.as_deref(),
                output.value.as_deref(),
            ));
            (results.len() as u64) < results_max
        };

        let wall_clock = self.runtime.clock.wall().get();
        self.run(partition, record, wall_clock, limits, collect)
            .await
    }

    /// Processes a record and all that it causes at the time `wall_clock`. `emit` gets the records
    /// for the sink, and returns whether it wants more. Returns the size of what the record has
    /// caused.
    pub async fn run(
        &mut self,
        origin: TopicPartition,
        record: Record,
        wall_clock: i64,
        limits: &Limits,
        mut emit: impl FnMut(Output) -> bool,
    ) -> Result<usize> {
        let mut waiting = VecDeque::from([(origin.topic, origin.partition.get(), record)]);
        let mut output_bytes = 0;
        while let Some((topic, partition, record)) = waiting.pop_front() {
            let Some(&Route {
                subtopology: id,
                source,
                ..
            }) = self.routes.get(&topic)
            else {
                continue;
            };
            if !self.tasks.contains_key(&(id, partition)) {
                let task = self.new_task(id, partition, Progress::default(), BTreeMap::new());
                self.tasks.insert((id, partition), task);
            }
            let Some(task) = self.tasks.get_mut(&(id, partition)) else {
                continue;
            };

            let input = task.parse(source, record);
            let mut step = task.process(input, wall_clock).await;
            loop {
                step.map_err(|error| Error::Unavailable(error.to_string()))?;
                for output in task.drain() {
                    output_bytes += size(&[], output.value.as_deref().unwrap_or_default());

                    // A topic that no task reads is the sink.
                    let Some(route) = self.routes.get(&output.topic) else {
                        if !emit(output) {
                            return Ok(output_bytes);
                        }
                        continue;
                    };

                    let Output {
                        topic,
                        key,
                        value,
                        timestamp,
                        headers,
                        partition,
                        partition_key,
                    } = output;

                    let by_key = partition_key
                        .as_ref()
                        .or(key.as_ref())
                        .map(|key| partition_of_key(key, route.partitions).get());

                    let record = Record {
                        offset: Offset::ZERO,
                        timestamp: Timestamp(timestamp),
                        key,
                        value,
                        headers,
                    };
                    waiting.push_back((topic, partition.or(by_key).unwrap_or(0), record));
                }

                // The sandbox polls this function only once, so it must not yield.
                let stored_bytes = || self.bytes.with_now(|bytes| *bytes);
                limits.check_memory(output_bytes + stored_bytes())?;
                if !task.is_busy() {
                    break;
                }

                step = task.resume().await;
            }
        }

        Ok(output_bytes)
    }
}
