//! A log whose oldest records lie only in an object store (KIP-405).
//!
//! `log-start-offset-checkpoint` keeps the *local* start offset, so the recovery of segments knows
//! nothing about tiers. The file [`REMOTE_PART`] adds the lower log start offset, and the leader
//! epochs in between. It is written before the local start rises over copied records, and removed
//! before the local start rises over deleted ones. So a crash neither loses records nor brings
//! deleted ones back.

use std::sync::Arc;

use bytes::Bytes;
use milena_probe::{always, reachable};
use milena_runtime::{Disk, io};
use milena_types::{Offset, Timestamp};

use super::retain::Retained;
use super::snapshots;
use crate::epochs::LeaderEpochs;
use crate::error::failed;
use crate::files::checkpoint::{read_bytes_up_to, replace};
use crate::names::{REMOTE_PART, REMOTE_PART_NEXT, SegmentFile, join, segment_file};
use crate::producers::Producers;
use crate::remote_part::RemotePart;
use crate::retention::{Plan, Retention, SegmentAge, plan};
use crate::segment::Segment;
use crate::{Log, LogError, is_no_space};

/// Which local segments a tiered log keeps. A negative limit means no limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LocalRetention {
    /// `local.retention.ms`.
    pub ms: i64,
    /// `local.retention.bytes`.
    pub bytes: i64,
    /// The store has all local records below this offset. The others stay.
    pub copied_to: Offset,
}

/// The intact producer snapshot at `offset` of the log in `dir`, if it has one.
pub async fn stored_snapshot(
    disk: &Arc<dyn Disk>,
    dir: &str,
    offset: Offset,
) -> io::Result<Option<Bytes>> {
    let path = join(dir, &segment_file(offset, SegmentFile::Snapshot));
    let stored = read_bytes_up_to(disk, &path, snapshots::SNAPSHOT_MAX).await?;
    Ok(stored.filter(|bytes| Producers::decode_snapshot(bytes, offset, Timestamp::NONE).is_ok()))
}

impl Log {
    /// The first offset on this disk. The records from the log start offset up to it are remote.
    pub fn local_start(&self) -> Offset {
        self.start
    }

    /// The producer snapshot at `offset`, where a segment starts.
    pub async fn snapshot_at(&mut self, offset: Offset) -> Result<Bytes, LogError> {
        let dir = self.dir.clone();
        let unreadable = |error| LogError::ReadFailed {
            dir: dir.clone(),
            what: "reading its producers failed",
            error,
        };

        if !self.segments().any(|segment| segment.base == offset) {
            let error = io::Error::other(format!("no segment starts at offset {offset}"));
            return Err(unreadable(error));
        }

        let stored = stored_snapshot(&self.disk, &self.dir, offset).await;
        if let Some(snapshot) = stored.map_err(unreadable)? {
            return Ok(snapshot);
        }

        match self.replay(offset).await.map_err(unreadable)? {
            Ok(replayed) => Ok(replayed.producers.encode_snapshot()),
            Err(damage) => Err(unreadable(io::Error::other(damage.reason))),
        }
    }

    /// [`Log::retain`] for a tiered log: deletes local segments that the store has, and leaves the
    /// log start offset as it is. It also rolls an active segment that should be copied.
    pub async fn retain_locally(
        &mut self,
        retention: LocalRetention,
        bound: Offset,
        now: Timestamp,
    ) -> Result<Retained, LogError> {
        self.check_not_fenced()?;
        if !self.queue_deletions().await {
            return Ok(self.retained(Plan::default()));
        }

        let limits = Retention {
            delete: true,
            ms: retention.ms,
            bytes: retention.bytes,
        };
        let ages = self.segments().map(|segment| local_age(segment, now));
        let ages: Vec<SegmentAge> = ages.collect();
        let mut plan = plan(&ages, self.start, bound, limits, now);

        let dispensable_to = retention.copied_to.max(self.start);
        let dispensable = self
            .rolled
            .partition_point(|segment| segment.end <= dispensable_to);

        // Only closed segments are copied, and no append may come that closes this one.
        let is_due = plan.roll_active && dispensable == self.rolled.len();
        let is_idle = now.get().saturating_sub(self.active.touched.get()) > self.config.segment_ms;
        let is_deleted = self.active.end <= self.start;
        let must_roll = self.active.size > 0 && (is_due || is_idle || is_deleted);

        plan.delete = plan.delete.min(dispensable);
        plan.roll_active = must_roll && self.roll_to_delete(now).await?;
        if plan.delete == 0 {
            return Ok(self.retained(plan));
        }

        let first_kept = self.rolled[plan.delete - 1].end;
        self.sync_snapshot(first_kept)
            .await
            .map_err(|error| self.fence_retention(error))?;

        if first_kept > self.start {
            let log_start = self.log_start_offset().offset();
            self.write_remote_part(log_start, first_kept).await?;
            self.raise_local_start(first_kept).await?;
        }

        let gone = self.detach(plan.delete);
        tracing::info!(
            log = %self.dir,
            local_start = %self.start,
            segments = gone.len(),
            "local segments deleted"
        );
        self.gone.extend(gone);
        self.queue_deletions().await;
        Ok(self.retained(plan))
    }

    fn retained(&self, plan: Plan) -> Retained {
        Retained {
            plan,
            log_start_offset: self.log_start_offset(),
        }
    }

    /// Like [`Log::restart_at`], but the records from `log_start` up to `at` are in the store.
    /// `epochs` and the producer `snapshot` come from the segment that ends at `at`. After a crash
    /// the log is either unchanged or has all of this.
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
        let part = RemotePart {
            start,
            end: at,
            epochs,
            snapshot,
        };

        // The restart takes effect when the local start offset is `at`. After a crash from then on,
        // the next opening finishes it from this file.
        let next = join(&self.dir, REMOTE_PART_NEXT);
        self.has_remote_files = true;
        match self.replace_file(&next, &part).await {
            Err(error) if is_no_space(&error) => {
                return Err(LogError::NoSpace {
                    dir: self.dir.clone(),
                });
            }
            written => written.map_err(failed(&self.dir, "writing its remote part failed"))?,
        }

        self.restart_with(at, producers).await?;
        self.continue_from(&part);

        if let Err(error) = put_next_in_place(&self.disk, &self.dir).await {
            self.fence(format!("restarting the log failed: {error}"));
            return Err(failed(&self.dir, "writing its remote part failed")(error));
        }

        reachable!("tier: a log restarted after its remote part");
        Ok(())
    }

    /// Puts `part` in front of the local segments, in memory.
    pub(crate) fn continue_from(&mut self, part: &RemotePart) {
        if part.start >= self.start {
            return;
        }

        let mut epochs = part.epochs.clone();
        epochs.truncate_from_end(self.start);

        // The checkpoint may date from before a restart from the store. Its last epoch then seems to
        // begin at the local start, and would replace all newer epochs of the remote part.
        let newest_remote = epochs.entries().last().map(|entry| entry.epoch);
        for local in self.epochs.entries() {
            if Some(local.epoch) >= newest_remote {
                epochs.assign(local.epoch, local.start);
            }
        }

        self.epochs = Arc::new(epochs);
        self.remote_start = Some(part.start);
    }

    /// Records durably that the log starts at `start`, and that the store has its records up to
    /// `end`.
    pub(crate) async fn write_remote_part(
        &mut self,
        start: Offset,
        end: Offset,
    ) -> Result<(), LogError> {
        always!(self.log_start_offset().offset() <= start && start < end);
        let mut epochs = (*self.epochs).clone();
        epochs.truncate_from_start(start);
        let part = RemotePart {
            start,
            end,
            epochs,
            snapshot: Bytes::new(),
        };

        let io = || failed(&self.dir, "writing its remote part failed");
        self.has_remote_files = true;

        // a restart that failed for lack of space must not be finished later
        let next = join(&self.dir, REMOTE_PART_NEXT);
        snapshots::remove(&self.disk, &next).await.map_err(io())?;

        let path = join(&self.dir, REMOTE_PART);
        self.replace_file(&path, &part).await.map_err(io())?;

        self.note_change();
        self.remote_start = Some(start);
        self.epochs = Arc::new(part.epochs);
        Ok(())
    }

    /// Raises the log start offset to the local one, durably.
    pub(crate) async fn drop_remote_part(&mut self) -> Result<(), LogError> {
        if !self.has_remote_files {
            return Ok(());
        }

        let io = || failed(&self.dir, "removing its remote part failed");
        for name in [REMOTE_PART_NEXT, REMOTE_PART] {
            let path = join(&self.dir, name);
            snapshots::remove(&self.disk, &path).await.map_err(io())?;
        }
        self.disk.sync_dir(&self.dir).await.map_err(io())?;

        self.note_change();
        self.has_remote_files = false;
        self.remote_start = None;
        Arc::make_mut(&mut self.epochs).truncate_from_start(self.start);
        Ok(())
    }

    async fn replace_file(&self, path: &str, part: &RemotePart) -> io::Result<()> {
        let written = replace(&self.disk, path, part.encode()).await;
        let reserve = self.writer.points().reserve();
        if reserve.release_if_full(&written).await {
            // the deletion that follows is what frees space on the full disk
            return replace(&self.disk, path, part.encode()).await;
        }
        written
    }
}

/// The last step of a restart.
pub(crate) async fn put_next_in_place(disk: &Arc<dyn Disk>, dir: &str) -> io::Result<()> {
    let next = join(dir, REMOTE_PART_NEXT);
    disk.rename(&next, &join(dir, REMOTE_PART)).await?;
    disk.sync_dir(dir).await
}

/// A record from the future must not keep its segment on the disk (KAFKA-20609).
fn local_age(segment: &Segment, now: Timestamp) -> SegmentAge {
    let mut age = segment.age();
    if age.newest > now {
        age.newest = segment.touched;
    }
    age
}
