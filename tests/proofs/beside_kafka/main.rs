//! Tests beside Apache Kafka and its Java clients. They need Java, Maven and minutes, so only
//! `cargo xtask qualify` runs them.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "tests use real processes and files"
)]

mod directories;
mod drain;
mod lone_kafka;
mod migration;
mod quorum;
mod replication;
mod siege;
#[path = "../../binary/support/mod.rs"]
mod support;
mod takeover;
