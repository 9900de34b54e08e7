//! Tells the files of a log from unknown ones, which are reported once when the log is opened.

use milena_probe::reachable;
use milena_runtime::{Entry, EntryKind};

use crate::clean::{CLEANED, SWAP};
use crate::files::copied;
use crate::journal::marker::is_marker_file;
use crate::names::{
    DELETED_SUFFIX, LEADER_EPOCH_CHECKPOINT, PARTITION_METADATA, REMOTE_PART, REMOTE_PART_NEXT,
    SegmentFile, TRUNCATING, is_aside, resume_point_file, segment_file, segment_of,
};

/// The maximum number of file names in the warning about unknown files.
const NAMES_MAX: usize = 10;

/// Logs one warning with the unknown `entries` of `dir`. They are left alone.
pub(crate) fn warn_about_unknown_files(dir: &str, entries: &[Entry]) {
    let mut unknown = Vec::new();
    for Entry { name, kind } in entries {
        let is_expected = *kind == EntryKind::File && (is_known(name) || is_of_metadata(name));
        if !is_expected {
            unknown.push(name.as_str());
        }
    }
    if unknown.is_empty() {
        return;
    }

    reachable!("log: a log's directory had unknown files");
    let count = unknown.len();
    let names = unknown[..count.min(NAMES_MAX)].join(", ");
    tracing::warn!(
        log = dir,
        count,
        names,
        "unknown files in the log's directory are ignored"
    );
}

/// Whether a log may have a file of this name, including temporary and deleted files.
pub(crate) fn is_known(name: &str) -> bool {
    let whole = name.strip_suffix(".tmp").unwrap_or(name);
    if [LEADER_EPOCH_CHECKPOINT, PARTITION_METADATA, TRUNCATING].contains(&whole) || is_aside(name)
    {
        return true;
    }
    if is_marker_file(name) || [REMOTE_PART, REMOTE_PART_NEXT, copied::MARK].contains(&whole) {
        return true;
    }

    let whole = [DELETED_SUFFIX, CLEANED, SWAP]
        .iter()
        .find_map(|suffix| whole.strip_suffix(suffix))
        .unwrap_or(whole);
    let Some(base) = segment_of(whole) else {
        return false;
    };
    whole == resume_point_file(base)
        || SegmentFile::ALL
            .iter()
            .any(|kind| segment_file(base, *kind) == whole)
}

/// Whether the metadata log may also have such a file.
fn is_of_metadata(name: &str) -> bool {
    let whole = name.strip_suffix(".tmp").unwrap_or(name);
    let undeleted = whole.strip_suffix(DELETED_SUFFIX).unwrap_or(whole);
    whole == "quorum-state" || undeleted.ends_with(".checkpoint")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::segment::aside::{ASIDE_MAX, aside_name};

    #[test]
    fn only_the_files_of_a_log_are_known_including_temporary_ones() {
        const BASE: &str = "00000000000000000010";

        for known in [
            ".log",
            ".index",
            ".timeindex.deleted",
            ".txnindex.cleaned",
            ".log.swap",
            ".snapshot",
            ".batches",
        ] {
            assert!(is_known(&format!("{BASE}{known}")), "{known}");
        }

        for known in [
            "leader-epoch-checkpoint",
            "leader-epoch-checkpoint.tmp",
            "partition.metadata",
            "milena-copied",
        ] {
            assert!(is_known(known), "{known}");
        }

        for number in [1, 2, ASIDE_MAX] {
            assert!(is_known(&aside_name(&format!("{BASE}.log"), number)));
        }

        for stranger in [
            "notes.txt",
            "12.log",
            "10.log.deleted",
            &format!("{BASE}.log.old"),
            BASE,
            "",
        ] {
            assert!(
                !is_known(stranger) && !is_of_metadata(stranger),
                "{stranger}"
            );
        }

        assert!(is_of_metadata("quorum-state"));
        assert!(is_of_metadata("00000000000000000000-0000000000.checkpoint"));
    }
}
