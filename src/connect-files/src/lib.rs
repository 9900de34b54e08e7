//! Connectors that read and write files.

use milena_connect_api::Plugin;

/// The connectors of this crate.
pub fn plugins() -> Vec<Plugin> {
    Vec::new()
}
