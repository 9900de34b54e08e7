//! The crate's integration tests, as one program so that their support code is compiled once.

#![allow(clippy::disallowed_types, reason = "tests use plain locks")]

mod cluster;
mod crash;
mod kafka_files;
mod lifecycle;
mod snapshots;
mod support;
