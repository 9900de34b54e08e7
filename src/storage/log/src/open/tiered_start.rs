//! A second record of a tiered log's start offset.
//!
//! The leader deletes the objects below that offset, and the store has their only copy. One line of
//! `log-start-offset-checkpoint` is not enough for that: it may be damaged, come from an earlier
//! topic of this name, or be the local start of storage format 5. So a file in the log's own
//! directory must confirm it:
//!
//! - Milena writes each new start to [`REMOTE_PART`] before it writes the checkpoint, so a crash
//!   never puts a true start in doubt. Releases of format 5 refuse this content, which keeps them out.
//! - Kafka leaves that file as it is, but makes the leader epochs begin at each new start.
//!
//! A log whose start is not confirmed goes back to the one that is. Its leader then raises the start
//! past the records that are really gone.

use std::sync::Arc;

use bytes::Bytes;
use milena_runtime::{Disk, Entry, io};
use milena_types::Offset;

use crate::epochs::LeaderEpochs;
use crate::error::failed;
use crate::files::checkpoint::{read_bytes_up_to, replace};
use crate::files::listing::of_kind;
use crate::log::StartMarker;
use crate::names::{LEADER_EPOCH_CHECKPOINT, REMOTE_PART, SegmentFile, join};
use crate::write::snapshots::SNAPSHOT_MAX;
use crate::{Log, LogError};

/// The first line of the marker. The second one has the start offset.
const HEADER: &str = "format 6\n";

/// Where a log starts whose checkpoint is not confirmed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fallback {
    /// The offset in the checkpoint.
    recorded: Offset,
    /// The highest start that another file confirms.
    confirmed: Offset,
    /// The start with which the segments are opened. The leader epochs below it are recovered from
    /// the store's metadata, since an old checkpoint would claim records that are gone.
    pub open_at: Offset,
}

/// Checks the `recorded` start of the tiered log in `dir`, which has `entries`. `None` if it holds.
pub(crate) async fn check(
    disk: &Arc<dyn Disk>,
    dir: &str,
    entries: &[Entry],
    recorded: Offset,
    is_clean: bool,
) -> io::Result<Option<Fallback>> {
    let mut marked = None;
    if has_marker(entries) {
        marked = decode(&read(disk, &join(dir, REMOTE_PART)).await?);
        // Any other content is left to the migration of format 5.
        if marked.is_none_or(|marked| marked >= recorded) {
            return Ok(None);
        }
    }

    let text = read(disk, &join(dir, LEADER_EPOCH_CHECKPOINT)).await?;
    let epochs = LeaderEpochs::decode(&String::from_utf8_lossy(&text)).unwrap_or_default();
    let epochs_start = epochs.entries().first().map(|first| first.start);

    let bases = of_kind(entries, SegmentFile::Log);
    let first_base = bases.first().copied().unwrap_or(recorded);
    let may_be_format5 = marked.is_none() && bases.contains(&recorded);

    let confirmed = if marked.is_some() || may_be_format5 {
        marked.max(epochs_start).unwrap_or(Offset::ZERO)
    } else if is_clean || recorded < first_base {
        epochs_start.unwrap_or(recorded)
    } else {
        // DeleteRecords and a crash leave this state in a log that was not tiered yet.
        recorded
    };
    if confirmed >= recorded {
        return Ok(None);
    }

    // A power loss can bring back segments that format 5 has deleted, with gaps between them.
    let keep_from = if may_be_format5 && !is_clean {
        recorded
    } else {
        first_base
    };
    Ok(Some(Fallback {
        recorded,
        confirmed,
        open_at: keep_from.clamp(confirmed, recorded),
    }))
}

impl Log {
    /// Lowers the start of this log, which was just opened at `fallback.open_at`.
    pub(crate) async fn fall_back(&mut self, fallback: Fallback) -> Result<(), LogError> {
        let confirmed = fallback.confirmed;
        tracing::warn!(
            log = %self.dir,
            recorded = %fallback.recorded,
            %confirmed,
            "no other file confirms the recorded log start offset, so older records are kept"
        );

        // Once the start is lower, a deleted segment that came back would count as part of the log.
        let synced = self.disk.sync_dir(&self.dir).await;
        synced.map_err(failed(&self.dir, "lowering its log start offset failed"))?;

        self.record_start(confirmed).await?;
        self.remote_start = (confirmed < self.start).then_some(confirmed);
        Ok(())
    }

    /// Confirms `start` before the checkpoint gets it. A log that is not tiered does so too if it
    /// can be at its next opening, which would otherwise doubt this start.
    pub(crate) async fn confirm_start(&mut self, start: Offset) -> io::Result<()> {
        let config = &self.config;
        let can_be_tiered = config.is_tiered || (config.has_store && !config.compacted);
        if !can_be_tiered && self.start_marker == StartMarker::Absent {
            return Ok(());
        }

        let written = self.mark_start(start).await;
        let reserve = self.writer.points().reserve();
        if reserve.release_if_full(&written).await {
            return self.mark_start(start).await;
        }
        written
    }

    /// Raises the marker to `start`, durably.
    pub(crate) async fn mark_start(&mut self, start: Offset) -> io::Result<()> {
        if matches!(self.start_marker, StartMarker::Durable(marked) if marked >= start) {
            return Ok(());
        }

        self.start_marker = StartMarker::Unsynced;
        let path = join(&self.dir, REMOTE_PART);
        if decode(&read(&self.disk, &path).await?) >= Some(start) {
            // the process that wrote it may have been killed before this sync
            self.disk.sync_dir(&self.dir).await?;
        } else {
            let text = format!("{HEADER}{start}\n");
            replace(&self.disk, &path, text.into_bytes()).await?;
        }

        self.start_marker = StartMarker::Durable(start);
        Ok(())
    }
}

/// Whether [`REMOTE_PART`] is among the `entries` of a log's directory, in any format.
pub(crate) fn has_marker(entries: &[Entry]) -> bool {
    entries.iter().any(|entry| entry.name == REMOTE_PART)
}

/// The start offset in a marker; `None` if `content` is no marker.
pub(crate) fn decode(content: &[u8]) -> Option<Offset> {
    let line = str::from_utf8(content).ok()?.strip_prefix(HEADER)?;
    let start = Offset(line.strip_suffix('\n')?.parse().ok()?);
    (start >= Offset::ZERO).then_some(start)
}

/// A missing file counts as empty. In format 5, [`REMOTE_PART`] may contain a producer snapshot.
pub(crate) async fn read(disk: &Arc<dyn Disk>, path: &str) -> io::Result<Bytes> {
    let content = read_bytes_up_to(disk, path, SNAPSHOT_MAX).await?;
    Ok(content.unwrap_or_default())
}
