//! Topologies, operators and state stores of Milena Streams, and a driver that runs them in tests.
//! There is no I/O here: `milena-streams` runs a topology against a cluster.
//!
//! A [`Builder`] makes a [`Topology`]. A [`Task`] runs one of its subtopologies on one partition,
//! with stores that its caller supplies as [`Store`]s. Internal topics have the names and formats
//! of Kafka Streams.

mod context;
mod data;
mod driver;
mod dsl;
mod error;
mod fields;
mod limits;
mod operator;
mod plan;
mod processor;
mod serdes;
mod store;
mod task;
mod topology;
mod window;

pub use bytes::Bytes;
pub use context::{Clock, Counters, ErrorPolicy, OnError, Output, Timer};
pub use data::{Data, StreamRecord};
pub use driver::{DriverError, TestDriver};
pub use dsl::{
    Branches, Buffer, Builder, Cogroup, ForeignKeyJoin, Function, GroupedStream, GroupedTable,
    Materialized, Repartitioned, Stream, Table, Unmerged, Unwindowed, Windowing,
};
pub use error::{BoxError, ErrorKind, Origin, QueryError, StoreError, TaskError, TopologyError};
pub use limits::{LimitsByTopic, TopicLimits};
pub use milena_batch::{Compression, Header, Record};
pub use milena_types::TopicName;
pub use plan::{Repartition, Source, Subtopology};
pub use processor::{
    GlobalTable, KeyValueStore, Processor, ProcessorContext, Schedule, SessionStore, StoreHandle,
    WindowStore,
};
pub use serdes::{Format, Serde};
pub use store::{
    Changelog, ChangelogRecord, Entry, KeyValueView, MemoryStore, Read, SessionView, Store,
    StoreSpec, WindowView,
};
pub use task::{Input, Progress, Task, TaskOptions};
pub use topology::Topology;
pub use window::{
    JoinWindows, SessionWindows, SlidingWindows, TimeWindows, WINDOWS_PER_RECORD_MAX, Window,
    Windowed,
};
