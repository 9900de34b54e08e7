//! Opens a log. The steps, in this order:
//!
//! 1. Finish an interrupted cleaning. Read what is needed, and change nothing else except broken
//!    snapshots.
//! 2. Let `recovery::plan` decide what stays.
//! 3. Remove deleted segments, and those below the log start offset.
//! 4. Remove the segments after the truncation point, last one first, then truncate.
//! 5. Write the data above the recovery point again and sync it. Then remove the journal's marker.
//! 6. Update the derived files (indexes, snapshots, leader epochs) durably.
//! 7. Return the log.
//!
//! A log that needs no repair skips the steps 4 to 6 (`unchanged`).

mod adopt;
mod below_start;
mod derived_files;
mod format5;
mod holes;
mod rebuild;
pub mod recovery;
mod reindex;
mod resume;
mod tiered_start;
mod unchanged;
pub(crate) mod unexpected_files;

use std::ops::Range;
use std::sync::Arc;

use milena_probe::{always, audit, expensive, reachable, sometimes};
use milena_runtime::{BoxFuture, Disk, Entry, EntryKind, Open, io};
use milena_types::{LogEndOffset, LogStartOffset, Offset, Timestamp, TopicId, Uuid};

use crate::audit::LogStep;
use crate::directory::submission::Writer;
use crate::epochs::LeaderEpochs;
use crate::error::failed;
use crate::files::checkpoint::{read_text, replace};
use crate::files::listing::of_kind;
use crate::files::partition_metadata;
use crate::journal::marker;
use crate::log::{FileState, StartMarker};
use crate::names::{
    DELETED_SUFFIX, LEADER_EPOCH_CHECKPOINT, LOG_STARTS, SegmentFile, TRUNCATING, join,
    segment_file, segment_of,
};
use crate::open::rebuild::Findings;
use crate::open::recovery::{Damage, Plan, plan};
use crate::open::unexpected_files::warn_about_unknown_files;
use crate::write::tiered_restart;
use crate::{Log, LogConfig, LogError, LogView, OFFSET_MAX, RecoveryPoints, clean};

/// How often a log is read if the disk loses data between two reads.
const READS_MAX: usize = 3;

/// What the directory of a log contains before the log is opened.
#[derive(Clone, Debug)]
pub struct LogFiles {
    /// The entries of the directory.
    pub entries: Vec<Entry>,
    /// The topic id in `partition.metadata`; `None` if there is no such file.
    pub topic_id: Option<TopicId>,
}

impl LogFiles {
    /// Looks at the log in `dir`, and changes nothing.
    pub async fn read(disk: &Arc<dyn Disk>, dir: &str) -> Result<LogFiles, LogError> {
        let entries = list_entries(disk, dir).await?;
        let topic_id = partition_metadata::read(disk, dir).await?;
        Ok(LogFiles { entries, topic_id })
    }
}

/// The result of opening a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecoveryReport {
    /// The log start offset.
    pub log_start_offset: LogStartOffset,
    /// The log end offset. Everything below it is durable.
    pub log_end_offset: LogEndOffset,
    /// The recovery point before the log was opened.
    pub recovery_point: Offset,
    /// The number of segments.
    pub segments: usize,
    /// The bytes that were truncated, including those in removed segments.
    pub bytes_cut: u64,
    /// The reason for the truncation.
    pub cut_reason: Option<String>,
    /// The number of intact batches after the first bad one, which were truncated too. None of them
    /// was synced, unless synced data above the recovery point was corrupted.
    pub intact_beyond_cut: u64,
    /// The bytes that were written again because they are above the recovery point.
    pub bytes_rewritten: u64,
    /// The number of segments below the recovery point whose index files were wrong or missing.
    pub indexes_rebuilt: usize,
    /// The number of segments that were adopted without reading them completely.
    pub segments_adopted: usize,
    /// The bytes of batches that were read.
    pub bytes_scanned: u64,
}

impl RecoveryReport {
    /// Marks the cases that a simulation campaign must cover.
    fn mark(&self) {
        sometimes!("log: recovery cut a torn tail", self.cut_reason.is_some());
        sometimes!(
            "log: a log was opened without reading all of it",
            self.segments_adopted > 0
        );
        sometimes!(
            "log: recovery cut intact batches behind a torn one",
            self.intact_beyond_cut > 0
        );
    }
}

impl Log {
    /// Opens the log in `dir` and recovers it after a crash, by the rules in the crate
    /// documentation. Everything in the returned log is durable. `points` are the recovery points
    /// of the log directory, shared by all its logs.
    pub async fn open_with(
        disk: &Arc<dyn Disk>,
        points: &RecoveryPoints,
        dir: &str,
        config: LogConfig,
        now: Timestamp,
    ) -> Result<(Log, RecoveryReport), LogError> {
        let files = LogFiles::read(disk, dir).await?;
        let (mut log, report) = Log::open_lazily(disk, points, dir, files, config, now).await?;
        log.confirm_files()
            .await
            .map_err(failed(dir, "syncing what was kept failed"))?;
        Ok((log, report))
    }

    /// Like [`Log::open_with`], for a caller that has just read the log's `files`. A log that needs
    /// no repair is synced only before its first change. Its records are durable all the same, but
    /// other files that the caller keeps in `dir` may not be.
    pub fn open_lazily<'a>(
        disk: &'a Arc<dyn Disk>,
        points: &'a RecoveryPoints,
        dir: &'a str,
        mut files: LogFiles,
        config: LogConfig,
        now: Timestamp,
    ) -> BoxFuture<'a, Result<(Log, RecoveryReport), LogError>> {
        Box::pin(async move {
            let config = with_holes(config, points, dir);
            if clean::resume::resume(disk, dir, &files.entries, config.compacted).await? {
                files.entries = list_entries(disk, dir).await?;
            }

            let resumed = tiered_restart::resume(disk, dir, &files.entries).await;
            if resumed.map_err(failed(dir, "finishing its restart failed"))? {
                files.entries = list_entries(disk, dir).await?;
            }

            let local_start = points.log_starts().get(dir);
            if format5::resume_restart(disk, dir, &files.entries, local_start).await? {
                files.entries = list_entries(disk, dir).await?;
            }

            for _ in 0..READS_MAX {
                let config = with_holes(config, points, dir);
                if let Some(opened) = Log::open_once(disk, points, dir, &files, config, now).await?
                {
                    return Ok(opened);
                }
                files.entries = list_entries(disk, dir).await?;
            }

            let error = io::Error::other(format!(
                "its content changed between reads, {READS_MAX} times in a row"
            ));
            Err(failed(dir, "making its tail durable failed")(error))
        })
    }

    /// One attempt of `open_lazily`. `None` if the disk lost data between two reads, because it was
    /// only in the cache after a failed sync, or if the log turned out to be compacted.
    async fn open_once(
        disk: &Arc<dyn Disk>,
        points: &RecoveryPoints,
        dir: &str,
        files: &LogFiles,
        config: LogConfig,
        now: Timestamp,
    ) -> Result<Option<(Log, RecoveryReport)>, LogError> {
        let io = |what| failed(dir, what);
        let recovery_point = points.get(dir);
        let entries = &files.entries[..];
        warn_about_unknown_files(dir, entries);

        let bases = of_kind(entries, SegmentFile::Log);

        // Closing a log removes its marker. A folder that has one was away during the clean stop.
        let has_marker = entries.iter().any(|entry| marker::is_marker(&entry.name));
        let is_clean = files.topic_id.is_some() && points.was_closed_cleanly(dir) && !has_marker;

        let recorded_start = points.log_starts().get(dir).unwrap_or(Offset::ZERO);
        let mut fallback = None;
        if config.is_tiered && recorded_start > Offset::ZERO {
            fallback = tiered_start::check(disk, dir, entries, recorded_start, is_clean)
                .await
                .map_err(io("checking its log start offset failed"))?;
        }
        let start = fallback.map_or(recorded_start, |fallback| fallback.open_at);

        // no recovery point is known for a log that was copied here by hand, or whose checkpoint
        // was deleted
        let has_recovery_point = recovery_point > Offset::ZERO;
        let cleaned_to = points.cleaned().get(dir).unwrap_or(Offset::ZERO);
        let no_loss_below = if has_recovery_point || !is_clean {
            // the cleaner syncs what it cleaned before it writes its checkpoint
            cleaned_to.max(recovery_point)
        } else {
            OFFSET_MAX
        };

        let opener = Opener {
            disk,
            dir,
            config,
            now,
            how: Open::Write,
            start,
            recovery_point,
            no_loss_below,
            cleaned_to,
        };

        let Some(topic_id) = files.topic_id else {
            let found = opener
                .scan_all(&bases, Findings::default())
                .await
                .map_err(io("reading its segments failed"))?;
            return Err(incomplete(dir, &found, recovery_point));
        };

        let (mut found, below) = opener
            .find_served(entries, &bases, start, is_clean)
            .await
            .map_err(io("reading its segments failed"))?;

        let was_compacted = Box::pin(opener.finds_compaction(&found, &bases, is_clean)).await;
        if was_compacted.map_err(io("reading its segments failed"))? {
            tracing::info!(
                log = dir,
                "the batches show that this log was once compacted"
            );
            points.cleaned().set(dir, bases[0]);
            let flushed = points.cleaned().flush().await;
            flushed.map_err(io("writing the cleaner checkpoint failed"))?;
            return Ok(None);
        }

        let plan = opener.plan_recovery(&found, start, is_clean)?;

        remove_deleted(disk, dir, entries)
            .await
            .map_err(io("removing deleted segments failed"))?;

        let keeps_segments = below.is_empty() && start <= plan.end;
        let mut bytes_rewritten = 0;
        let file_state = if keeps_segments && opener.is_unchanged(&found, &plan, entries) {
            let kept = opener.keep_files(&mut found, entries, is_clean).await;
            kept.map_err(io("removing old snapshots failed"))?
        } else {
            match opener
                .apply_plan(&mut found, &plan, is_clean, &below)
                .await?
            {
                Some(bytes) => bytes_rewritten = bytes,
                None => return Ok(None),
            }
            opener
                .end_repair(&found, entries, keeps_segments)
                .await
                .map_err(io("removing the marker of a truncation failed"))?
        };

        // The journal's marker must stay until the segments are synced, which they now are.
        marker::remove_all(disk, dir, entries)
            .await
            .map_err(io("removing its marker for the journal failed"))?;

        let mut log = opener.build_log(topic_id, &mut found, points, file_state);
        log.revoke_lost_resume_points()
            .await
            .map_err(io("removing resume points failed"))?;
        opener
            .begin_at(&mut log, start, below)
            .await
            .map_err(io("starting over at its log start failed"))?;
        if tiered_start::has_marker(entries) {
            log.start_marker = StartMarker::Unsynced;
            log.migrate_format5().await?;
        }
        if let Some(fallback) = fallback {
            log.fall_back(fallback).await?;
        }
        log.correct_epochs(found.stored_epochs.as_ref())
            .await
            .map_err(io("writing its leader epochs failed"))?;
        log.bound_cleaned(points)
            .await
            .map_err(io("writing up to where it was cleaned failed"))?;
        log.check_invariants();
        expensive!(
            log.active.end >= plan.end,
            "{log:?} has all that its recovery planned to keep"
        );
        expensive!(
            log.active.end >= start,
            "L17: no record below {start} comes back in {log:?}"
        );
        log.writer.raise(log.active.end);

        let report = RecoveryReport {
            log_start_offset: log.log_start_offset(),
            log_end_offset: log.log_end_offset(),
            recovery_point,
            segments: log.rolled.len() + 1,
            bytes_cut: found.bytes_beyond,
            cut_reason: plan.cut.map(|cut| cut.reason),
            intact_beyond_cut: found.intact_beyond,
            bytes_rewritten,
            indexes_rebuilt: found.rebuilt,
            segments_adopted: found.adopted,
            bytes_scanned: found.bytes_scanned,
        };
        report.mark();

        for range in found.damaged.ranges() {
            log.mark_damaged(range.clone(), None);
        }
        if let Some(offset) = found.producers_lost_below {
            audit!(&log, LogStep::Misses(offset));
        }
        audit!(&log, LogStep::Rebuilt);
        Ok(Some((log, report)))
    }

    /// Reads the log in `dir` up to the first fault without changing anything, for callers that
    /// need data before the log is opened. The data may not be durable. `None` if there is no
    /// segment.
    ///
    /// `trusted` begins at the stored start offset, and ends at or below the recovery point. Its
    /// batches are skipped as far as possible, and the view may lack their producers.
    pub async fn inspect(
        disk: &Arc<dyn Disk>,
        dir: &str,
        config: LogConfig,
        trusted: Range<Offset>,
    ) -> Result<Option<LogView>, LogError> {
        let io = |what| failed(dir, what);
        let entries = list_entries(disk, dir).await?;
        let bases = of_kind(&entries, SegmentFile::Log);

        let opener = Opener {
            disk,
            dir,
            config,
            now: Timestamp::NONE,
            how: Open::Read,
            start: trusted.start,
            recovery_point: trusted.end,
            no_loss_below: Offset::ZERO,
            cleaned_to: Offset::ZERO,
        };

        let found = if trusted.end > Offset::ZERO && !bases.is_empty() {
            Box::pin(opener.find(&entries, &bases, false)).await
        } else {
            opener.scan_all(&bases, Findings::default()).await
        };
        let mut found = found.map_err(io("reading its segments failed"))?;
        let Some(active) = found.segments.pop() else {
            return Ok(None);
        };

        let start = found
            .segments
            .first()
            .map_or(active.base, |first| first.base);

        // A resume point has no epochs below the log start, and the checkpoint may be older than the
        // point. Together they can give the wrong epoch to a deleted batch, which a reader passes on
        // its way from an index entry, and would take for damage.
        found.epochs.truncate_from_start(start.max(trusted.start));

        Ok(Some(LogView {
            local_start: start,
            log_start_offset: LogStartOffset(start),
            log_end_offset: LogEndOffset(active.end),
            rolled: found.segments.into_iter().collect(),
            active,
            epochs: Arc::new(found.epochs),
            transactions: found.producers.transactions().clone(),
            producers: found.producers.summary(),
            damaged: Arc::new(found.damaged),
        }))
    }

    /// Durably removes the resume points beyond the end of the log, whose records a crash has lost.
    async fn revoke_lost_resume_points(&mut self) -> io::Result<()> {
        if self.resume_points.last() <= Some(&self.active.end) {
            return Ok(());
        }

        self.revoke_resume_points(self.active.end.next()).await?;
        self.disk.sync_dir(&self.dir).await
    }

    /// Resets the cleaner checkpoint to the log start offset, as in Kafka, if the log ends below
    /// it. Then the log has lost its tail or the checkpoint is corrupted, and later records were
    /// never cleaned.
    async fn bound_cleaned(&self, points: &RecoveryPoints) -> io::Result<()> {
        let cleaned = points.cleaned();
        let Some(known) = cleaned.get(&self.dir) else {
            return Ok(());
        };
        if known <= self.active.end {
            return Ok(());
        }

        reachable!("log: a log ended below its cleaner checkpoint");
        tracing::warn!(
        log = %self.dir,
        cleaned = %known,
        end = %self.active.end,
        "the log ends below its cleaner checkpoint, so it is cleaned from its start again"
            );
        cleaned.set(&self.dir, self.start);
        cleaned.flush().await
    }

    /// Writes the leader epoch checkpoint after opening, unless its content, `stored`, is valid.
    async fn correct_epochs(&self, stored: Option<&LeaderEpochs>) -> io::Result<()> {
        let can_stay = match (stored, self.file_state) {
            (None, _) => false,
            // As in normal operation, the file may lack the newest epochs of the active segment.
            (Some(stored), FileState::Unconfirmed { .. }) => {
                self.epochs.entries().starts_with(stored.entries())
            }
            (Some(stored), _) => *stored == *self.epochs,
        };
        if can_stay {
            return Ok(());
        }

        self.write_epochs(&self.epochs).await
    }

    /// Writes `epochs` to the checkpoint if its content differs.
    pub(crate) async fn write_epochs(&self, epochs: &LeaderEpochs) -> io::Result<()> {
        let path = join(&self.dir, LEADER_EPOCH_CHECKPOINT);
        let text = epochs.encode();

        // an unreadable checkpoint is replaced too, because the epochs come from the log
        let is_up_to_date = match read_text(&self.disk, &path).await {
            Ok(Some(known)) => known == text,
            Err(error) if error.kind() != io::ErrorKind::InvalidData => return Err(error),
            Ok(None) | Err(_) => epochs.entries().is_empty(),
        };
        if !is_up_to_date {
            replace(&self.disk, &path, text.into_bytes()).await?;
        }
        Ok(())
    }
}

/// A log that was ever compacted has gaps in its offsets, whatever its topic's settings are now.
fn with_holes(config: LogConfig, points: &RecoveryPoints, dir: &str) -> LogConfig {
    LogConfig {
        compacted: config.compacted || points.cleaned().get(dir).is_some(),
        ..config
    }
}

/// The common parameters of the steps of opening a log.
pub(crate) struct Opener<'a> {
    pub disk: &'a Arc<dyn Disk>,
    pub dir: &'a str,
    pub config: LogConfig,
    pub now: Timestamp,
    /// How segments are opened: `Open::Read` if the log is only inspected.
    pub how: Open,
    /// The stored start offset; 0 if the log has none.
    pub start: Offset,
    pub recovery_point: Offset,
    /// Missing offsets between segments below this offset were removed by the cleaner, not lost in
    /// a crash.
    pub no_loss_below: Offset,
    /// The cleaner checkpoint; 0 if the log has none.
    pub cleaned_to: Offset,
}

impl Opener<'_> {
    pub fn path(&self, base: Offset, file: SegmentFile) -> String {
        join(self.dir, &segment_file(base, file))
    }

    /// Whether files must stay as they are. Then producer snapshots are not read, since reading a
    /// broken one removes it.
    pub fn only_inspects(&self) -> bool {
        matches!(self.how, Open::Read)
    }

    /// Decides what recovery keeps.
    fn plan_recovery(
        &self,
        found: &Findings,
        start: Offset,
        is_clean: bool,
    ) -> Result<Plan, LogError> {
        let damaged = |damage| damaged(self.dir, self.recovery_point, damage);
        let plan = if found.is_adopted_whole() {
            let end = found
                .segments
                .last()
                .map_or(Offset::ZERO, |active| active.end);
            always!(
                end == self.recovery_point,
                "a log that was not read ends at its recovery point"
            );
            Plan {
                keep: 0,
                end,
                cut: None,
            }
        } else {
            let is_torn = !is_clean && self.recovery_point > Offset::ZERO;
            let plan = plan(
                &found.scanned,
                &found.unscanned,
                self.recovery_point,
                is_torn,
            );
            let plan = plan.map_err(damaged)?;
            always!(plan.keep + found.adopted == found.segments.len());
            plan
        };

        if is_clean && start > plan.end {
            let reason = format!(
                "it was closed cleanly and ends there, but `{LOG_STARTS}` has the start offset \
                 {start} (correct that line)"
            );
            return Err(damaged(Damage {
                offset: plan.end,
                reason,
            }));
        }

        Ok(plan)
    }

    /// Applies the plan to the log's files, durably. Returns the number of bytes that were written
    /// again, or `None` if the log must be read again.
    async fn apply_plan(
        &self,
        found: &mut Findings,
        plan: &Plan,
        is_clean: bool,
        below: &[Offset],
    ) -> Result<Option<u64>, LogError> {
        let io = |what| failed(self.dir, what);

        // Deal with the segments below the start first: on a full disk nothing else may succeed.
        if is_clean && self.is_start_in_doubt(found) {
            for base in below {
                self.set_aside(*base, "it is below a log start offset that may be wrong")
                    .await
                    .map_err(io("setting a segment aside failed"))?;
            }
        } else if self.start <= plan.end {
            let first = found
                .segments
                .first()
                .map_or(Offset::ZERO, |first| first.base);
            self.remove_below(below, first)
                .await
                .map_err(io("removing segments below its start offset failed"))?;
        }

        for copy in &found.copies {
            let why = "it is a copy of another segment under a wrong name";
            self.set_aside(*copy, why)
                .await
                .map_err(io("setting a copied segment aside failed"))?;
        }

        if let Some(cut) = &plan.cut {
            self.cut(found, cut)
                .await
                .map_err(io("cutting a torn tail failed"))?;
        }

        let rewritten = self
            .sync_kept(found)
            .await
            .map_err(io("syncing what was kept failed"))?;

        if rewritten.is_some() {
            self.rebuild_files(found)
                .await
                .map_err(io("rebuilding the files derived from its segments failed"))?;
        }

        Ok(rewritten)
    }

    /// The last step after `apply_plan`. `entries` are those of the directory before the opening.
    async fn end_repair(
        &self,
        found: &Findings,
        entries: &[Entry],
        keeps_segments: bool,
    ) -> io::Result<FileState> {
        // the truncation is durable now
        if entries.iter().any(|entry| entry.name == TRUNCATING) {
            self.disk.remove(&join(self.dir, TRUNCATING)).await?;
        }

        // A clean stop must sync the removal of a snapshot, because the next opening removes its
        // `.batches`.
        let keeps_snapshots =
            found.snapshots.len() == of_kind(entries, SegmentFile::Snapshot).len();
        if found.is_adopted_whole() && keeps_segments && keeps_snapshots {
            Ok(FileState::Complete)
        } else {
            Ok(FileState::InUse)
        }
    }

    /// Builds the log from the results. It starts with its first segment.
    fn build_log(
        &self,
        topic_id: Uuid,
        found: &mut Findings,
        points: &RecoveryPoints,
        file_state: FileState,
    ) -> Log {
        let active = found.segments.pop().expect("at least one segment");
        let rolled = std::mem::take(&mut found.segments);

        Log {
            disk: self.disk.clone(),
            dir: self.dir.to_owned(),
            folder_owner: Default::default(),
            topic_id,
            config: self.config,
            writer: Writer::new(points.clone(), self.dir),
            start: rolled.first().map_or(active.base, |first| first.base),
            remote_start: None,
            start_marker: StartMarker::Absent,
            rolled: rolled.into_iter().collect(),
            active,
            active_created: self.now,
            has_preallocated: self.config.preallocate,
            loaded_at: self.now,
            epochs: Arc::new(std::mem::take(&mut found.epochs)),
            producers: std::mem::take(&mut found.producers),
            damaged: Arc::default(),
            unsynced: Default::default(),
            unsynced_dirs: Default::default(),
            unsynced_others: Vec::new(),
            snapshots: std::mem::take(&mut found.snapshots),
            resume_points: std::mem::take(&mut found.resume_points),
            has_unsaved_expiry: false,
            gone: Vec::new(),
            file_state,
            fenced: None,
            violation: None,
            cuts: 0,
            journaling: None,
        }
    }

    /// Sets the log start offset to the stored offset `start`. Only a tiered log can start below
    /// its first segment. A log that ends below `start` begins again there, empty. Its segments and
    /// those in `below` are then kept under another name instead of being deleted: the stored
    /// offset may be wrong, and nothing else shows that these records should go.
    async fn begin_at(
        &self,
        log: &mut Log,
        start: Offset,
        mut below: Vec<Offset>,
    ) -> io::Result<()> {
        if self.config.is_tiered && start < log.start {
            log.remote_start = Some(start);
        }
        if start <= log.active.end {
            log.start_at(start.max(log.start));
            return Ok(());
        }

        below.append(&mut log.restart_empty(start).await?);
        for base in below {
            self.set_aside(base, "it ends below the log start offset")
                .await?;
        }
        self.disk.sync_dir(self.dir).await
    }
}

/// Removes the files of segments that were deleted earlier. They have no readers any more.
async fn remove_deleted(disk: &Arc<dyn Disk>, dir: &str, entries: &[Entry]) -> io::Result<()> {
    for entry in entries {
        let is_deleted = segment_of(&entry.name).is_some() && entry.name.ends_with(DELETED_SUFFIX);
        if is_deleted && entry.kind == EntryKind::File && !marker::is_marker(&entry.name) {
            disk.remove(&join(dir, &entry.name)).await?;
        }
    }
    Ok(())
}

async fn list_entries(disk: &Arc<dyn Disk>, dir: &str) -> Result<Vec<Entry>, LogError> {
    let listed = disk.list(dir).await;
    listed.map_err(failed(dir, "listing its directory failed"))
}

fn damaged(dir: &str, recovery_point: Offset, damage: Damage) -> LogError {
    LogError::Damaged {
        dir: dir.to_owned(),
        offset: damage.offset,
        recovery_point,
        reason: damage.reason,
    }
}

/// The error for a log without `partition.metadata`.
fn incomplete(dir: &str, found: &Findings, recovery_point: Offset) -> LogError {
    let empty = found.scanned.iter().all(|segment| segment.len == 0) && found.unscanned.is_empty();
    if empty && recovery_point == Offset::ZERO {
        return LogError::Incomplete {
            dir: dir.to_owned(),
        };
    }

    LogError::BadFile {
        path: join(dir, crate::names::PARTITION_METADATA),
        reason: "it is missing, so the topic of these records is unknown".into(),
    }
}
