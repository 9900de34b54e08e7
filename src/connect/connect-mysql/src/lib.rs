//! A connector that reads changes from MySQL.

pub mod connection;

use std::sync::Arc;

use milena_connect_api::{Plugin, Validator};

/// The connectors of this crate.
pub fn plugins() -> Vec<Plugin> {
    Vec::new()
}

/// The further checks of [`plugins`].
pub fn validators() -> Vec<Arc<dyn Validator>> {
    Vec::new()
}
