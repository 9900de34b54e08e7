//! The remote part of a tiered log, when the log is opened.

use std::sync::Arc;

use milena_probe::reachable;
use milena_runtime::{Disk, Entry, Open, io};
use milena_types::{Offset, Timestamp};

use crate::LogError;
use crate::error::failed;
use crate::names::{REMOTE_PART_NEXT, SegmentFile, join, segment_file};
use crate::producers::Producers;
use crate::remote_part::RemotePart;
use crate::write::snapshots;
use crate::write::tiered::put_next_in_place;

/// Reads the file `name` if it is among the `entries` of `dir`.
pub(crate) async fn read_listed(
    disk: &Arc<dyn Disk>,
    dir: &str,
    entries: &[Entry],
    name: &str,
) -> Result<Option<RemotePart>, LogError> {
    if !entries.iter().any(|entry| entry.name == name) {
        return Ok(None);
    }
    RemotePart::read(disk, dir, name).await
}

/// Finishes an interrupted [`crate::Log::restart_from_tier`] if the local start offset has moved
/// already, and forgets it otherwise. Returns whether the directory has changed.
pub(crate) async fn resume_restart(
    disk: &Arc<dyn Disk>,
    dir: &str,
    entries: &[Entry],
    local_start: Option<Offset>,
) -> Result<bool, LogError> {
    let Some(next) = read_listed(disk, dir, entries, REMOTE_PART_NEXT).await? else {
        return Ok(false);
    };

    let path = join(dir, REMOTE_PART_NEXT);
    let io = || failed(dir, "finishing its restart failed");
    if local_start != Some(next.end) {
        disk.remove(&path).await.map_err(io())?;
        disk.sync_dir(dir).await.map_err(io())?;
        return Ok(true);
    }

    reachable!("tier: the restart of a log was finished after a crash");
    let decoded = Producers::decode_snapshot(&next.snapshot, next.end, Timestamp::NONE);
    let producers = decoded.map_err(|reason| LogError::BadFile {
        path,
        reason: reason.to_string(),
    })?;
    finish(disk, dir, next.end, &producers)
        .await
        .map_err(io())?;
    Ok(true)
}

/// Creates the first segment at `at`. The opening removes the older ones, which are below the start.
async fn finish(
    disk: &Arc<dyn Disk>,
    dir: &str,
    at: Offset,
    producers: &Producers,
) -> io::Result<()> {
    let segment = join(dir, &segment_file(at, SegmentFile::Log));
    let mut files = snapshots::write(disk, dir, at, producers).await?;
    files.push(disk.open(&segment, Open::Write).await?);
    for result in disk.sync_many(&files).await {
        result?;
    }

    disk.sync_dir(dir).await?;
    put_next_in_place(disk, dir).await
}
