//! Topologies, operators and state stores of Milena Streams, and a driver that runs them in tests. There is no I/O here:
//! `milena-streams` runs a topology against a cluster.
//!
//! A [`Builder`] makes a [`Topology`]. A [`Task`] runs one of its subtopologies on one partition, with stores that its
//! caller supplies as [`Store`]s. Internal topics have the names and formats of Kafka Streams.

mod data;
mod driver;
mod dsl;
mod error;
mod fields;
mod operator;
mod processor;
mod serdes;
mod store;
mod task;
mod topology;
mod window;

pub use data::{Data, StreamRecord};
pub use driver::{DriverError, TestDriver};
pub use dsl::{
    Branches, Buffer, Builder, Cogroup, ForeignKeyJoin, Function, GlobalTable, GroupedStream, GroupedTable,
    Materialized, Repartitioned, Stream, Table, Unmerged, Unwindowed, Windowing,
};
pub use error::{BoxError, ErrorKind, Origin, QueryError, StoreError, TaskError, TopologyError};
pub use milena_batch::Header;
pub use processor::{
    Clock, KeyValueStore, Processor, ProcessorContext, Schedule, SessionStore, StoreHandle, Timer,
    WindowStore,
};
pub use serdes::{Format, Serde};
pub use store::{
    Changelog, ChangelogRecord, Entry, KeyValueView, MemoryStore, Read, SessionView, Store, StoreSpec,
    WindowView,
};
pub use task::{
    Counters, ErrorPolicy, Input, LimitsByTopic, OnError, Output, Progress, Task, TaskOptions, TopicLimits,
};
pub use topology::{Repartition, Source, Subtopology, Topology};
pub use window::{
    JoinWindows, SessionWindows, SlidingWindows, TimeWindows, WINDOWS_PER_RECORD_MAX, Window, Windowed,
};
