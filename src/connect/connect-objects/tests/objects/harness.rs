//! A task with a bucket in memory, and what the worker does for it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use milena_connect_api::{
    BoxFuture, Config, Context, Data, Open, Origin, PlannedWrite, Plugin, Record, Result, Runtime,
    Sink, SinkPartition, SinkRecord, StagedSink,
};
use milena_connect_convert::PlainJson;
use milena_runtime::{
    ObjectInfo, ObjectStore, ObjectStores, Shared, StoreLocation, StoreResult, Upload,
};
use milena_world::SteppedWorld;

pub type Objects = BTreeMap<String, Bytes>;

/// The bucket of one task. It has only what that task has written.
#[derive(Clone)]
struct Memory(Arc<Shared<Objects>>);

impl ObjectStores for Memory {
    fn open(&self, _: &StoreLocation) -> StoreResult<Arc<dyn ObjectStore>> {
        Ok(Arc::new(self.clone()))
    }
}

impl ObjectStore for Memory {
    fn put<'a>(&'a self, key: &'a str, content: Bytes) -> BoxFuture<'a, StoreResult<()>> {
        self.0
            .with_now(|objects| objects.insert(key.to_owned(), content));
        Box::pin(async { Ok(()) })
    }

    fn directories<'a>(&'a self, _: &'a str) -> BoxFuture<'a, StoreResult<Vec<String>>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    fn upload<'a>(&'a self, _: &'a str) -> BoxFuture<'a, StoreResult<Box<dyn Upload>>> {
        panic!("these objects are small")
    }

    fn get<'a>(&'a self, _: &'a str, _: Option<Range<u64>>) -> BoxFuture<'a, StoreResult<Bytes>> {
        panic!("the sink reads no object")
    }

    fn list<'a>(&'a self, _: &'a str) -> BoxFuture<'a, StoreResult<Vec<ObjectInfo>>> {
        panic!("the sink lists no objects")
    }

    fn delete<'a>(&'a self, _: &'a str) -> BoxFuture<'a, StoreResult<()>> {
        panic!("the sink deletes no object")
    }
}

pub fn plugin() -> Plugin {
    milena_connect_objects::plugins().remove(0)
}

/// A valid configuration, changed by `changes`: words such as `flush.size=3`. A `*` at the start of
/// a value stands for the package of its class.
pub fn config(changes: &str) -> Config {
    let base = "s3.bucket.name=lake store.url=http://127.0.0.1:1 aws.access.key.id=id \
                aws.secret.access.key=secret format.class=*json.JsonFormat flush.size=1000";

    let mut config = Config::default();
    for word in base.split_whitespace().chain(changes.split_whitespace()) {
        let (key, value) = word.split_once('=').unwrap();
        let package = match key {
            "format.class" => "io.confluent.connect.s3.format.",
            _ => "io.confluent.connect.storage.partitioner.",
        };
        config.0.insert(key.to_owned(), value.replace('*', package));
    }
    config.with_defaults(&plugin().keys)
}

pub fn json(text: &str) -> Data {
    Data::schemaless(PlainJson::read(text).unwrap())
}

/// A record of `orders-0`.
pub fn record(offset: i64, value: Data) -> SinkRecord {
    SinkRecord {
        record: Record::new("orders", Data::default(), value),
        origin: Origin {
            topic: "orders".into(),
            partition: 0,
            offset,
        },
    }
}

pub fn partition() -> SinkPartition {
    SinkPartition::from(&record(0, Data::default()).origin)
}

pub struct Task<'w> {
    world: &'w SteppedWorld,
    sink: Box<dyn Sink>,
    memory: Memory,
}

impl<'w> Task<'w> {
    pub fn open(world: &'w SteppedWorld, changes: &str) -> Task<'w> {
        Task::of(world, &plugin(), config(changes))
    }

    pub fn of(world: &'w SteppedWorld, plugin: &Plugin, config: Config) -> Task<'w> {
        let memory = Memory(Arc::new(world.runtime().shared(Objects::new())));
        let context = Context {
            runtime: Runtime {
                objects: Arc::new(memory.clone()),
                ..world.runtime()
            },
            connector: "archive".to_owned(),
            task: 0,
            tasks: 1,
            config,
            offsets: Vec::new(),
        };

        let Open::Sink(open) = plugin.open else {
            panic!("the plugin is a sink");
        };
        let sink = world.run(open(context)).unwrap();
        Task {
            world,
            sink,
            memory,
        }
    }

    pub fn staged(&mut self) -> &mut dyn StagedSink {
        self.sink.staged().unwrap()
    }

    pub fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        self.world.run(self.sink.put(records))
    }

    /// Does a write, and returns its objects.
    pub fn write(&mut self, planned: &PlannedWrite) -> Objects {
        let world = self.world;
        world.run(self.staged().write(planned)).unwrap();
        self.memory.0.with_now(std::mem::take)
    }

    /// The objects of all writes that are due.
    pub fn write_due(&mut self) -> Objects {
        let mut objects = Objects::new();
        while let Some(planned) = self.staged().next_write() {
            objects.extend(self.write(&planned));
        }
        objects
    }

    /// Writes all that the task holds.
    pub fn drain(&mut self) -> Objects {
        self.staged().drain(&partition());
        self.write_due()
    }
}

/// The objects that `values` give, from offset 0 on.
pub fn objects_of(changes: &str, values: impl IntoIterator<Item = Data>) -> Result<Objects> {
    let world = SteppedWorld::new();
    let mut task = Task::open(&world, changes);
    for (offset, value) in (0..).zip(values) {
        task.put(&[record(offset, value)])?;
    }
    Ok(task.drain())
}
