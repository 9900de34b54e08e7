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
    counters_before_restart: Counters,
}

/// Runs a future that must not wait. The stores of the driver are in memory, so only a processor
/// can make a task wait.
fn run_now<T, E: Into<DriverError>>(
    future: impl Future<Output = Result<T, E>>,
) -> Result<T, DriverError> {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result.map_err(Into::into),
        Poll::Pending => Err(DriverError::Usage(
            "a processor waits for something other than a store".to_owned(),
        )),
    }
}

/// Checks that the topology reads or writes (`verb`) the topic, with keys `K` and values `V`.
fn check_codecs<K: Data, V: Data>(
    topic: &str,
    codecs: Option<[&Codec; 2]>,
    verb: &str,
) -> Result<[Codec; 2], DriverError> {
    let Some([keys, values]) = codecs else {
        return Err(DriverError::Usage(format!(
            "the topology does not {verb} the topic {topic}"
        )));
    };
    if keys.type_id != TypeId::of::<K>() || values.type_id != TypeId::of::<V>() {
        return Err(DriverError::Usage(format!(
            "the topic {topic} has keys of type {} and values of type {}",
            keys.type_name, values.type_name
        )));
    }

    Ok([keys.clone(), values.clone()])
}

fn encode<T: Data>(codec: &Codec, topic: &str, data: Option<&T>) -> Result<Option<Bytes>, Fault> {
    let Some(data) = data else {
        return Ok(None);
    };

    let mut bytes = Vec::new();
    codec.encode(topic, data as &dyn Any, &mut bytes)?;
    Ok(Some(bytes.into()))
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
            counters_before_restart: Counters::default(),
        };

        for id in 0..topology.subtopologies().len() {
            let task = driver.create_task(id, driver.options.progress.clone(), BTreeMap::new());
            driver.tasks.push(task);
        }

        driver
    }

    /// A task for partition 0 of a subtopology. A store that `stores` lacks starts empty.
    fn create_task(
        &self,
        id: usize,
        progress: Progress,
        mut stores: BTreeMap<String, MemoryStore>,
    ) -> Task {
        stores.extend(self.globals.clone());
        let mut open =
            |spec: &StoreSpec| Box::new(stores.remove(&spec.name).unwrap_or_default()) as _;
        let options = TaskOptions {
            progress,
            ..self.options.clone()
        };
        let mut task = Task::new(&self.topology, id, 0, &mut open, options);

        // The driver plays the changelog topics, so the stores must record their changes.
        for state in &mut task.context.stores {
            if state.spec.changelog.is_some() {
                state.log = Some(Vec::new());
            }
        }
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
        let [keys, values] = check_codecs::<K, V>(topic, self.source_codecs(topic), "read")?;
        let raw = StreamRecord {
            key: encode(&keys, topic, record.key.as_ref())?,
            value: encode(&values, topic, record.value.as_ref())?,
            timestamp: record.timestamp,
            headers: record.headers,
        };
        self.send_raw(topic, raw)
    }

    /// Sends any bytes.
    pub fn send_raw(
        &mut self,
        topic: &str,
        record: StreamRecord<Bytes, Bytes>,
    ) -> Result<(), DriverError> {
        let is_read = self.source_codecs(topic).is_some();
        let name = match TopicName::new(topic) {
            Ok(name) if is_read => name,
            _ => {
                let message = format!("the topology does not read the topic {topic}");
                return Err(DriverError::Usage(message));
            }
        };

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
        for spec in self.topology.global_stores() {
            if spec.topic == topic {
                return Some([&spec.keys, &spec.values]);
            }
        }

        for operator in self.topology.operators.iter() {
            if let Operator::Source(source) = operator
                && source.topic.as_str() == topic
            {
                return Some([&source.keys, source.values.codec()]);
            }
        }
        None
    }

    fn sink_codecs(&self, topic: &str) -> Option<[&Codec; 2]> {
        for operator in self.topology.operators.iter() {
            if let Operator::Sink(sink) = operator
                && sink.topic.as_str() == topic
            {
                return Some([&sink.keys, sink.values.codec()]);
            }
        }
        None
    }

    /// Appends a record to a topic, and hands it to the tasks and global stores that read it.
    fn append(
        &mut self,
        topic: TopicName,
        key: Option<Bytes>,
        value: Option<Bytes>,
        timestamp: i64,
        headers: Vec<Header>,
    ) -> Result<(), DriverError> {
        let log_end = self.topics.get(&topic).map_or(0, |log| log.records.len());
        let record = Record {
            offset: Offset(log_end as i64),
            timestamp: Timestamp(timestamp),
            key,
            value,
            headers,
        };

        for (id, subtopology) in self.topology.subtopologies().iter().enumerate() {
            if let Some(source) = subtopology
                .sources
                .iter()
                .position(|source| source.topic == topic)
            {
                let input = self.tasks[id].parse(source, record.clone());
                self.queues
                    .entry((id, source))
                    .or_default()
                    .push_back(input);
            }
        }

        for spec in self.topology.global_stores() {
            if spec.topic != topic.as_str() {
                continue;
            }

            // The driver and each task have their own copy of a global store.
            spec.restore(&record, self.globals.entry(spec.name.clone()).or_default())?;
            for task in &mut self.tasks {
                for state in &mut task.context.stores {
                    if state.spec.global && state.spec.name == spec.name {
                        spec.restore(&record, &mut *state.raw)?;
                    }
                }
            }
        }

        self.topics.entry(topic).or_default().records.push(record);
        Ok(())
    }

    /// Finishes the work of a task, and appends what it has written to the topics. `result` is that
    /// of the call that started the work: what a task wrote before an error is appended too.
    fn finish_work(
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

            result = run_now(self.tasks[id].resume());
        }

        self.append_changelogs(id)?;
        result
    }

    /// Appends the changes that the stores of a task have recorded to their changelog topics.
    fn append_changelogs(&mut self, id: usize) -> Result<(), DriverError> {
        for store in 0..self.tasks[id].context.stores.len() {
            let state = &mut self.tasks[id].context.stores[store];
            let (Some(log), Some(changelog)) = (&mut state.log, &state.spec.changelog) else {
                continue;
            };

            let topic = changelog.topic.clone();
            for change in std::mem::take(log) {
                let timestamp = change.timestamp.unwrap_or(0);
                self.append(
                    topic.clone(),
                    Some(change.key),
                    change.value,
                    timestamp,
                    change.headers,
                )?;
            }
        }

        Ok(())
    }

    /// Processes the records that wait, until none is left.
    fn settle(&mut self) -> Result<(), DriverError> {
        while let Some((id, input)) = self.take_oldest_input() {
            let result = run_now(self.tasks[id].process(input, self.options.wall_clock));
            self.finish_work(id, result)?;
        }
        Ok(())
    }

    /// The oldest record at the head of a queue, and its subtopology.
    fn take_oldest_input(&mut self) -> Option<(usize, Input)> {
        let ((id, _source), queue) = self
            .queues
            .iter_mut()
            .filter(|(_, queue)| !queue.is_empty())
            .min_by_key(|(_, queue)| queue.front().map(Input::timestamp))?;
        Some((*id, queue.pop_front()?))
    }

    /// Moves the wall clock, and runs the punctuations that are due.
    pub fn advance_wall_clock(&mut self, by: Duration) -> Result<(), DriverError> {
        self.options.wall_clock = self.options.wall_clock.saturating_add(millis(by));
        for id in 0..self.tasks.len() {
            let result = run_now(self.tasks[id].punctuate(self.options.wall_clock));
            self.finish_work(id, result)?;
        }
        self.settle()
    }

    /// Flushes the caches until they are empty. Without a cache it does nothing.
    pub fn flush(&mut self) -> Result<(), DriverError> {
        while let Some(id) = self.tasks.iter().position(|task| task.cache_bytes() > 0) {
            let result = run_now(self.tasks[id].flush());
            self.finish_work(id, result)?;
            self.settle()?;
        }
        Ok(())
    }

    /// Commits, and replaces each task by a new one whose stores are restored from their
    /// changelogs. Whatever a processor keeps outside its stores is lost.
    pub fn restart(&mut self) -> Result<(), DriverError> {
        self.flush()?;
        self.counters_before_restart = self.counters();

        for id in 0..self.tasks.len() {
            let mut stores = BTreeMap::<String, MemoryStore>::new();
            for spec in &self.topology.subtopologies()[id].stores {
                let store = stores.entry(spec.name.clone()).or_default();
                if let Some(changelog) = &spec.changelog
                    && let Some(log) = self.topics.get(&changelog.topic)
                {
                    for record in &log.records {
                        spec.restore(record, store)?;
                    }
                }
            }

            // The progress takes the same way as in a cluster: through the metadata of an offset.
            let progress = Progress::decode(&self.tasks[id].progress().encode());
            self.tasks[id] = self.create_task(id, progress, stores);
        }

        Ok(())
    }

    /// The records of a sink topic since the last call, parsed with the serdes of the sink.
    pub fn read<K: Data, V: Data>(
        &mut self,
        topic: &str,
    ) -> Result<Vec<StreamRecord<K, V>>, DriverError> {
        let [keys, values] = check_codecs::<K, V>(topic, self.sink_codecs(topic), "write")?;

        let mut records = Vec::new();
        for raw in self.read_raw(topic) {
            records.push(StreamRecord {
                key: keys.parse(topic, "key", raw.key.as_deref())?.typed(),
                value: values.parse(topic, "value", raw.value.as_deref())?.typed(),
                timestamp: raw.timestamp,
                headers: raw.headers,
            });
        }
        Ok(records)
    }

    /// The records of any topic since the last call: also of repartition, changelog and dead-letter
    /// topics.
    pub fn read_raw(&mut self, topic: &str) -> Vec<StreamRecord<Bytes, Bytes>> {
        let Some(log) = self.topics.get_mut(topic) else {
            return Vec::new();
        };

        let mut unread = Vec::new();
        for record in &log.records[log.read..] {
            unread.push(StreamRecord {
                key: record.key.clone(),
                value: record.value.clone(),
                timestamp: record.timestamp.0,
                headers: record.headers.clone(),
            });
        }
        log.read = log.records.len();
        unread
    }

    /// The topics that have records.
    pub fn topics(&self) -> Vec<TopicName> {
        self.topics.keys().cloned().collect()
    }

    /// The bytes of a store, for a view. Updates in the cache are not in it.
    pub fn store(&self, name: &str) -> Result<&dyn Store, DriverError> {
        for (task, subtopology) in self.tasks.iter().zip(self.topology.subtopologies()) {
            if !subtopology.stores.iter().any(|spec| spec.name == name) {
                continue;
            }
            for state in &task.context.stores {
                if state.spec.used && state.spec.name == name {
                    return Ok(&*state.raw);
                }
            }
        }

        match self.globals.get(name) {
            Some(global) => Ok(global),
            None => Err(DriverError::Usage(format!(
                "the topology has no store {name}"
            ))),
        }
    }

    /// The value of `key` in a table or a key-value store.
    pub fn get<K: Data, V: Data>(&self, store: &str, key: &K) -> Result<Option<V>, DriverError> {
        let view = self.topology.key_value_view(store)?;
        run_now(view.get(self.store(store)?, key))
    }

    /// The windows of `key` in a window store, oldest first.
    pub fn windows<K: Data, V: Data>(
        &self,
        store: &str,
        key: &K,
    ) -> Result<Vec<Entry<Windowed<K>, V>>, DriverError> {
        let view = self.topology.window_view(store)?;
        run_now(view.fetch(self.store(store)?, key, 0, i64::MAX))
    }

    /// The sessions of `key` in a session store, oldest first.
    pub fn sessions<K: Data, V: Data>(
        &self,
        store: &str,
        key: &K,
    ) -> Result<Vec<Entry<Windowed<K>, V>>, DriverError> {
        let view = self.topology.session_view(store)?;
        run_now(view.fetch(self.store(store)?, key, 0, i64::MAX))
    }

    /// The sum of the counters of all tasks.
    pub fn counters(&self) -> Counters {
        let mut sum = self.counters_before_restart;
        for task in &self.tasks {
            sum += *task.counters();
        }
        sum
    }

    /// The last warning of each task that has skipped a record.
    pub fn warnings(&self) -> Vec<&str> {
        self.tasks.iter().filter_map(Task::last_warning).collect()
    }
}
