//! Unexpected files in a log's directory. When a log is opened, a segment that no crash explains is
//! kept under another name, and unknown files are reported once. No batch is ever deleted here.

use std::sync::Arc;

use milena_probe::{always, reachable};
use milena_runtime::{Disk, Entry, EntryKind, Open, io};
use milena_types::Offset;

use crate::clean::{CLEANED, SWAP};
use crate::files::copied;
use crate::journal::marker::is_marker_file;
use crate::names::{
    ASIDE_SUFFIX, DELETED_SUFFIX, LEADER_EPOCH_CHECKPOINT, PARTITION_METADATA, REMOTE_PART,
    REMOTE_PART_NEXT, SegmentFile, TRUNCATING, is_aside, join, resume_point_file, segment_file,
    segment_of,
};
use crate::segment::Segment;
use crate::segment::remove::remove_segment;
use crate::segment::scan::CHUNK;

/// The maximum number of set-aside segments with the same base offset. A directory with more needs
/// an operator.
const ASIDE_MAX: usize = 100;
/// The maximum number of file names in the warning about unknown files.
const NAMES_MAX: usize = 10;

/// Removes the segment at `base` from the log, but keeps its batches in a file with another name,
/// which is returned. A segment without bytes is deleted. Durable with the directory's next sync.
pub(crate) async fn set_aside(
    disk: &Arc<dyn Disk>,
    dir: &str,
    base: Offset,
) -> io::Result<Option<String>> {
    let file = segment_file(base, SegmentFile::Log);
    let path = join(dir, &file);
    let len = disk.open(&path, Open::Read).await?.len().await?;
    if len == 0 {
        remove_segment(disk, dir, base).await?;
        return Ok(None);
    }

    let name = free_name(disk, dir, &file).await?;
    disk.rename(&path, &join(dir, &name)).await?;
    reachable!("log: a segment was kept aside");
    remove_segment(disk, dir, base).await?;
    Ok(Some(name))
}

/// Copies the bytes after the batches of `segment` to a new file, and returns its name. `None` if
/// they are all zeroes. The name is durable with the directory's next sync.
pub(crate) async fn copy_aside(
    disk: &Arc<dyn Disk>,
    dir: &str,
    segment: &Segment,
) -> io::Result<Option<String>> {
    let original = segment_file(segment.end, SegmentFile::Log);
    // Each attempt uses the same file, so that failed ones do not fill the disk.
    let temporary = join(dir, &format!("{original}.tmp"));

    match copy_end(disk, segment, &temporary).await {
        Ok(true) => {}
        Ok(false) => return Ok(None),
        Err(error) => {
            // A partial copy must not keep the disk full. The first error says more than a second.
            _ = disk.remove(&temporary).await;
            return Err(error);
        }
    }

    let name = free_name(disk, dir, &original).await?;
    disk.rename(&temporary, &join(dir, &name)).await?;
    Ok(Some(name))
}

/// Writes the bytes after the batches of `segment` to `path`, durably. Returns false, and creates
/// no file, if they are all zeroes.
async fn copy_end(disk: &Arc<dyn Disk>, segment: &Segment, path: &str) -> io::Result<bool> {
    let from = u64::from(segment.size);
    let to = segment.file.len().await?;

    let mut copy = None;
    for position in (from..to).step_by(CHUNK) {
        let mut chunk = vec![0; (to - position).min(CHUNK as u64) as usize];
        let len = segment.file.read_up_to_at(position, &mut chunk).await?;
        chunk.truncate(len);
        if chunk.iter().all(|byte| *byte == 0) {
            continue;
        }

        let file = match copy {
            Some(file) => file,
            None => disk.open(path, Open::Write).await?,
        };
        file.write_at(position - from, &[chunk.into()]).await?;
        copy = Some(file);
    }
    let Some(copy) = copy else {
        return Ok(false);
    };

    // The last batch may end with zeroes.
    copy.set_len(to - from).await?;
    disk.sync(&copy).await?;
    Ok(true)
}

/// An unused name under which the segment `file` can be set aside.
async fn free_name(disk: &Arc<dyn Disk>, dir: &str, file: &str) -> io::Result<String> {
    let entries = disk.list(dir).await?;
    let free = (1..=ASIDE_MAX)
        .map(|number| aside_name(file, number))
        .find(|name| !entries.iter().any(|entry| entry.name == *name));
    free.ok_or_else(|| {
        io::Error::other(format!(
            "{ASIDE_MAX} set-aside copies of segment `{file}` exist: remove some"
        ))
    })
}

fn aside_name(file: &str, number: usize) -> String {
    always!(number > 0);
    match number {
        1 => format!("{file}{ASIDE_SUFFIX}"),
        more => format!("{file}.{more}{ASIDE_SUFFIX}"),
    }
}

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
