//! A connector that reads changes from MySQL.
//!
//! It has the class name, keys and events of Debezium's MySQL connector. The JDBC connectors build on
//! its [`connection`].

mod binlog;
pub mod connection;
mod definition;
#[doc(hidden)]
pub mod fuzz;
mod source;
mod sql;

use std::sync::Arc;

use milena_connect_api::{Plugin, Validator};

/// The connectors of this crate.
pub fn plugins() -> Vec<Plugin> {
    vec![source::plugin()]
}

/// The further checks of [`plugins`].
pub fn validators() -> Vec<Arc<dyn Validator>> {
    vec![Arc::new(source::SourceValidator)]
}
