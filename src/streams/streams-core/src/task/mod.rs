//! A task: the operators of one subtopology at work on one partition. It does no I/O and reads no
//! clock; its futures wait only for its stores.

mod progress;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::BytesMut;
use milena_batch::Record;
use milena_probe::reachable;
use milena_types::TopicName;

pub use progress::Progress;

use crate::context::{
    Clock, Context, Counters, ErrorPolicy, OnError, Output, Skip, Step, Timer, Timers,
};
use crate::data::Message;
use crate::error::{ErrorKind, Fault, TaskError};
use crate::limits::LimitsByTopic;
use crate::operator::Operator;
use crate::plan::Plan;
use crate::processor::AnyProcessor;
use crate::store::{MemoryStore, State, Store, StoreSpec};
use crate::topology::Topology;

/// The settings of a task, and where it starts.
#[derive(Clone, Debug)]
pub struct TaskOptions {
    /// What happens to records that fail.
    pub on_error: ErrorPolicy,
    /// The memory for updates of tables that wait for the next flush, where later updates of the
    /// same key replace them. With 0, the default, every update is passed on at once.
    pub cache_bytes: usize,
    /// Makes the hash table of the cache unpredictable. It changes no output.
    pub hash_seed: u64,
    /// What was committed with the offsets.
    pub progress: Progress,
    /// The time in milliseconds since 1970 from which wall-clock punctuations count.
    pub wall_clock: i64,
    /// When outputs of this size wait, the task pauses: see [`Task::is_busy`]. By default it never
    /// does.
    pub output_bytes: usize,
}

impl Default for TaskOptions {
    fn default() -> TaskOptions {
        TaskOptions {
            on_error: ErrorPolicy::default(),
            cache_bytes: 0,
            hash_seed: 0,
            progress: Progress::default(),
            wall_clock: 0,
            output_bytes: usize::MAX,
        }
    }
}

/// A record that is parsed and waits for [`Task::process`].
pub struct Input {
    source: usize,
    record: Record,
    parsed: Result<Message, Fault>,
}

impl Input {
    /// The timestamp that the topology gives it; that of the record if it does not parse.
    pub fn timestamp(&self) -> i64 {
        self.parsed
            .as_ref()
            .map_or(self.record.timestamp.get(), |message| message.timestamp)
    }

    /// Its offset.
    pub fn offset(&self) -> i64 {
        self.record.offset.get()
    }
}

/// A store that can have a cache. The order of nodes puts upstream stores first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct CachedStore {
    /// The node that passes its updates on.
    node: usize,
    store: usize,
}

/// A punctuation that is due.
struct Punctuation {
    /// The node of its processor.
    node: usize,
    timer: Timer,
    time: i64,
}

/// The operators of one subtopology at work on one partition.
///
/// A future of a task must run to its end. After an error, or after a future was dropped, the task
/// and the changes of its stores since the last commit must be discarded.
pub struct Task {
    plan: Arc<Plan>,
    operators: Arc<[Operator]>,
    pub(crate) context: Context,
    processors: BTreeMap<usize, Box<dyn AnyProcessor>>,
    /// Upstream first.
    cached: Vec<CachedStore>,
    options: TaskOptions,
    /// The clock whose punctuations are due when the stack is empty.
    punctuating: Option<Clock>,
    flushing: bool,
    busy: bool,
}

impl Task {
    /// Creates the task of a partition. `open` gives it each store of the subtopology, restored,
    /// and then each global store.
    ///
    /// # Panics
    ///
    /// If the topology has no such subtopology.
    pub fn new(
        topology: &Topology,
        subtopology: usize,
        partition: i32,
        open: &mut dyn FnMut(&StoreSpec) -> Box<dyn Store>,
        options: TaskOptions,
    ) -> Task {
        let plan = topology.plan.clone();
        let part = &plan.subtopologies[subtopology];

        // Operators refer to stores by their position in the plan. The stores of other
        // subtopologies stay empty.
        let mut stores = Vec::new();
        for spec in &plan.stores {
            stores.push(State::new(spec.clone(), Box::new(MemoryStore::default())));
        }

        let mut cached = Vec::new();
        for spec in part.stores.iter().chain(&plan.global_stores) {
            let is_same = |other: &Arc<StoreSpec>| other.used && other.name == spec.name;
            let Some(index) = plan.stores.iter().position(is_same) else {
                continue;
            };

            stores[index].raw = open(spec);
            options.progress.apply(&mut stores[index]);
            if let Some(node) = spec.cached_for {
                cached.push(CachedStore { node, store: index });
            }
        }
        cached.sort_unstable();

        let mut context = Context {
            plan: plan.clone(),
            subtopology,
            partition,
            stores,
            buffers: BTreeMap::new(),
            timers: Timers::default(),
            stream_time: options.progress.stream_time,
            wall_clock: options.wall_clock,
            current: None,
            traced: None,
            node: 0,
            stack: Vec::new(),
            emitted: Vec::new(),
            outputs: Vec::new(),
            output_bytes: 0,
            counters: Counters::default(),
            last_warning: None,
            limits: Arc::default(),
            scratch: Vec::new(),
            arena: BytesMut::new(),
        };

        let mut processors = BTreeMap::new();
        for &node in &part.nodes {
            if let Operator::Processor(create) = &topology.operators[node] {
                context.node = node;
                processors.insert(node, create(&mut context));
            }
        }

        let limit = options.cache_bytes;
        let mut task = Task {
            plan,
            operators: topology.operators.clone(),
            context,
            processors,
            cached,
            options,
            punctuating: None,
            flushing: false,
            busy: false,
        };
        task.set_cache_limit(limit);
        task
    }

    /// Parses a record of the source at this position in
    /// [`Subtopology::sources`](crate::Subtopology::sources), and extracts its timestamp. Errors
    /// are handled when it is processed.
    ///
    /// # Panics
    ///
    /// If the subtopology has no such source.
    pub fn parse(&self, source: usize, record: Record) -> Input {
        let parsed = match &self.operators[self.source_node(source)] {
            Operator::Source(operator) => operator.parse(&record),
            _ => unreachable!("the sources of a subtopology are source nodes"),
        };
        Input {
            source,
            record,
            parsed,
        }
    }

    fn source_node(&self, source: usize) -> usize {
        self.plan.subtopologies[self.context.subtopology].sources[source].node
    }

    /// Processes a record, then runs the punctuations of stream time that are due, and flushes the
    /// cache if it is over its limit. `wall_clock` is in milliseconds since 1970.
    pub async fn process(&mut self, input: Input, wall_clock: i64) -> Result<(), TaskError> {
        let node = self.source_node(input.source);
        let context = &mut self.context;
        context.node = node;
        context.wall_clock = wall_clock;
        context.current = Some((input.source, input.record));
        context.counters.processed += 1;

        let source = &self.plan.subtopologies[context.subtopology].sources[input.source];
        if let Some(trace) = &self.plan.options.tracer
            && source.repartition.is_some()
            && let Ok(message) = &input.parsed
        {
            context.traced = trace(&source.topic, message);
        }

        match input.parsed {
            Ok(message) if message.timestamp < 0 => {
                context.skip(Skip::InvalidTimestamp(message.timestamp))
            }
            Ok(message) => {
                context.stream_time = context.stream_time.max(message.timestamp);
                context.emit(message);
                context.forward(node);
                self.punctuating = Some(Clock::StreamTime);
            }
            Err(fault) => self.handle(fault)?,
        }
        self.resume().await
    }

    /// Runs the wall-clock punctuations that are due at this time.
    pub async fn punctuate(&mut self, wall_clock: i64) -> Result<(), TaskError> {
        self.context.wall_clock = wall_clock;
        self.punctuating = Some(Clock::WallClock);
        self.resume().await
    }

    /// When the next wall-clock punctuation is due.
    pub fn next_punctuation(&self) -> Option<i64> {
        self.context.timers.next(Clock::WallClock)
    }

    /// Writes the updates in the cache to the stores, and passes them on. It must precede each
    /// commit.
    pub async fn flush(&mut self) -> Result<(), TaskError> {
        self.flushing = true;
        self.resume().await
    }

    /// Whether the last call stopped at [`TaskOptions::output_bytes`]. Then only `drain` and
    /// `resume` may follow, and no commit, until this is false.
    pub fn is_busy(&self) -> bool {
        self.busy
    }

    /// Continues the work of a busy task.
    pub async fn resume(&mut self) -> Result<(), TaskError> {
        loop {
            self.busy = self.context.output_bytes > self.options.output_bytes;
            if self.busy {
                return Ok(());
            }

            if self.context.stack.is_empty() {
                // The record is done, so later errors and warnings must not name it.
                self.context.current = None;
                self.context.traced = None;
            }

            // Records come first, then punctuations, and then the flush of the cache.
            let result = if let Some(step) = self.context.stack.pop() {
                self.run_step(step).await
            } else if let Some(punctuation) = self.take_due_punctuation() {
                self.run_punctuation(punctuation).await
            } else if let Some(cached) = self.store_to_flush() {
                self.flush_one_update(cached).await
            } else {
                return Ok(());
            };
            if let Err(fault) = result {
                self.handle(fault)?;
            }

            self.context.forward(self.context.node);
        }
    }

    async fn run_step(&mut self, step: Step) -> Result<(), Fault> {
        let context = &mut self.context;
        context.node = step.node;
        let operator = &self.operators[step.node];
        if !step.resumed && operator.may_write_stores() {
            context.prepare_stores(step.message.timestamp)?;
        }

        match operator {
            Operator::Processor(_) => match self.processors.get_mut(&step.node) {
                Some(processor) => processor.process(context, step.message).await,
                None => Ok(()),
            },
            _ if step.resumed => operator.resume(context, step.message).await,
            _ => operator.process(context, step.message).await,
        }
    }

    async fn run_punctuation(&mut self, punctuation: Punctuation) -> Result<(), Fault> {
        let Punctuation { node, timer, time } = punctuation;
        self.context.node = node;
        let Some(processor) = self.processors.get_mut(&node) else {
            return Ok(());
        };
        processor.punctuate(&mut self.context, timer, time).await
    }

    async fn flush_one_update(&mut self, cached: CachedStore) -> Result<(), Fault> {
        self.context.node = cached.node;
        let has_children = !self.plan.nodes[cached.node].children.is_empty();
        let state = &mut self.context.stores[cached.store];
        let update = state.flush_next(has_children).await;

        // The origin is set first, so that an error names it too.
        self.context.traced = state.flushing_origin();
        self.context.emitted.extend(update?);
        Ok(())
    }

    /// The next punctuation that is due. When none is left, the task stops `punctuating`.
    fn take_due_punctuation(&mut self) -> Option<Punctuation> {
        let clock = self.punctuating?;
        let time = match clock {
            Clock::StreamTime => self.context.stream_time,
            Clock::WallClock => self.context.wall_clock,
        };

        let Some((timer, node)) = self.context.timers.take_due(clock, time) else {
            self.punctuating = None;
            return None;
        };
        Some(Punctuation { node, timer, time })
    }

    /// The first store with cached updates, if a flush is due. A flush goes on until all caches are
    /// empty.
    fn store_to_flush(&mut self) -> Option<CachedStore> {
        if !self.flushing && self.cache_bytes() <= self.options.cache_bytes {
            return None;
        }

        let stores = &self.context.stores;
        let next = self
            .cached
            .iter()
            .find(|cached| stores[cached.store].is_dirty());
        self.flushing = next.is_some();
        next.copied()
    }

    /// Counts an error, and applies the error policy.
    #[cold]
    fn handle(&mut self, fault: Fault) -> Result<(), TaskError> {
        let context = &mut self.context;
        let error = TaskError {
            kind: fault.kind,
            message: fault.message.into(),
            operator: self.plan.nodes[context.node].name.clone(),
            origin: context.origin(),
        };

        match error.kind {
            ErrorKind::Deserialization => context.counters.deserialization_errors += 1,
            ErrorKind::Processing => context.counters.processing_errors += 1,
            ErrorKind::Serialization => context.counters.serialization_errors += 1,
            ErrorKind::Store => {}
        }

        match self.options.on_error.action(error.kind) {
            OnError::Fail => return Err(error),
            OnError::Continue => context.warn(format!("{error}; the record is skipped")),
            OnError::DeadLetter(topic) => {
                reachable!("streams: a record goes to the dead-letter topic");
                let mut letter = dead_letter(context, topic.clone(), fault.is_refusal);
                letter.headers.extend(error.headers());

                context.warn(format!("{error}; the record is sent to {topic}"));
                context.counters.dead_letters += 1;
                context.output(letter);
            }
        }

        Ok(())
    }

    /// Takes the records for sink, repartition and dead-letter topics, in order.
    pub fn drain(&mut self) -> std::vec::Drain<'_, Output> {
        self.context.output_bytes = 0;
        self.context.outputs.drain(..)
    }

    /// Changes [`TaskOptions::cache_bytes`]. A lower limit holds after the next call of `process`
    /// or `flush`.
    pub fn set_cache_limit(&mut self, bytes: usize) {
        self.options.cache_bytes = bytes;
        if bytes > 0 && !self.busy {
            for cached in &self.cached {
                self.context.stores[cached.store].enable_cache(self.options.hash_seed);
            }
        }
    }

    /// From now on, a record that an output topic or a changelog would refuse is a serialization
    /// error.
    pub fn set_limits(&mut self, limits: &Arc<LimitsByTopic>) {
        if Arc::ptr_eq(&self.context.limits, limits) {
            return;
        }

        for state in &mut self.context.stores {
            let changelog = state.spec.changelog.as_ref();
            state.limits = changelog
                .and_then(|changelog| limits.get(&changelog.topic))
                .copied()
                .unwrap_or_default();
        }

        self.context.limits = limits.clone();
    }

    /// Ends the task, and returns its stores by name. Updates in the cache are lost unless `flush`
    /// came first.
    pub fn into_stores(self) -> BTreeMap<String, Box<dyn Store>> {
        let mut stores = BTreeMap::new();
        for state in self.context.stores {
            if state.spec.used {
                stores.insert(state.spec.name.clone(), state.raw);
            }
        }
        stores
    }

    /// The memory that the cache holds.
    pub fn cache_bytes(&self) -> usize {
        self.cached
            .iter()
            .map(|cached| self.context.stores[cached.store].cache_bytes())
            .sum()
    }

    /// The latest timestamp of any record that was processed; -1 if there was none.
    pub fn stream_time(&self) -> i64 {
        self.context.stream_time
    }

    /// What a commit must store with the offsets.
    pub fn progress(&self) -> Progress {
        Progress::of(self.context.stream_time, &self.context.stores)
    }

    /// What the task has done.
    pub fn counters(&self) -> &Counters {
        &self.context.counters
    }

    /// The last warning that it logged about a record that it skipped.
    pub fn last_warning(&self) -> Option<&str> {
        self.context.last_warning.as_deref()
    }
}

/// A dead letter for the record that is processed, or else for the update that is flushed.
fn dead_letter(context: &Context, topic: TopicName, is_refusal: bool) -> Output {
    let mut letter = Output {
        topic,
        key: None,
        value: None,
        timestamp: context.wall_clock,
        headers: Vec::new(),
        partition: None,
        partition_key: None,
    };
    if is_refusal {
        // The topic for dead letters would probably refuse the record too.
        return letter;
    }

    if let Some((_, record)) = context.current.clone() {
        letter.key = record.key;
        letter.value = record.value;
        letter.timestamp = record.timestamp.get();
        letter.headers = record.headers;
    } else if let Some(update) = context.stores.iter().find_map(State::flushing) {
        letter.key = Some(update.key);
        letter.value = update.value;
        letter.timestamp = context.stream_time;
    }

    if letter.timestamp < 0 {
        letter.timestamp = context.wall_clock;
    }
    letter
}
