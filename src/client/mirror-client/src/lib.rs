//! The requests of a mirror to its source and to its own cluster, the *target*. Brokers and commands
//! share them.
//!
//! Nothing here changes the source: it gets Metadata without topic creation, Fetch, ListOffsets, and
//! requests that describe settings, groups and ACLs.

pub mod acls;
pub mod control;
mod error;
pub mod groups;
pub mod source;
pub mod topics;

pub use error::{Error, Result};
