//! A Connect worker: runs connectors for any Kafka cluster, with Kafka Connect's REST API, keys and
//! topics.
//!
//! [`Worker::start`] takes a [`WorkerConfig`] and the plugins that it may run. `examples/worker.rs`
//! is a whole program with a source of its own.
//!
//! # Inside
//!
//! Workers share only their topics (`store`) and a group (`group`); they never call each other. Any
//! of them answers a request (`rest`) and changes the configurations (`change`). The leader of the
//! group spreads the tasks (`assignment`), each worker runs its share (`supervisor`, `task`) and
//! publishes their states (`reporter`, `metrics`). These parts share an `Inner`: the topics, and what only
//! this worker knows (`local`). Connectors come from requests, so they reach only some files and
//! variables (`confinement`, `own_secrets`).

mod assignment;
mod change;
mod clients;
mod confinement;
mod failure;
mod group;
mod inner;
mod keys;
mod local;
mod metrics;
mod own_secrets;
mod plugins;
mod reporter;
mod rest;
mod secrets;
mod security;
mod settings;
mod store;
mod supervisor;
mod task;
#[cfg(test)]
mod tests;
mod topic_creation;
mod topic_pattern;
mod validate;
mod warnings;
mod worker;

pub use milena_access::ClusterLogin;
pub use milena_client::{HostPort, SecuritySettings};
pub use milena_config::{ConfigSources, Endpoint, Setting};
pub use milena_connect_api::{Plugin, Validator};
pub use milena_runtime::Runtime;
pub use own_secrets::OwnSecrets;
pub use settings::{StartError, WorkerConfig};
pub use worker::Worker;

const VERSION: &str = env!("CARGO_PKG_VERSION");
