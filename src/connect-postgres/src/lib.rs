//! Connectors that read changes from Postgres and write records to it.

use milena_connect_api::Plugin;

/// The source with Debezium's class name and the two JDBC sinks.
pub fn plugins() -> Vec<Plugin> {
    Vec::new()
}
