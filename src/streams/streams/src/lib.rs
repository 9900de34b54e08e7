//! Stream processing on Kafka topics: what Kafka Streams is for Java. It runs against Milena and
//! against Apache Kafka 4.2 or newer.
//!
//! A [`Topology`] says what to compute; its types come from `milena-streams-core`. [`Streams`] runs
//! it, together with all other instances of the same application. `examples/` has complete
//! programs.
//!
//! # Example
//!
//! This application counts the words in the topic `lines`, and writes each new count to
//! `word-counts`. Both topics must exist.
//!
//! ```no_run
//! use milena_client::Client;
//! use milena_streams::{Builder, Serde, Streams, StreamsConfig};
//!
//! async fn count_words(client: &Client) -> Result<(), Box<dyn std::error::Error>> {
//!     let builder = Builder::new("word-count");
//!     builder
//!         .stream("lines", Serde::string(), Serde::string())
//!         .flat_map_values(|line| Vec::from_iter(line.split_whitespace().map(str::to_lowercase)))
//!         .group_by(|_, word| word.clone())
//!         .count("counts")
//!         .to_stream()
//!         .to("word-counts");
//!     let topology = builder.build()?;
//!
//!     let mut config = StreamsConfig::default();
//!     config.set("processing.guarantee", "exactly_once_v2")?;
//!
//!     let streams = Streams::start(client, topology, config).await?;
//!     streams.until_stopped().await?;
//!     Ok(())
//! }
//! ```
//!
//! [`TestDriver`] runs a topology in a test, without a cluster.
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
pub use milena_client::{
    Client, ClientError, CommittedOffset, CommittedOffsets, HostPort, OffsetReset,
    SecuritySettings, TaskId, TopicPartition, TransactionError,
};
pub use milena_runtime::OffLane;
pub use milena_streams_core::*;
pub use query::{Holders, Lookup, StorePartition};
pub use reset::Reset;
#[doc(hidden)]
pub use state::StoreEntries;
pub use streams::Streams;
