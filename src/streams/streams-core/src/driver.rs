//! Runs a topology without a cluster, record by record, on one partition and with a clock that the
//! test moves.

use std::any::{Any, TypeId};
use std::collections::{BTreeMap, VecDeque};
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use milena_batch::{Header, Record};
use milena_types::{Offset, Timestamp, TopicName};

use crate::context::Counters;
use crate::data::{Data, StreamRecord};
use crate::error::{Fault, QueryError, StoreError, TaskError};
use crate::operator::Operator;
use crate::serdes::Codec;
use crate::store::{Entry, MemoryStore, Store, StoreSpec};
use crate::task::{Input, Progress, Task, TaskOptions};
use crate::topology::Topology;
use crate::window::{Windowed, millis};

/// Why a call of the test driver failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DriverError {
    /// A task failed, as it would in a cluster.
    #[error(transparent)]
    Task(#[from] TaskError),
    /// The test named a topic, a store or a type that the topology does not have.
    #[error("{0}")]
    Usage(String),
}

impl From<QueryError> for DriverError {
    fn from(error: QueryError) -> DriverError {
        DriverError::Usage(error.0)
    }
}

impl From<StoreError> for DriverError {
    fn from(error: StoreError) -> DriverError {
        DriverError::Usage(error.0)
    }
}

impl From<Fault> for DriverError {
    fn from(fault: Fault) -> DriverError {
        DriverError::Usage(fault.message.into())
    }
}

/// The records of a topic, of which the test has read the first `read`.
#[derive(Default)]
struct Log {
    records: Vec<Record>,
    read: usize,
}

/// Runs a topology in a test. Each call returns when every record that it caused, also through
/// repartition topics, is processed. All records stay in memory.
pub struct TestDriver {
    topology: Topology,
    options: TaskOptions,
    tasks: Vec<Task>,
    topics: BTreeMap<TopicName, Log>,
    /// The records that wait, for each subtopology and source.
    queues: BTreeMap<(usize, usize), VecDeque<Input>>,
    globals: BTreeMap<String, MemoryStore>,
    /// The counters of the tasks before the last restart.
    earlier: Counters,
}

/// The stores of the driver are in memory, so only a processor can make a task wait.
fn now<T, E: Into<DriverError>>(
    future: impl Future<Output = Result<T, E>>,
) -> Result<T, DriverError> {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result.map_err(Into::into),
        Poll::Pending => Err(DriverError::Usage(
            "a processor waits for something other than a store".to_owned(),
        )),
    }
}

fn check<K: Data, V: Data>(
    topic: &str,
    codecs: Option<[&Codec; 2]>,
    verb: &str,
) -> Result<[Codec; 2], DriverError> {
    match codecs {
        Some(codecs)
            if codecs.map(|codec| codec.type_id) == [TypeId::of::<K>(), TypeId::of::<V>()] =>
        {
            Ok(codecs.map(Codec::clone))
        }
        Some([keys, values]) => Err(DriverError::Usage(format!(
            "the topic {topic} has keys of type {} and values of type {}",
            keys.type_name, values.type_name
        ))),
        None => Err(DriverError::Usage(format!(
            "the topology does not {verb} the topic {topic}"
        ))),
    }
}

impl TestDriver {
    /// A driver without a cache, whose tasks fail at the first error. Its wall clock starts at 0.
    pub fn new(topology: &Topology) -> TestDriver {
        TestDriver::with_options(topology, TaskOptions::default())
    }

    /// A driver whose tasks have these options.
    pub fn with_options(topology: &Topology, options: TaskOptions) -> TestDriver {
        let globals = topology
            .global_stores()
            .iter()
            .map(|spec| (spec.name.clone(), MemoryStore::default()));

        let mut driver = TestDriver {
            topology: topology.clone(),
            options,
            tasks: Vec::new(),
            topics: BTreeMap::new(),
            queues: BTreeMap::new(),
            globals: globals.collect(),
            earlier: Counters::default(),
        };

        for id in 0..topology.subtopologies().len() {
            let task = driver.task(id, driver.options.progress.clone(), BTreeMap::new());
            driver.tasks.push(task);
        }

        driver
    }

    fn task(
        &self,
        id: usize,
        progress: Progress,
        mut stores: BTreeMap<String, MemoryStore>,
    ) -> Task {
        stores.extend(self.globals.clone());
        let mut open =
            |spec: &StoreSpec| Box::new(stores.remove(&spec.name).unwrap_or_default()) as _;
        let mut task = Task::new(
            &self.topology,
            id,
            0,
            &mut open,
            TaskOptions {
                progress,
                ..self.options.clone()
            },
        );

        let logged = task
            .context
            .stores
            .iter_mut()
            .filter(|state| state.spec.changelog.is_some());
        logged.for_each(|state| state.log = Some(Vec::new()));
        task
    }

    /// Sends a record with a key and a value.
    pub fn send<K: Data, V: Data>(
        &mut self,
        topic: &str,
        key: K,
        value: V,
        timestamp: i64,
    ) -> Result<(), DriverError> {
        self.send_record(topic, StreamRecord::new(key, value, timestamp))
    }

    /// Sends a record, serialised with the serdes of its source.
    pub fn send_record<K: Data, V: Data>(
        &mut self,
        topic: &str,
        record: StreamRecord<K, V>,
    ) -> Result<(), DriverError> {
        let [keys, values] = check::<K, V>(topic, self.source_codecs(topic), "read")?;
        let encode = |codec: Codec, datum: Option<&dyn Any>| -> Result<_, Fault> {
            let mut out = Vec::new();
            Ok(datum
                .map(|datum| codec.encode(topic, datum, &mut out))
                .transpose()?
                .map(|()| Bytes::from(out)))
        };

        let key = encode(keys, record.key.as_ref().map(|key| key as _))?;
        let value = encode(values, record.value.as_ref().map(|value| value as _))?;
        self.send_raw(
            topic,
            StreamRecord {
                key,
                value,
                timestamp: record.timestamp,
                headers: record.headers,
            },
        )
    }

    /// Sends any bytes.
    pub fn send_raw(
        &mut self,
        topic: &str,
        record: StreamRecord<Bytes, Bytes>,
    ) -> Result<(), DriverError> {
        let name = TopicName::new(topic)
            .ok()
            .filter(|_| self.source_codecs(topic).is_some());
        let name = name.ok_or_else(|| {
            DriverError::Usage(format!("the topology does not read the topic {topic}"))
        })?;
        self.append(
            name,
            record.key,
            record.value,
            record.timestamp,
            record.headers,
        )?;

        self.settle()
    }

    fn source_codecs(&self, topic: &str) -> Option<[&Codec; 2]> {
        let global = self
            .topology
            .global_stores()
            .iter()
            .find(|spec| spec.topic == topic);

        global.map(|spec| [&spec.keys, &spec.values]).or_else(|| {
            self.topology
                .operators
                .iter()
                .find_map(|operator| match operator {
                    Operator::Source(it) if it.topic.as_str() == topic => {
                        Some([&it.keys, it.values.codec()])
                    }
                    _ => None,
                })
        })
    }

    fn append(
        &mut self,
        topic: TopicName,
        key: Option<Bytes>,
        value: Option<Bytes>,
        timestamp: i64,
        headers: Vec<Header>,
    ) -> Result<(), DriverError> {
        let offset = Offset(
            self.topics
                .get(&topic)
                .map_or(0, |log| log.records.len() as i64),
        );

        let record = Record {
            offset,
            timestamp: Timestamp(timestamp),
            key,
            value,
            headers,
        };

        for (id, part) in self.topology.subtopologies().iter().enumerate() {
            if let Some(source) = part.sources.iter().position(|source| source.topic == topic) {
                self.queues
                    .entry((id, source))
                    .or_default()
                    .push_back(self.tasks[id].parse(source, record.clone()));
            }
        }

        for spec in self
            .topology
            .global_stores()
            .iter()
            .filter(|spec| spec.topic == topic.as_str())
        {
            spec.restore(&record, self.globals.entry(spec.name.clone()).or_default())?;
            let states = self
                .tasks
                .iter_mut()
                .flat_map(|task| &mut task.context.stores);
            for state in states.filter(|state| state.spec.global && state.spec.name == spec.name) {
                spec.restore(&record, &mut *state.raw)?;
            }
        }

        self.topics.entry(topic).or_default().records.push(record);
        Ok(())
    }

    /// Finishes the work of a task, and appends what it has written to the topics.
    fn collect(
        &mut self,
        id: usize,
        mut result: Result<(), DriverError>,
    ) -> Result<(), DriverError> {
        loop {
            for output in Vec::from_iter(self.tasks[id].drain()) {
                self.append(
                    output.topic,
                    output.key,
                    output.value,
                    output.timestamp,
                    output.headers,
                )?;
            }

            if result.is_err() || !self.tasks[id].is_busy() {
                break;
            }

            result = now(self.tasks[id].resume());
        }

        for at in 0..self.tasks[id].context.stores.len() {
            let state = &mut self.tasks[id].context.stores[at];
            let Some((log, changelog)) = state.log.as_mut().zip(state.spec.changelog.as_ref())
            else {
                continue;
            };

            let records = std::mem::take(log);
            let topic = changelog.topic.clone();

            for it in records {
                self.append(
                    topic.clone(),
                    Some(it.key),
                    it.value,
                    it.timestamp.unwrap_or(0),
                    it.headers,
                )?;
            }
        }

        result
    }

    /// Processes the records that wait, the oldest of the first of each topic first.
    fn settle(&mut self) -> Result<(), DriverError> {
        loop {
            let heads = self
                .queues
                .iter_mut()
                .filter(|(_, queue)| !queue.is_empty());
            let oldest = heads.min_by_key(|(_, queue)| queue.front().map(Input::timestamp));
            let Some((id, input)) =
                oldest.and_then(|((id, _), queue)| Some((*id, queue.pop_front()?)))
            else {
                return Ok(());
            };

            let result = now(self.tasks[id].process(input, self.options.wall_clock));
            self.collect(id, result)?;
        }
    }

    /// Moves the wall clock, and runs the punctuations that are due.
    pub fn advance_wall_clock(&mut self, by: Duration) -> Result<(), DriverError> {
        self.options.wall_clock = self.options.wall_clock.saturating_add(millis(by));
        for id in 0..self.tasks.len() {
            let result = now(self.tasks[id].punctuate(self.options.wall_clock));
            self.collect(id, result)?;
        }
        self.settle()
    }

    /// Flushes the caches until they are empty. Without a cache it does nothing.
    pub fn flush(&mut self) -> Result<(), DriverError> {
        while let Some(id) = self.tasks.iter().position(|task| task.cache_bytes() > 0) {
            let result = now(self.tasks[id].flush());
            self.collect(id, result)?;
            self.settle()?;
        }
        Ok(())
    }

    /// Commits, and replaces each task by a new one whose stores are restored from their
    /// changelogs. Whatever a processor keeps outside its stores is lost.
    pub fn restart(&mut self) -> Result<(), DriverError> {
        self.flush()?;
        self.earlier = self.counters();

        for id in 0..self.tasks.len() {
            let mut stores = BTreeMap::<String, MemoryStore>::new();
            for spec in &self.topology.subtopologies()[id].stores {
                let log = spec
                    .changelog
                    .as_ref()
                    .and_then(|changelog| self.topics.get(&changelog.topic));
                let store = stores.entry(spec.name.clone()).or_default();
                log.iter()
                    .flat_map(|log| &log.records)
                    .try_for_each(|record| spec.restore(record, store))?;
            }

            self.tasks[id] = self.task(
                id,
                Progress::decode(&self.tasks[id].progress().encode()),
                stores,
            );
        }

        Ok(())
    }

    /// The records of a sink topic since the last call, parsed with the serdes of the sink.
    pub fn read<K: Data, V: Data>(
        &mut self,
        topic: &str,
    ) -> Result<Vec<StreamRecord<K, V>>, DriverError> {
        let codecs = self
            .topology
            .operators
            .iter()
            .find_map(|operator| match operator {
                Operator::Sink(sink) if sink.topic.as_str() == topic => {
                    Some([&sink.keys, sink.values.codec()])
                }
                _ => None,
            });

        let [keys, values] = check::<K, V>(topic, codecs, "write")?;
        let parse = |record: StreamRecord<Bytes, Bytes>| {
            let key = keys.parse(topic, "key", record.key.as_deref())?.typed();
            let value = values
                .parse(topic, "value", record.value.as_deref())?
                .typed();
            Ok(StreamRecord {
                key,
                value,
                timestamp: record.timestamp,
                headers: record.headers,
            })
        };
        self.read_raw(topic).into_iter().map(parse).collect()
    }

    /// The records of any topic since the last call: also of repartition, changelog and dead-letter
    /// topics.
    pub fn read_raw(&mut self, topic: &str) -> Vec<StreamRecord<Bytes, Bytes>> {
        let Some(log) = self.topics.get_mut(topic) else {
            return Vec::new();
        };

        let unread = &log.records[std::mem::replace(&mut log.read, log.records.len())..];
        let raw = |Record {
                       key,
                       value,
                       timestamp,
                       headers,
                       ..
                   }| StreamRecord {
            key,
            value,
            timestamp: timestamp.0,
            headers,
        };
        unread.iter().cloned().map(raw).collect()
    }

    /// The topics that have records.
    pub fn topics(&self) -> Vec<TopicName> {
        self.topics.keys().cloned().collect()
    }

    /// The bytes of a store, for a view. Updates in the cache are not in it.
    pub fn store(&self, name: &str) -> Result<&dyn Store, DriverError> {
        let owns = |id: &usize| {
            self.topology.subtopologies()[*id]
                .stores
                .iter()
                .any(|spec| spec.name == name)
        };
        let mut states = (0..self.tasks.len())
            .filter(owns)
            .flat_map(|id| &self.tasks[id].context.stores);
        let own = states
            .find(|state| state.spec.used && state.spec.name == name)
            .map(|state| &*state.raw);
        let store = own.or_else(|| Some(self.globals.get(name)?));
        store.ok_or_else(|| DriverError::Usage(format!("the topology has no store {name}")))
    }

    /// The value of `key` in a table or a key-value store.
    pub fn get<K: Data, V: Data>(&self, store: &str, key: &K) -> Result<Option<V>, DriverError> {
        now(self
            .topology
            .key_value_view(store)?
            .get(self.store(store)?, key))
    }

    /// The windows of `key` in a window store, oldest first.
    pub fn windows<K: Data, V: Data>(
        &self,
        store: &str,
        key: &K,
    ) -> Result<Vec<Entry<Windowed<K>, V>>, DriverError> {
        now(self
            .topology
            .window_view(store)?
            .fetch(self.store(store)?, key, 0, i64::MAX))
    }

    /// The sessions of `key` in a session store, oldest first.
    pub fn sessions<K: Data, V: Data>(
        &self,
        store: &str,
        key: &K,
    ) -> Result<Vec<Entry<Windowed<K>, V>>, DriverError> {
        now(self
            .topology
            .session_view(store)?
            .fetch(self.store(store)?, key, 0, i64::MAX))
    }

    /// The sum of the counters of all tasks.
    pub fn counters(&self) -> Counters {
        let mut sum = self.earlier;
        self.tasks.iter().for_each(|task| sum += *task.counters());
        sum
    }

    /// The last warning of each task that has skipped a record.
    pub fn warnings(&self) -> Vec<&str> {
        self.tasks.iter().filter_map(Task::last_warning).collect()
    }
}
