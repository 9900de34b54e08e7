//! The changes that the writer makes to an open log: appends, truncations, and the deletion of old
//! records.

pub(crate) mod append;
pub(crate) mod compacted_transactions;
mod confirm_age;
mod discard;
mod follower_append;
mod journaling;
pub(crate) mod log_start;
mod prepare;
mod replace;
mod replay;
pub(crate) mod resume_points;
pub(crate) mod retain;
pub mod roll;
pub(crate) mod snapshots;
pub(crate) mod tail;
pub(crate) mod tiered;
pub(crate) mod tiered_restart;
pub(crate) mod truncate;
