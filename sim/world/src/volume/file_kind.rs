//! The kinds of files in a log directory, so that a fault can affect one kind only.

use milena_types::internal_topics::CLUSTER_METADATA;

/// A kind of file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum FileKind {
    /// Batches of a topic's partition.
    Segment,
    /// An index beside a segment, of offsets or times.
    Index,
    /// The state of producers at the start of a segment, with their last batches.
    Snapshot,
    /// An index of aborted transactions beside a segment.
    TxnIndex,
    /// A small text file such as recovery points, log starts or leader epochs.
    Checkpoint,
    /// The output of a compaction before it replaces segments.
    Cleaned,
    /// How far each compacted log is clean.
    CleanerCheckpoint,
    /// A directory, and so the names in it.
    Directory,
    /// Any file of the metadata log, and `quorum-state`.
    Metadata,
    /// The journal of the log directory.
    Journal,
}

impl FileKind {
    /// All kinds with the names that plans use.
    pub const ALL: [(&str, FileKind); 10] = [
        ("segment", FileKind::Segment),
        ("index", FileKind::Index),
        ("snapshot", FileKind::Snapshot),
        ("txn-index", FileKind::TxnIndex),
        ("checkpoint", FileKind::Checkpoint),
        ("cleaned", FileKind::Cleaned),
        ("cleaner-checkpoint", FileKind::CleanerCheckpoint),
        ("directory", FileKind::Directory),
        ("metadata", FileKind::Metadata),
        ("journal", FileKind::Journal),
    ];

    /// The names only.
    pub const NAMES: &[&str] = &[
        "segment",
        "index",
        "snapshot",
        "txn-index",
        "checkpoint",
        "cleaned",
        "cleaner-checkpoint",
        "directory",
        "metadata",
        "journal",
    ];

    /// The kind with this name.
    pub fn named(name: &str) -> Option<FileKind> {
        FileKind::ALL
            .iter()
            .find(|(known, _)| *known == name)
            .map(|(_, kind)| *kind)
    }

    /// The kind of `path`, relative to its disk; `None` for other files.
    pub fn of(path: &str) -> Option<FileKind> {
        let name = path.rsplit('/').next().unwrap_or(path);
        if path.starts_with(CLUSTER_METADATA) || name == "quorum-state" {
            return Some(FileKind::Metadata);
        }

        // files that are about to replace another have a second extension
        let has_extension =
            |ending: &str| name.ends_with(ending) || name.contains(&format!("{ending}."));
        if name == ".milena-journal" {
            Some(FileKind::Journal)
        } else if name.ends_with(".cleaned") {
            Some(FileKind::Cleaned)
        } else if name.starts_with("cleaner-offset-checkpoint") {
            Some(FileKind::CleanerCheckpoint)
        } else if has_extension(".log") {
            Some(FileKind::Segment)
        } else if has_extension(".index") || has_extension(".timeindex") {
            Some(FileKind::Index)
        } else if has_extension(".snapshot") || has_extension(".batches") {
            Some(FileKind::Snapshot)
        } else if has_extension(".txnindex") {
            Some(FileKind::TxnIndex)
        } else if name.contains("checkpoint")
            || name.contains("partition.metadata")
            || name.contains("meta.properties")
        {
            Some(FileKind::Checkpoint)
        } else if !name.contains('.') {
            Some(FileKind::Directory)
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafka_files_have_their_kind() {
        let kinds = [
            ("t0-1/00000000000000000000.log", Some(FileKind::Segment)),
            (
                "t0-1/00000000000000000000.log.cleaned",
                Some(FileKind::Cleaned),
            ),
            (
                "t0-1/00000000000000000000.log.swap",
                Some(FileKind::Segment),
            ),
            ("t0-1/00000000000000000000.timeindex", Some(FileKind::Index)),
            (
                "t0-1/00000000000000000007.snapshot",
                Some(FileKind::Snapshot),
            ),
            (
                "t0-1/00000000000000000007.txnindex.cleaned",
                Some(FileKind::Cleaned),
            ),
            (
                "t0-1/00000000000000000007.txnindex.swap",
                Some(FileKind::TxnIndex),
            ),
            (
                "cleaner-offset-checkpoint.tmp",
                Some(FileKind::CleanerCheckpoint),
            ),
            ("t0-1/leader-epoch-checkpoint", Some(FileKind::Checkpoint)),
            (
                "recovery-point-offset-checkpoint.tmp",
                Some(FileKind::Checkpoint),
            ),
            ("t0-1/partition.metadata", Some(FileKind::Checkpoint)),
            ("meta.properties", Some(FileKind::Checkpoint)),
            ("t0-1", Some(FileKind::Directory)),
            ("", Some(FileKind::Directory)),
            (
                "__cluster_metadata-0/00000000000000000000.log",
                Some(FileKind::Metadata),
            ),
            (
                "__cluster_metadata-0/quorum-state",
                Some(FileKind::Metadata),
            ),
            (".milena-journal", Some(FileKind::Journal)),
            (".lock", None),
        ];
        for (path, kind) in kinds {
            assert_eq!(FileKind::of(path), kind, "{path}");
        }

        assert!(
            FileKind::ALL
                .iter()
                .map(|(name, _)| *name)
                .eq(FileKind::NAMES.iter().copied())
        );
    }
}
