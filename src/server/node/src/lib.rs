//! A node: a controller and a broker on one runtime. The simulator and the binary start the same
//! code, so it must use `milena_runtime` for all access to the outside world.

mod cluster_check;
mod controllers;
mod data_directory;
mod descriptors;
mod dynamic_settings;
mod error;
mod format;
mod founding;
mod listeners;
mod mirrors;
mod monitor;
mod node;
mod quorum;
mod rules;
mod sasl;
mod security;
mod service_principals;
pub mod services;
mod stopped;
mod tls_stores;

pub use data_directory::DirectoryError;
pub use error::StartError;
pub use format::{
    Format, FormatError, FormatOutcome, Formatted, Formatting, InitialController, format,
    format_new,
};
pub use founding::IfEmpty;
pub use monitor::{Monitor, ProcessMetrics};
pub use node::Node;
pub use security::check_security;
pub use stopped::StoppedNode;

/// The supported levels of `kraft.version`.
pub const KRAFT_VERSIONS: (i16, i16) = (0, 1);
