//! Where the settings of a node come from: its file, its environment, its flags and configuration
//! providers.

pub(crate) mod environment;
pub(crate) mod node_settings;
pub(crate) mod properties;
pub(crate) mod providers;
