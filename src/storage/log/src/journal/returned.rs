//! A log that is back gets the entries that were kept for it (`waiting`). They are replayed just before it
//! is opened, and it stays closed until that has worked. Their files go once the open log has the records.

use std::sync::Arc;

use milena_runtime::{Disk, Open, io};
use milena_types::Offset;

use super::bypassed::MissingBatches;
use super::format::Entry;
use super::replay::replay_on;
use super::{marker, waiting};
use crate::names::{SegmentFile, join, segment_file};

/// Replays the file `path` of `disk` into the log `dir` of the disk `home`, durably. Returns whether the
/// file is for that log as it is now. The log may lack its records all the same.
pub(super) async fn replay(
    disk: &Arc<dyn Disk>,
    path: &str,
    home: &Arc<dyn Disk>,
    dir: &str,
) -> io::Result<bool> {
    // Opening a log removes both of these files.
    let marker_files =
        waiting::marker_in(path).map(|number| [marker::name(number), marker::witness_name(number)]);
    let files = home.list(dir).await?;
    if !marker_files.is_some_and(|names| files.iter().any(|file| names.contains(&file.name))) {
        return Ok(false);
    }

    let Some((run, entries)) = waiting::read(disk, path).await? else {
        tracing::error!(
            directory = disk.path(),
            "`{dir}` may lack its last records, because `{path}` is missing or damaged"
        );
        return Ok(true);
    };

    // What the log cannot take is reported again, and kept in its own folder.
    replay_on(home, dir, &entries, Offset::ZERO, run).await?;
    Ok(true)
}

/// Whether the log `dir` of the disk `home` has all records of the file `path` of `disk`, or has deleted them
/// below its `start`. `is_own` says whether the file was just replayed into this log.
pub(super) async fn is_complete(
    disk: &Arc<dyn Disk>,
    path: &str,
    home: &Arc<dyn Disk>,
    dir: &str,
    start: Offset,
    is_own: bool,
) -> io::Result<bool> {
    let (_, entries) = waiting::read(disk, path).await?.unwrap_or_default();
    let Some(newest) = entries.last() else {
        return Ok(false);
    };

    // The start of a later log with this name says nothing about these records, which may be the last copy.
    if !is_own && !has_entry(home, dir, newest).await? {
        return Ok(false);
    }

    // The log had synced the entries with earlier markers, and may have changed their records since.
    for entry in &entries {
        let is_needed = entry.place.marker == newest.place.marker && entry.place.end > start;
        if is_needed && !has_entry(home, dir, entry).await? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether the log `dir` of `disk` has the bytes of `entry` in their place.
async fn has_entry(disk: &Arc<dyn Disk>, dir: &str, entry: &Entry) -> io::Result<bool> {
    let name = segment_file(entry.place.segment, SegmentFile::Log);
    let segment = match disk.open(&join(dir, &name), Open::Read).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        opened => opened?,
    };

    let mut missing = MissingBatches::default();
    missing.compare(entry, Some(&segment)).await?;
    Ok(missing.is_empty())
}
