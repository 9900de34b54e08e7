//! The requests of a mirror to its source and to its own cluster, the *target*. Brokers and commands
//! share them, and so do backups.
//!
//! A mirror never changes its source: it gets Metadata without topic creation, Fetch, ListOffsets, and
//! requests that describe settings, groups and ACLs.

pub mod acls;
pub mod backups;
pub mod control;
mod error;
pub mod groups;
pub mod session;
pub mod source;
pub mod topics;

pub use error::{Error, Result, check, incomplete};
