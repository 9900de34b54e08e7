//! Log compaction: keeps the newest record of each key, at its offset (Kafka's log cleaner).
//!
//! The rules are pure: what may be cleaned and which log is first (`range`), the newest offset of
//! each key (`keys`), the state of transactions (`transactions`), which records of a batch stay
//! (`filter`), and which segments are merged (`group`). `cleaning` reads and writes without
//! blocking the log's writer; only `swap` blocks it, for a few directory syncs. `resume` handles
//! the files that a crash left, after `check_swap` has checked that a cleaning made them.
//!
//! Never cleaned: the active segment, and records at or above the high watermark (KAFKA-13194) or
//! the first open transaction. Cleaning does not change the start and end offsets of a log. A
//! merged segment ends at the end of the last segment in its group: the last batch stays, even if
//! it is empty. Consumers do not get it ([`crate::FileSlice::has_empty_batches`]).

mod check_swap;
mod cleaning;
mod error;
mod filter;
mod group;
mod keys;
mod range;
pub(crate) mod resume;
mod swap;
mod throttle;
pub(crate) mod transactions;

pub use cleaning::{Cleaning, KeyMemory, TaskContext};
pub use error::CleanError;
pub use filter::{Cleaned, LastBatches};
pub use keys::{KeyOffsets, KeySecret};
pub use range::{CleanRules, DirtySection, SegmentFacts, dirtiest, measure};
pub(crate) use swap::CLEANED;
pub use swap::{NewSegment, SWAP};
pub use throttle::Throttle;
