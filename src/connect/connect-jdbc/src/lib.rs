//! Connectors that poll tables and write to them, with the keys of the JDBC connectors.
//!
//! Each class serves both Postgres and MySQL; `connection.url` decides.

mod mysql_parameters;
mod mysql_url;
mod sink;
mod source;
mod time;
mod vendor;

use std::sync::Arc;

use milena_connect_api::{Plugin, Validator};
use milena_connect_changes::tables::keys::Flavor;
use milena_connect_changes::tables::plugin;

use crate::sink::ByUrl;

/// Confluent's comes first, so that the short name `JdbcSinkConnector` means that one.
const SINKS: [Flavor; 3] = [Flavor::Confluent, Flavor::Debezium, Flavor::Aiven];

/// The two sources and the three sinks.
///
/// `milena-connect-postgres` has two of these sinks too, for Postgres alone. A worker needs only one
/// plugin of each class.
pub fn plugins() -> Vec<Plugin> {
    let mut plugins = Vec::from(source::CLASSES.map(source::plugin));
    plugins.extend(SINKS.map(plugin::plugin::<ByUrl>));
    plugins
}

/// The further checks of [`plugins`].
pub fn validators() -> Vec<Arc<dyn Validator>> {
    let mut validators = Vec::from(source::CLASSES.map(source::validator));
    validators.extend(SINKS.map(plugin::validator::<ByUrl>));
    validators
}
