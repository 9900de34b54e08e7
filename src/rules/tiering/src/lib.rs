//! The rules of tiered storage (KIP-405): what lies in the store, what to copy and what to delete.
//!
//! Replaying the [`Record`]s of a partition gives its [`Catalogue`]. A [`Replica`] joins that with
//! a log, and makes the decisions: `copy`, `retention` and `removal`. None of them keeps state, so
//! a new leader decides as the old one would have.

mod catalogue;
mod copy;
mod deleted;
mod history;
mod lost_epochs;
pub mod quorums;
mod record;
mod removal;
mod removal_retries;
mod replica;
mod restore;
mod retention;
mod segment;

pub use catalogue::{Catalogue, Part};
pub use copy::CopyLag;
pub use history::History;
pub use quorums::OFFSETS_PER_QUORUM;
pub use record::{BadRecord, Change, METADATA_TOPIC, Record, metadata_partition};
pub use removal::{Reason, Removal};
pub use removal_retries::RemovalRetries;
pub use replica::{LocalSegment, Replica};
pub use restore::{RESTORED_EPOCH, newest_segment, restored_run};
pub use retention::Retention;
pub use segment::{RemoteSegment, SegmentId, SegmentState, Source};
