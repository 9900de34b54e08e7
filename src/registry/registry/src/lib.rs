//! A Schema Registry with Confluent's REST API and topic formats. It reaches brokers only as a
//! client, so it also runs beside Apache Kafka.
//!
//! Two pure cores turn a request into records and a reply: `schemas`, and `keys` for encryption
//! keys. `store` runs a core over its topic. State changes only when records are read back from the
//! topic, and a decision is stored only at the offset at which it was made, so any number of
//! instances can share the topic.

mod call;
mod contract;
mod error;
mod keys;
mod machine;
mod metrics;
mod rule;
mod schemas;
mod service;
mod store;
mod subject;
#[cfg(test)]
mod tests;
mod topic;

pub use service::Registry;
pub use topic::UnusableTopic;
