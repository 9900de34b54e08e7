//! The Schema Registry, Connect, the SQL server, the REST proxy and the console: the commands that
//! run them, and how `milena serve` keeps them running as its children. `milena test-broker` runs
//! them beside a temporary broker.
//!
//! Users select loggers by name, so each `LOGGER` here lies below the binary's `milena::`.

#![cfg_attr(
    not(all(feature = "connect", feature = "sql")),
    allow(dead_code, reason = "some shared parts serve only Connect or SQL")
)]

pub mod backup;
pub mod child;
mod child_metrics;
#[cfg(feature = "connect")]
pub mod connect;
#[cfg(feature = "console")]
pub mod console;
pub mod demo;
pub mod first_topics;
pub mod monitor;
mod node_login;
#[cfg(feature = "connect")]
mod own_secrets;
#[cfg(feature = "registry")]
pub mod registry;
#[cfg(feature = "rest")]
pub mod rest_proxy;
#[cfg(feature = "sql")]
pub mod sql_server;
#[cfg(feature = "sql")]
mod sql_state;
pub mod supervisor;
mod temporary;
pub mod test_broker;
pub mod usual_ports;
pub mod zookeeper;
