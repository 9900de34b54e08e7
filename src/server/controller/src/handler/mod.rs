//! The requests that each controller answers itself, one file per API. Decisions and requests to the metadata
//! log are elsewhere.

pub(crate) mod api_versions;
pub(crate) mod describe_cluster;
pub(crate) mod describe_configs;
pub(crate) mod describe_security;
pub(crate) mod envelope;
pub(crate) mod sasl;
