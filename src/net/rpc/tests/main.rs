//! The crate's integration tests, as one program so that their support code is compiled once.

#![allow(clippy::disallowed_types, reason = "tests use plain locks")]

mod client;
mod connection_limits;
mod descriptors;
mod sasl_server;
mod secure_client;
mod secured;
mod server;
mod throttling;
