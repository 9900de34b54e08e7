//! Deletes the segments that `retention::plan` selects. The steps, any of which a crash may
//! interrupt:
//!
//! 1. Roll the active segment if it is among them, durably.
//! 2. Sync the snapshot with the producers of the deleted records.
//! 3. Raise the log start offset, durably. From then on, the old segments are no longer part of the
//!    log.
//! 4. Remove them from the view for readers.
//! 5. Rename their files, and queue them for deletion.
//!
//! Readers with an old view or an open file can continue.

use std::sync::Arc;

use milena_probe::{always, audit, reachable};
use milena_runtime::{EntryKind, io};
use milena_types::{LogStartOffset, Offset, Timestamp};

use crate::directory::deletion_queue::Deletion;
use crate::names::{DELETED_SUFFIX, SegmentFile, base_of, is_aside, join, segment_of};
use crate::retention::{Plan, SegmentAge, plan};
use crate::segment::Segment;
use crate::{Log, LogError, LogStep};

/// The result of a retention run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Retained {
    /// The deleted segments, and the reasons.
    pub plan: Plan,
    /// The new log start offset.
    pub log_start_offset: LogStartOffset,
}

impl Log {
    /// Deletes the segments that the topic's retention settings do not keep, but none above
    /// `bound`: the high watermark or the last stable offset. If the disk is full, the next run
    /// deletes the rest. After a deletion, publish a new view to readers.
    pub async fn retain(&mut self, bound: Offset, now: Timestamp) -> Result<Retained, LogError> {
        self.check_not_fenced()?;
        always!(
            bound <= self.active.end,
            "the high watermark is not above the log end offset"
        );

        if !self.queue_deletions().await {
            // deleting more segments now could leave the old ones with a gap after them
            return Ok(Retained {
                plan: Plan::default(),
                log_start_offset: self.log_start_offset(),
            });
        }

        audit!(self, LogStep::Retains(now));
        let draft = self.plan_retention(bound, now);
        let bases = self.segment_bases();
        for base in &bases[draft.delete - draft.by_time..draft.delete] {
            self.confirm_age(*base).await?;
        }

        let mut plan = self.plan_retention(bound, now);
        if plan.roll_active && !self.roll_to_delete(now).await? {
            // The disk has no space for a new segment, so the active one stays.
            plan.delete -= 1;
            plan.roll_active = false;
        }

        if plan.delete > 0 {
            let first_kept = self
                .segments()
                .nth(plan.delete)
                .expect("the active segment stays")
                .base;

            // appends may have rolled the segment again while its snapshot was still being synced
            self.sync_snapshot(first_kept)
                .await
                .map_err(|error| self.fence_retention(error))?;
            self.raise_start(first_kept, bound).await?;

            let gone = self.detach(plan.delete);
            tracing::info!(
            log = %self.dir,
            start = %self.start,
            segments = gone.len(),
            below_start = plan.below_start,
            by_size = plan.by_size,
            by_time = plan.by_time,
            "segments deleted"
                    );
            self.gone.extend(gone);
            self.queue_deletions().await;
        }

        audit!(self, LogStep::Retained(bound));
        self.warn_if_held_by_untimed_segment(now);
        Ok(Retained {
            plan,
            log_start_offset: self.log_start_offset(),
        })
    }

    fn plan_retention(&self, bound: Offset, now: Timestamp) -> Plan {
        let ages: Vec<SegmentAge> = self.segments().map(Segment::age).collect();
        plan(&ages, self.start, bound, self.config.retention, now)
    }

    /// A segment without timestamps, as in format v0, ages only while this process runs. With a
    /// long retention it may never expire, and it keeps all later segments with it.
    fn warn_if_held_by_untimed_segment(&self, now: Timestamp) {
        let retention = self.config.retention;
        let is_untimed =
            |segment: &Arc<Segment>| segment.size > 0 && segment.max_timestamp().is_none();
        if !retention.delete || retention.ms < 0 || !self.rolled.first().is_some_and(is_untimed) {
            return;
        }

        if let Some(timed) = self
            .segments()
            .find(|segment| segment.max_timestamp().is_some())
            && now.get().saturating_sub(timed.age().newest.get()) > retention.ms
        {
            tracing::warn!(
                log = %self.dir,
                offset = %timed.base,
                "expired records are kept, because the records below this offset have no \
                 timestamps and age from the node's start; `milena topic delete-records` removes them"
            );
        }
    }

    pub(crate) fn segments(&self) -> impl Iterator<Item = &Segment> {
        self.rolled
            .iter()
            .map(|segment| &**segment)
            .chain([&self.active])
    }

    /// Starts a new segment, durably. If the old segments were deleted without it, the log would
    /// lose its offsets. Returns false if there was no space.
    pub(crate) async fn roll_to_delete(&mut self, now: Timestamp) -> Result<bool, LogError> {
        let mut rolled = self.roll(now).await;
        if self
            .writer
            .points()
            .reserve()
            .release_if_full(&rolled)
            .await
        {
            rolled = self.roll(now).await;
        }

        match rolled {
            Ok(()) => {}
            Err(error) if crate::is_no_space(&error) => return Ok(false),
            Err(error) => return Err(self.fence_retention(error)),
        }

        reachable!("log: the active segment was rolled to be deleted");
        if let Err(error) = self.disk.sync(&self.active.file).await {
            return Err(self.fence_retention(error));
        }
        if let Err(error) = self.disk.sync_dir(&self.dir).await {
            return Err(self.fence_retention(error));
        }

        // No append may follow, as on a full disk. The old segment's files stay open, and keep their
        // space, until a ticket has taken them. So this roll must be due for one like any other.
        self.unsynced
            .insert(self.active.base, self.active.file.clone());
        Ok(true)
    }

    pub(crate) fn fence_retention(&mut self, error: io::Error) -> LogError {
        self.fence(format!("rolling a segment failed: {error}"));
        LogError::Io {
            dir: self.dir.clone(),
            what: "rolling a segment failed",
            error,
        }
    }

    /// Removes the `count` oldest segments from the view for readers.
    pub(crate) fn detach(&mut self, count: usize) -> Vec<Offset> {
        always!(
            count <= self.rolled.len(),
            "the active segment is never detached"
        );

        let gone: Vec<Offset> = self
            .rolled
            .iter()
            .take(count)
            .map(|segment| segment.base)
            .collect();
        for base in &gone {
            self.rolled.remove(*base);
            self.snapshots.remove(base);
        }
        self.note_change();

        always!(
            self.segments()
                .next()
                .is_some_and(|first| first.base <= self.start)
        );
        self.check_invariants();
        gone
    }

    /// Queues the files of removed segments for deletion. After an error, the next retention run or
    /// the next opening of the log retries. Returns whether all files were renamed.
    pub(crate) async fn queue_deletions(&mut self) -> bool {
        if self.gone.is_empty() {
            return true;
        }

        match self.rename_gone().await {
            Ok(()) => self.gone.clear(),
            Err(error) => {
                tracing::warn!(
                    log = %self.dir,
                    %error,
                    "the files of deleted segments could not be renamed yet"
                );
            }
        }
        self.gone.is_empty()
    }

    /// Renames all files of the removed segments, and adds them to the deletion queue.
    async fn rename_gone(&self) -> io::Result<()> {
        always!(self.gone.is_sorted(), "the oldest segments go first");
        for entry in self.disk.list(&self.dir).await? {
            let Some(base) = segment_of(&entry.name) else {
                continue;
            };

            // a crash may have left the indexes of a segment that was deleted earlier
            let is_derived = SegmentFile::BESIDE
                .iter()
                .any(|kind| base_of(&entry.name, *kind).is_some());
            let is_left_over = is_derived && Some(&base) < self.gone.first();
            let is_gone = self.gone.binary_search(&base).is_ok() || is_left_over;
            let has_last_name = entry.name.ends_with(DELETED_SUFFIX) || is_aside(&entry.name);
            if !is_gone || entry.kind != EntryKind::File || has_last_name {
                continue;
            }

            self.delete_later(&entry.name).await?;
        }

        Ok(())
    }

    /// Renames the file `name`, and adds it to the deletion queue.
    pub(super) async fn delete_later(&self, name: &str) -> io::Result<()> {
        let path = join(&self.dir, name);
        let last_name = format!("{path}{DELETED_SUFFIX}");
        self.disk.rename(&path, &last_name).await?;

        let queue = self.writer.points().deletion_queue();
        queue.delete_later(Deletion::File(last_name), self.config.file_delete_delay_ms);
        Ok(())
    }
}
