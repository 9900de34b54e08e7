//! Stream processing on Kafka topics: what Kafka Streams is for Java. It runs against Milena and
//! against Apache Kafka 4.2 or newer.
//!
//! A [`Topology`] says what to compute; its types come from `milena-streams-core`. [`Streams`] runs
//! it, together with all other instances of the same application. `examples/` has complete
//! programs.
//!
//! # Inside
//!
//! Each `thread` is a member of the application's streams group (`membership`). It starts the tasks
//! that it is given (`restore`), feeds them records (`fetcher`) and commits their output,
//! changelogs and offsets together. The stores (`state`) belong to the instance. Everything goes
//! through `milena-runtime`, so it also runs in the simulator.

mod backlog;
mod config;
mod control;
mod error;
mod fetcher;
mod instance;
mod limits;
#[cfg(doctest)]
mod manual;
mod membership;
mod metrics;
mod query;
mod reset;
mod restore;
mod state;
mod streams;
mod thread;
mod topics;

pub use backlog::until_caught_up;
pub use config::{Guarantee, Handler, StreamsConfig};
pub use error::StreamsError;
pub use metrics::{Metrics, Role, Status, StoreMetrics, TaskMetrics};
pub use milena_streams_core::*;
pub use query::{Holders, Lookup, StorePartition};
pub use reset::Reset;
pub use streams::Streams;
