//! The journal of a log directory: one file that makes small appends to many logs durable with one
//! cheap sync. It is cheap because the file's blocks were written before, so that the sync changes
//! nothing in the file system's own records.
//!
//! A commit copies the new bytes into the journal, with their place in the segment, and syncs only the
//! journal. A busy log keeps them in memory meanwhile (`tail`). The segments are written and synced in
//! the background (`upkeep`), and then that part of the journal is used again. After a crash, `recover`
//! writes the bytes to their places, before any log is opened.
//!
//! # Rules
//!
//! 1. **A recovery point rises only with a sync of segments.** A failed sync of either kind fences
//!    the directory, and frees nothing.
//! 2. **An entry counts only while its log's marker exists** (`marker`). Whatever changes bytes that
//!    the journal may hold first syncs the segments and removes the marker, durably: a truncation, a
//!    cleaning, closing the log. A deleted log takes its marker along. Apache Kafka and earlier
//!    releases delete the marker when they load the log, so a replay never overwrites what they
//!    wrote.
//! 3. **A journal that is missing or damaged means lost records** for every log with a marker
//!    (`lost`).
//! 4. **Nothing waits for room.** If the journal is full, a commit syncs the segments.
//! 5. **Two syncs of one file never overlap.** Linux reports a failed write-back only once for each
//!    descriptor. One sync could take the error, and the other acknowledge the lost data. So each log has
//!    a turn. A task that needs several takes them in the order of their writers' ids.
//! 6. **Only the active segment of a log with a marker has a tail** (`tail`).
//! 7. **No entry is dropped in silence.** Kafka refuses a log with a marker. If the marker is taken
//!    away all the same, the records that the log lacks are reported and kept (`bypassed`). The
//!    entries of a log that was moved by hand follow it (`absent`), or are kept until it is back
//!    (`waiting`). Only a folder that the node has renamed shows that a log was deleted.
//!
//! One case stays ambiguous, as in the log itself: if the newest groups are corrupted before they
//! are replayed, they look like the torn end that a crash leaves.

mod absent;
mod bypassed;
mod file;
pub mod format;
mod handle;
mod lost;
pub(crate) mod marker;
mod recover;
mod replay;
mod returned;
mod ring;
pub(crate) mod tail;
mod tail_memory;
mod upkeep;
mod waiting;

pub use handle::{Journal, JournalConfig};
pub use marker::{GUARD, is_marker, is_marker_file};
pub use {file::JOURNAL, lost::LOST_LOGS};
