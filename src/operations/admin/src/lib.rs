//! The administration that the command line and the console share.
//!
//! Each module has the checks of input and the requests for one kind of resource. The caller shows
//! the preview, and decides who may make the change.

pub mod acls;
pub mod connectors;
pub mod dead_letters;
mod internal_topics;
pub mod keys;
pub mod migration;
pub mod offsets;
pub mod quotas;
pub mod records;
pub mod reply;
#[cfg(feature = "registry")]
pub mod schemas;
pub mod tiering;
pub mod topics;
pub mod users;
pub mod verdict;

pub use internal_topics::is_internal;
