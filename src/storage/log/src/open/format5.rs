//! Migrates a tiered log of storage format 5.
//!
//! That format had the *local* start offset in `log-start-offset-checkpoint`, where Kafka reads the
//! start of both tiers. The lower log start offset was in the file [`REMOTE_PART`]. A log with that
//! file is opened as it was then. Then Kafka's two checkpoints are corrected, and the file is
//! replaced last. After a crash, the next opening repeats the steps with the same result.
//!
//! A release of format 5 would take the first segment for the start of a migrated log, and delete
//! the older objects. So every tiered log keeps that file with a content that such a release refuses
//! (`tiered_start.rs`).

use std::sync::Arc;

use bytes::Bytes;
use milena_runtime::{Disk, Entry, Open, io};
use milena_types::{Offset, Timestamp};

use crate::epochs::LeaderEpochs;
use crate::error::failed;
use crate::names::{REMOTE_PART, REMOTE_PART_NEXT, SegmentFile, join, segment_file};
use crate::open::tiered_start::{self, read};
use crate::producers::Producers;
use crate::write::snapshots;
use crate::{Log, LogError, OFFSET_MAX};

/// The old content of [`REMOTE_PART`]. Its first line has the two offsets. The leader epochs follow,
/// as in their own checkpoint. A restart added a zero byte and a producer snapshot.
#[derive(Default)]
struct RemotePart {
    /// The log start offset.
    start: Offset,
    /// The local start offset.
    end: Offset,
    /// The leader epochs. Those from `end` on mean nothing.
    epochs: LeaderEpochs,
    snapshot: Bytes,
}

impl Log {
    /// Migrates this log if it has format 5. It was just opened, and has the file [`REMOTE_PART`].
    pub(super) async fn migrate_format5(&mut self) -> Result<(), LogError> {
        let path = join(&self.dir, REMOTE_PART);
        let content = read(&self.disk, &path).await;
        let content = content.map_err(failed(&self.dir, "reading its remote part failed"))?;
        if tiered_start::decode(&content).is_some() {
            return Ok(());
        }

        // A log that is not tiered has no older records to lose, so its checkpoint holds.
        let part = RemotePart::decode(&content);
        if part.is_none() && !self.config.is_tiered {
            let marked = self.confirm_start(self.start).await;
            return marked.map_err(failed(&self.dir, "marking its start failed"));
        }

        if part.is_none() {
            tracing::warn!(
                path,
                "the file cannot be read, so the log starts with the oldest remote segment"
            );
        }

        let part = part.unwrap_or_default();
        if part.start < self.start {
            self.remote_start = Some(part.start);
            self.set_remote_epochs(part.epochs);
        }

        let dir = self.dir.clone();
        let io = || failed(&dir, "migrating its remote part failed");
        self.write_settled_epochs().await.map_err(io())?;

        // Once the start is lower, a deleted segment that came back would count as part of the log.
        self.disk.sync_dir(&dir).await.map_err(io())?;
        let start = self.log_start_offset().offset();
        self.record_start(start).await?;

        self.confirm_start(start).await.map_err(io())?;
        tracing::info!(log = dir, "the tiered log was migrated to Kafka's files");
        Ok(())
    }
}

/// Finishes an interrupted restart from the store if the local start offset has moved already, and
/// forgets it otherwise. Returns whether the directory has changed.
pub(super) async fn resume_restart(
    disk: &Arc<dyn Disk>,
    dir: &str,
    entries: &[Entry],
    local_start: Option<Offset>,
) -> Result<bool, LogError> {
    if !entries.iter().any(|entry| entry.name == REMOTE_PART_NEXT) {
        return Ok(false);
    }

    let path = join(dir, REMOTE_PART_NEXT);
    let io = || failed(dir, "finishing its restart failed");
    let bad_file = |reason: String| LogError::BadFile {
        path: path.clone(),
        reason,
    };
    let content = read(disk, &path).await.map_err(io())?;
    let Some(next) = RemotePart::decode(&content) else {
        let reason = "it does not have two offsets and a list of leader epochs";
        return Err(bad_file(reason.to_owned()));
    };

    if local_start == Some(next.end) {
        let producers = Producers::decode_snapshot(&next.snapshot, next.end, Timestamp::NONE);
        let producers = producers.map_err(|reason| bad_file(reason.to_string()))?;
        let finished = finish_restart(disk, dir, next.end, &producers).await;
        finished.map_err(io())?;
    } else {
        disk.remove(&path).await.map_err(io())?;
    }

    disk.sync_dir(dir).await.map_err(io())?;
    Ok(true)
}

/// Creates the first segment at `at`. The opening removes the older ones, which are below the start.
async fn finish_restart(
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
    let next = join(dir, REMOTE_PART_NEXT);
    disk.rename(&next, &join(dir, REMOTE_PART)).await
}

impl RemotePart {
    fn decode(bytes: &Bytes) -> Option<RemotePart> {
        let (text, snapshot) = match bytes.iter().position(|byte| *byte == 0) {
            Some(zero) => (&bytes[..zero], bytes.slice(zero + 1..)),
            None => (&bytes[..], Bytes::new()),
        };

        let (offsets, epochs) = str::from_utf8(text).ok()?.split_once('\n')?;
        let (start, end) = offsets.split_once(' ')?;
        let part = RemotePart {
            start: Offset(start.parse().ok()?),
            end: Offset(end.parse().ok()?),
            epochs: LeaderEpochs::decode(epochs).ok()?,
            snapshot,
        };

        let is_ordered = [Offset::ZERO, part.start, part.end, OFFSET_MAX].is_sorted();
        is_ordered.then_some(part)
    }
}
