//! The typed configuration of a node: `server` is the whole, and the other files are its parts.

pub(crate) mod connections;
pub(crate) mod groups;
pub(crate) mod healing;
pub(crate) mod http;
pub(crate) mod quorum;
pub(crate) mod registry;
pub(crate) mod replication;
pub(crate) mod running;
pub(crate) mod server;
pub(crate) mod share;
pub(crate) mod telemetry;
pub(crate) mod transactions;
