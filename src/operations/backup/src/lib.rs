//! Works on object stores from outside a cluster.
//!
//! The [`writer`] saves a cluster in an [`Archive`], and the [`restorer`] brings it back as it was at
//! a checkpoint. A checkpoint is stored after all that it refers to, and none of that ever changes.
//! A [`rehearsal`] shows that it can be restored.
//!
//! [`restore`] and [`orphans`] work on the store of tiered storage instead: they restore a topic from
//! its segments, and remove the objects that nothing refers to.

mod archive;
pub mod catalogues;
mod error;
pub mod format;
pub mod history;
mod logins;
mod metadata_log;
pub mod orphans;
mod packs;
mod policies;
pub mod rehearsal;
pub mod restore;
pub mod restorer;
mod settings;
mod suspects;
mod tiered_error;
mod verification;
pub mod writer;

pub use archive::Archive;
pub use error::Error;
pub use tiered_error::TieredError;
pub use verification::{Verification, verify};
