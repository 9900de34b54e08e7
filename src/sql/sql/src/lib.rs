//! SQL over topics: ksqlDB's statements and REST API on Milena Streams, and queries on topics that
//! nothing has defined. It works with Milena and with Apache Kafka.
//!
//! - [`Server`] executes statements and runs the persistent queries of a service.
//! - [`Shell`] is a client. It runs queries itself, and sends other statements to a server.
//! - [`Sandbox`] runs statements in memory, for tests.
//!
//! # Inside
//!
//! The pure parts are the `catalogue`, the `plan` of a query with its topology, and the scanner in
//! `query`. A statement that changes the catalogue is tried on a copy (`prepare`), appended to the
//! `log`, and applied by every server that reads it there.

mod catalogue;
mod cluster;
mod error;
mod harmless;
mod insert;
mod log;
mod permissions;
mod plan;
mod prepare;
mod query;
mod sandbox;
mod server;
mod services;
mod settings;
mod shell;
mod source;
#[cfg(test)]
mod tests;

pub use error::Error;
pub use query::{Event, ResultColumn};
pub use sandbox::Sandbox;
pub use server::Server;
pub use settings::{QueriesFile, Session, Settings};
pub use shell::{SCRIPT_DEPTH_MAX, Shell, statements};
