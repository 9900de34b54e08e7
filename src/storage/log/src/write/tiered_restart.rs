//! Empties a log, and continues it after records that lie in an object store. The steps:
//!
//! 1. Write the producer snapshot at the new offset, and the leader epochs under a temporary name
//!    that contains this offset.
//! 2. Record the log start offset.
//! 3. Create the segment at the new offset. With that, the restart has happened.
//! 4. Remove the old segments, and give the leader epochs their real name.
//!
//! After step 3, a gap lies between the old segments and the new one, and the log start offset does
//! not explain it. The temporary file does: an opening that finds it repeats step 4. Only the first
//! three steps need free space.

use std::sync::Arc;

use bytes::Bytes;
use milena_probe::{audit, reachable};
use milena_runtime::{Disk, Entry, Open, io};
use milena_types::{Offset, Timestamp};

use super::snapshots;
use crate::audit::LogStep;
use crate::epochs::LeaderEpochs;
use crate::error::failed;
use crate::files::listing::{list, of_kind};
use crate::files::remove_if_present;
use crate::names::{LEADER_EPOCH_CHECKPOINT, SegmentFile, join, restart_epochs_file, segment_of};
use crate::producers::Producers;
use crate::segment::remove::{remove_segment, remove_segments};
use crate::{Log, LogError};

impl Log {
    /// Like [`Log::restart_at`], but the records from `log_start` up to `at` are in the store.
    /// `epochs` and the producer `snapshot` come from the segment that ends at `at`. After a crash
    /// the log has all of this, or at most its start has risen to `log_start`.
    pub async fn restart_from_tier(
        &mut self,
        at: Offset,
        log_start: Offset,
        mut epochs: LeaderEpochs,
        snapshot: Bytes,
        now: Timestamp,
    ) -> Result<(), LogError> {
        self.check_no_pending_syncs()?;
        let producers =
            Producers::decode_snapshot(&snapshot, at, now).map_err(|reason| LogError::BadFile {
                path: format!("{}: the producer snapshot at offset {at}", self.dir),
                reason: reason.to_string(),
            })?;

        let start = log_start.max(self.log_start_offset().offset()).min(at);
        epochs.truncate_from_end(at);
        epochs.truncate_from_start(start);

        audit!(self, LogStep::Inherits(at));
        self.restart_with(at, start, &producers, Some(&epochs))
            .await?;
        if start < at {
            self.remote_start = Some(start);
            self.epochs = Arc::new(epochs);
        }

        if let Err(error) = finish(&self.disk, &self.dir, at).await {
            self.fence(format!("restarting the log failed: {error}"));
            return Err(failed(&self.dir, "finishing its restart failed")(error));
        }

        reachable!("tier: a log restarted after its remote part");
        audit!(self, LogStep::Rebuilt);
        Ok(())
    }
}

/// Step 1 of a restart at `at`.
pub(super) async fn prepare(
    disk: &Arc<dyn Disk>,
    dir: &str,
    at: Offset,
    producers: &Producers,
    epochs: &LeaderEpochs,
) -> io::Result<()> {
    let path = join(dir, &restart_epochs_file(at));
    let file = disk.open(&path, Open::Write).await?;
    file.set_len(0).await?;
    file.write_at(0, &[Bytes::from(epochs.encode())]).await?;

    let mut files = snapshots::write(disk, dir, at, producers).await?;
    files.push(file);
    for result in disk.sync_many(&files).await {
        result?;
    }
    disk.sync_dir(dir).await
}

/// Removes the files of a restart at `at` that ran out of space. The log may later create a segment
/// with this name.
pub(super) async fn abandon(disk: &Arc<dyn Disk>, dir: &str, at: Offset) -> io::Result<()> {
    forget(disk, dir, at).await?;
    remove_segment(disk, dir, at).await
}

/// Finishes an interrupted restart if its segment exists, and forgets it otherwise. `entries` are
/// those of `dir`. Returns whether the directory has changed.
pub(crate) async fn resume(disk: &Arc<dyn Disk>, dir: &str, entries: &[Entry]) -> io::Result<bool> {
    let restart = entries.iter().find_map(|entry| {
        segment_of(&entry.name).filter(|at| entry.name == restart_epochs_file(*at))
    });
    let Some(at) = restart else {
        return Ok(false);
    };

    if of_kind(entries, SegmentFile::Log).last() == Some(&at) {
        reachable!("tier: the restart of a log was finished after a crash");

        // a process that was killed may not have synced the name of the new segment
        disk.sync_dir(dir).await?;
        finish(disk, dir, at).await?;
    } else {
        forget(disk, dir, at).await?;
    }
    Ok(true)
}

/// Step 4 of a restart at `at`.
async fn finish(disk: &Arc<dyn Disk>, dir: &str, at: Offset) -> io::Result<()> {
    let mut old = list(disk, dir, SegmentFile::Log).await?;
    old.retain(|base| *base < at);
    remove_segments(disk, dir, &old).await?;

    let temporary = join(dir, &restart_epochs_file(at));
    let checkpoint = join(dir, LEADER_EPOCH_CHECKPOINT);
    disk.rename(&temporary, &checkpoint).await?;
    disk.sync_dir(dir).await
}

async fn forget(disk: &Arc<dyn Disk>, dir: &str, at: Offset) -> io::Result<()> {
    remove_if_present(disk, &join(dir, &restart_epochs_file(at))).await?;
    disk.sync_dir(dir).await
}
