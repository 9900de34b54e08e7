//! The log of one partition on a [`milena_runtime::Disk`], in Kafka's file formats.
//!
//! A log has one writer, [`Log`] (`write/`), whose data the [`Committer`] syncs. Readers use an
//! immutable [`LogView`] (`read/`) and never wait. `open/` recovers a log after a crash. The rules
//! are in pure modules: [`epochs`], [`producers`], [`index`], [`roll`], [`retention`], [`recovery`]
//! and [`damage`].
//!
//! # Durability
//!
//! 1. Data counts as durable only after its file was synced, and the records of a new segment only
//!    after the segment's directory entry was synced too (KAFKA-3968). [`Unsynced`] contains both,
//!    and [`Committer`] syncs both.
//! 2. After any I/O error the log stays fenced (KAFKA-10778). The exception is a full disk: the
//!    append is undone durably and rejected ([`AppendError::NoSpace`]). A failed fsync is never
//!    retried. The process must open the directory again, which runs recovery.
//! 3. [`Log::open_with`] keeps a prefix of the appended records that contains everything that was
//!    synced.
//! 4. A log that uses a [`journal`] may have small appends synced there instead. They are written to
//!    their segments before the log is opened, so all that follows holds for them too.
//!
//! # Recovery
//!
//! The bytes of a log do not show whether a crash tore a write or whether synced data was corrupted
//! later. Sectors reach the disk in any order, so after a crash intact batches may follow a torn
//! one although all synced data is fine. That is why Kafka's `recovery-point-offset-checkpoint` is
//! needed: it has the offset up to which each log was synced ([`RecoveryPoints`]). The
//! [`Committer`] raises a recovery point. A truncation first lowers it and writes the checkpoint. A
//! recovery point cannot be raised in any other way: a submission counts when its commit has
//! succeeded, in the order of [`Log::take_unsynced`]. If a submission is lost or fails, the log
//! cannot be closed cleanly. A failed sync has the same effect on the whole directory.
//!
//! - Everything below the recovery point was synced and is not read again. Segments that end there
//!   are adopted (`adopt`): the shape of their index files is checked, and their last batch headers
//!   are read. The producers come from a snapshot, and the leader epochs from their checkpoint.
//!   These files are synced together with the records after the segment, so they are trusted only
//!   if something after the segment was synced too, or after a clean shutdown
//!   ([`RecoveryPoints::trust_clean_shutdown`]). The log is read from the first segment that fails
//!   a check. So opening reads what was not synced, and the segment where that starts from its
//!   newest resume point on (`write::resume_points`).
//! - A batch below the recovery point is damaged if it is missing, does not parse, fails its CRC or
//!   breaks the order of offsets. Nothing is truncated or changed, so that intact batches after it
//!   are kept. If its header still shows its offsets and the next batch follows, reads of these
//!   offsets fail ([`damage`]) and all others are served. If it is unclear how the log continues,
//!   the log is not opened ([`LogError::Damaged`]). Damage in segments that are not read when the
//!   log is opened is found by readers, which check the chain of headers (`chain`), and by the
//!   scrubber ([`scrub`]), which marks it ([`Log::mark_damaged`]).
//! - A crash cannot cause missing offsets between two complete batches of one segment. They are a
//!   hole, which readers skip, if the log is known to be compacted ([`LogConfig::compacted`]) or its
//!   batches show that (`open::holes`, `segment::witness`), and otherwise damage. Between segments,
//!   missing offsets are a hole only below the recovery point, because a crash may lose a segment.
//! - A batch with the right offset and an unknown magic value is damage wherever it is. A newer
//!   version writes such batches, a crash does not.
//! - Above the recovery point, the log is truncated at the first batch that is incomplete or not
//!   the next one, and the segments after it are removed. Intact batches after that point are
//!   dropped too, because they would leave a gap. They are counted in
//!   [`RecoveryReport::intact_beyond_cut`] and logged. Segments that a crash cannot leave there are
//!   set aside instead of deleted: those after the end of a cleanly closed log, those that start
//!   below the log's end, and those of an unknown version. Everything that was synced before the
//!   crash is complete, so it is before the truncation. In a log that was closed cleanly or has no
//!   recovery point, the truncated bytes are set aside too.
//! - The data that is kept above the recovery point is written again in place and synced before
//!   `open_with` returns. After a failed fsync, pages can be readable and count as clean although
//!   they are not on the disk, and a plain fsync by the next process would not write them. Such
//!   pages can disappear at any time, so only data that was read completely a second time is
//!   written, and a log that lost some in between is read again.
//! - [`Log::open_lazily`] syncs nothing for a log that ends at its recovery point and needs no
//!   repair. Its names and the length of its active segment are synced before its first change. A
//!   truncation leaves a marker file until it is durable, so that an interrupted one is repaired.
//!
//! One case stays ambiguous: a synced batch above the recovery point that is corrupted before
//! recovery reads it. Frequent flushes of the recovery points make this window small.

mod audit;
pub mod clean;
mod commit;
mod commit_queue;
mod commit_round;
mod config;
pub mod damage;
mod directory;
pub mod epochs;
mod error;
mod files;
mod folder;
pub mod journal;
mod lifecycle;
mod log;
pub mod names;
mod open;
pub mod producers;
mod read;
mod resume_point;
pub mod retention;
pub mod scrub;
mod segment;
mod write;

pub use audit::LogStep;
pub use commit::Committer;
pub use commit_round::Committed;
pub use config::LogConfig;
pub use directory::deletion_queue::{Deletion, DeletionQueue};
pub use directory::offset_checkpoint::{OffsetCheckpoint, UNREADABLE};
pub use directory::recovery_points::RecoveryPoints;
pub use directory::reserve::{RESERVE, RESERVE_BYTES, Reserve};
pub use directory::tail_space::TailSpace;
pub use error::{AppendError, LogError, ReadError, SyncFailed, is_no_space};
pub use files::{checkpoint, copied, meta_properties, partition_metadata};
pub use folder::LogFolder;
pub use journal::{Journal, JournalConfig};
pub use lifecycle::deletion;
pub use log::{Log, Unsynced};
pub use open::recovery;
pub use open::{LogFiles, RecoveryReport};
pub use read::closed::{ClosedSegment, SegmentShape};
pub use read::view::{FileSlice, LogView};
pub use retention::Retention;
pub use segment::{index, txn_index};
pub use write::append::{Appended, OFFSET_MAX};
pub use write::log_start::below_start;
pub use write::retain::Retained;
pub use write::roll;
pub use write::tail::CALM_AFTER;
pub use write::tiered::LocalRetention;
pub use write::truncate::Removal;
