//! Connectors that read changes from Postgres and write records to it.
//!
//! They have the class names, keys, events and offsets of Debezium's Postgres connector and of the
//! JDBC sinks.

mod sink;
mod source;
mod tls;

// The JDBC source in `milena-connect-jdbc` builds on these.
#[doc(hidden)]
pub mod calendar;
#[doc(hidden)]
pub mod connection;
#[doc(hidden)]
pub mod frame;
#[doc(hidden)]
pub mod url;

use std::sync::Arc;

use milena_connect_api::{Plugin, Validator};
use milena_connect_changes::tables::keys::{Flavor, invalid, unsupported};
use milena_connect_changes::tables::value::{integer, to_hex};
use milena_connect_changes::tables::{plugin, unavailable};
use postgres_protocol::escape::escape_identifier;
pub use sink::Postgres;
#[doc(hidden)]
pub use source::decode_untrusted;

/// The source and the two sinks.
pub fn plugins() -> Vec<Plugin> {
    vec![
        source::plugin(),
        plugin::plugin::<Postgres>(Flavor::Confluent),
        plugin::plugin::<Postgres>(Flavor::Debezium),
    ]
}

/// The further checks of [`plugins`].
pub fn validators() -> Vec<Arc<dyn Validator>> {
    vec![
        plugin::validator::<Postgres>(Flavor::Confluent),
        plugin::validator::<Postgres>(Flavor::Debezium),
        Arc::new(source::SourceValidator),
    ]
}

fn qualified(schema: &str, table: &str) -> String {
    format!("{}.{}", escape_identifier(schema), escape_identifier(table))
}
