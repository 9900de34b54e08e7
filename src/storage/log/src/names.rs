//! The names of a log's files, as in Kafka. No I/O.

use milena_types::{Offset, PartitionIndex, TopicName, Uuid};

/// The file with the start offsets of the leader epochs.
pub const LEADER_EPOCH_CHECKPOINT: &str = "leader-epoch-checkpoint";
/// The file that confirms the start of a log that can be tiered. In storage format 5, only it had that
/// start.
pub const REMOTE_PART: &str = "remote-part-checkpoint";
/// The next content of [`REMOTE_PART`], while such a log restarted after records in the store.
pub const REMOTE_PART_NEXT: &str = "remote-part-checkpoint.next";
/// The file with the topic id.
pub const PARTITION_METADATA: &str = "partition.metadata";
/// An empty file that exists from before a truncation until that is durable. It is never synced:
/// it matters after a kill, which it survives. Kafka removes a file with this suffix at its start.
pub const TRUNCATING: &str = "truncation.deleted";
/// The file with the recovery points of all logs, at the root of the log directory.
pub const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
/// The file with the log start offsets, at the root of the log directory.
pub const LOG_STARTS: &str = "log-start-offset-checkpoint";
/// The file with the high watermarks, at the root of the log directory.
pub const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
/// A checkpoint with leader epochs in the place of offsets, which only a sidelined broker writes.
pub const SIDELINED_EPOCHS: &str = ".milena-sidelined-epochs";
/// The replicas that are moving to another log directory. Kafka ignores this file.
pub const REPLICA_MOVES: &str = ".milena-moves";
/// The file with the offsets up to which each log was cleaned, at the root of the log directory.
pub const CLEANER_OFFSETS: &str = "cleaner-offset-checkpoint";
/// The suffix of a deleted file that is not removed yet.
pub const DELETED_SUFFIX: &str = ".deleted";
/// The suffix of segment data that is no longer part of the log, but is kept for an operator.
pub const ASIDE_SUFFIX: &str = ".aside";
/// The suffix of the directory of a deleted log that is not removed yet.
pub const DELETED_DIR_SUFFIX: &str = "-delete";
/// The suffix of the directory of a log that no topic has.
pub const STRAY_DIR_SUFFIX: &str = "-stray";
/// The suffix of the directory of a log that is being copied from another log directory.
pub const FUTURE_DIR_SUFFIX: &str = "-future";
/// The maximum length of a directory name.
const NAME_LEN_MAX: usize = 255;
/// The file that identifies a log directory, at its root.
pub const META_PROPERTIES: &str = "meta.properties";

/// The kind of a segment's file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SegmentFile {
    /// Record batches.
    Log,
    /// Offset → position.
    Index,
    /// Timestamp → offset.
    TimeIndex,
    /// Transactions that were aborted.
    TxnIndex,
    /// The state of the producers before the offset in the file name.
    Snapshot,
    /// Older batches of the producers in the snapshot with the same name, so that retries of them
    /// are recognised. The snapshot has only the last batch of each. This file is specific to
    /// Milena; Kafka ignores it.
    Batches,
}

impl SegmentFile {
    /// The files that belong to a segment, in the order of removal. The snapshot goes before its
    /// `.batches`, so that a snapshot that reappears after a power loss still has them.
    pub const BESIDE: [SegmentFile; 5] = [
        SegmentFile::Index,
        SegmentFile::TimeIndex,
        SegmentFile::TxnIndex,
        SegmentFile::Snapshot,
        SegmentFile::Batches,
    ];

    /// Every kind.
    pub const ALL: [SegmentFile; 6] = [
        SegmentFile::Log,
        SegmentFile::Index,
        SegmentFile::TimeIndex,
        SegmentFile::TxnIndex,
        SegmentFile::Batches,
        SegmentFile::Snapshot,
    ];

    /// The suffix of the file name, with the dot.
    pub fn suffix(self) -> &'static str {
        match self {
            SegmentFile::Log => ".log",
            SegmentFile::Index => ".index",
            SegmentFile::TimeIndex => ".timeindex",
            SegmentFile::TxnIndex => ".txnindex",
            SegmentFile::Snapshot => ".snapshot",
            SegmentFile::Batches => ".batches",
        }
    }
}

/// The name of a segment's file: the base offset with 20 digits, and the suffix.
pub fn segment_file(base: Offset, file: SegmentFile) -> String {
    assert!(base >= Offset::ZERO, "a base offset is not negative");
    format!("{:020}{}", base.get(), file.suffix())
}

/// The file with the next leader epochs, while a log restarts at `at` after records in a store.
pub fn restart_epochs_file(at: Offset) -> String {
    format!("{:020}.epochs", at.get())
}

/// The file of the resume point at `end`. It is specific to Milena; Kafka ignores it.
pub fn resume_point_file(end: Offset) -> String {
    format!("{:020}.resume", end.get())
}

/// The offset in `name` if it is the name of a resume point.
pub fn resume_point_of(name: &str) -> Option<Offset> {
    segment_of(name).filter(|end| name == resume_point_file(*end))
}

/// The base offset in `name` if it is the name of a segment's `file`; otherwise `None`.
pub fn base_of(name: &str, file: SegmentFile) -> Option<Offset> {
    let digits = name.strip_suffix(file.suffix())?;
    if digits.len() != 20 || !digits.bytes().all(|c| c.is_ascii_digit()) {
        return None;
    }
    digits.parse().ok().map(Offset)
}

/// The base offset in the name of any segment file, whatever its suffix.
pub fn segment_of(name: &str) -> Option<Offset> {
    let (digits, _) = name.split_once('.')?;
    base_of(
        &format!("{digits}{}", SegmentFile::Log.suffix()),
        SegmentFile::Log,
    )
}

/// Whether a file of this name has set-aside segment data.
pub fn is_aside(name: &str) -> bool {
    name.ends_with(ASIDE_SUFFIX) && segment_of(name).is_some()
}

/// The new name of the deleted, stray or future log in `dir`: `orders-0.<32 hex digits>-delete`.
/// The first part is shortened if the name would be too long.
pub fn last_name_of(dir: &str, unique: Uuid, suffix: &'static str) -> String {
    let end = format!(".{:032x}{suffix}", u128::from_be_bytes(unique.0));
    let front: String = dir.chars().take(NAME_LEN_MAX - end.len()).collect();
    format!("{front}{end}")
}

/// The unique part in the name of a deleted or stray log.
pub(crate) fn unique_in(name: &str) -> Option<Uuid> {
    if !is_deleted_dir(name) && !is_stray_dir(name) {
        return None;
    }
    let (_, end) = name.rsplit_once('.')?;
    let unique = u128::from_str_radix(end.get(..32)?, 16).ok()?;
    Some(Uuid(unique.to_be_bytes()))
}

/// The directory of a partition's log.
pub fn log_dir(topic: &TopicName, partition: PartitionIndex) -> String {
    format!("{topic}-{partition}")
}

/// Whether a directory of this name is a deleted log.
pub fn is_deleted_dir(name: &str) -> bool {
    has_last_name(name, DELETED_DIR_SUFFIX)
}

/// Whether a directory of this name is a stray log.
pub fn is_stray_dir(name: &str) -> bool {
    has_last_name(name, STRAY_DIR_SUFFIX)
}

/// The unique part in the name of a stray directory with rescued records: committed ones that a
/// leader lacked. Its first half is zero, since Kafka would refuse a directory with a new suffix.
pub fn rescue_id(mut unique: Uuid) -> Uuid {
    unique.0[..8].fill(0);
    unique
}

/// Whether a directory of this name is a stray one with a [`rescue_id`].
pub fn is_rescue_dir(name: &str) -> bool {
    let end = name.rsplit('.').next().unwrap_or_default();
    is_stray_dir(name) && end.starts_with("0000000000000000")
}

/// Whether a directory of this name is an unfinished copy of a log.
pub fn is_future_dir(name: &str) -> bool {
    has_last_name(name, FUTURE_DIR_SUFFIX)
}

fn has_last_name(name: &str, suffix: &str) -> bool {
    let Some(stem) = name.strip_suffix(suffix) else {
        return false;
    };
    let Some((_, unique)) = stem.rsplit_once('.') else {
        return false;
    };
    unique.len() == 32 && unique.bytes().all(|c| c.is_ascii_hexdigit())
}

/// `dir/name`, or just `name` at the root.
pub fn join(dir: &str, name: &str) -> String {
    if dir.is_empty() {
        name.to_owned()
    } else {
        format!("{dir}/{name}")
    }
}

/// The directory that holds `path`.
pub fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segment_file_names_match_kafkas() {
        assert_eq!(
            segment_file(Offset(42), SegmentFile::Log),
            "00000000000000000042.log"
        );
        assert_eq!(
            segment_file(Offset(i64::MAX), SegmentFile::TimeIndex),
            "09223372036854775807.timeindex"
        );
        assert_eq!(
            base_of("00000000000000000042.log", SegmentFile::Log),
            Some(Offset(42))
        );

        for stray in [
            "42.log",
            "00000000000000000042.index",
            "0000000000000000004x.log",
            "99999999999999999999.log",
            "",
        ] {
            assert_eq!(base_of(stray, SegmentFile::Log), None, "{stray}");
        }
    }

    #[test]
    fn names_of_deleted_and_stray_logs_match_kafkas() {
        let name = last_name_of("orders-0", Uuid::ONE, DELETED_DIR_SUFFIX);
        assert_eq!(name, "orders-0.00000000000000000000000000000001-delete");
        assert!(is_deleted_dir(&name) && !is_stray_dir(&name));
        let long = last_name_of(
            &format!("{}-12", "x".repeat(249)),
            Uuid::ONE,
            STRAY_DIR_SUFFIX,
        );
        assert!(long.len() == NAME_LEN_MAX && is_stray_dir(&long));

        for other in [
            "orders-delete",
            "orders.5-delete",
            "a-0",
            "a.00000000000000000000000000000001-future",
        ] {
            assert!(!is_deleted_dir(other) && !is_stray_dir(other), "{other}");
        }

        assert_eq!(
            segment_of("00000000000000000042.timeindex.deleted"),
            Some(Offset(42))
        );
        assert_eq!(
            segment_of("00000000000000000042.snapshot"),
            Some(Offset(42))
        );
        assert_eq!(segment_of("leader-epoch-checkpoint"), None);
    }

    #[test]
    fn paths_split_at_the_last_slash() {
        assert_eq!(join("", "a"), "a");
        assert_eq!(join("a-0", "b"), "a-0/b");
        assert_eq!(parent("a-0/b"), "a-0");
        assert_eq!(parent("a-0"), "");
    }
}
