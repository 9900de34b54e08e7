//! A log whose oldest records lie only in an object store (KIP-405).
//!
//! Its files mean what they mean in Kafka. `log-start-offset-checkpoint` and the leader epochs
//! cover both tiers, and the local part begins with the first segment.
//!
//! The leader deletes the objects below the log start offset. So that offset never follows from
//! the segments: a tiered log that the checkpoint does not list starts at 0.

use std::sync::Arc;

use bytes::Bytes;
use milena_probe::always;
use milena_runtime::{Disk, io};
use milena_types::{Offset, Timestamp};

use super::retain::Retained;
use super::snapshots;
use crate::epochs::LeaderEpochs;
use crate::error::failed;
use crate::files::checkpoint::read_bytes_up_to;
use crate::names::{SegmentFile, join, segment_file};
use crate::producers::Producers;
use crate::retention::{Plan, Retention, SegmentAge, plan};
use crate::segment::Segment;
use crate::{Log, LogError, LogFolder, is_no_space};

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
async fn stored_snapshot(
    disk: &Arc<dyn Disk>,
    dir: &str,
    offset: Offset,
) -> io::Result<Option<Bytes>> {
    let path = join(dir, &segment_file(offset, SegmentFile::Snapshot));
    let stored = read_bytes_up_to(disk, &path, snapshots::SNAPSHOT_MAX).await?;
    Ok(stored.filter(|bytes| Producers::decode_snapshot(bytes, offset, Timestamp::NONE).is_ok()))
}

impl LogFolder {
    /// The intact producer snapshot at `offset`. `None` if there is none, or if the log has ended.
    pub async fn stored_snapshot(&self, offset: Offset) -> io::Result<Option<Bytes>> {
        match self.enter().await {
            Some(folder) => stored_snapshot(folder.disk, folder.dir, offset).await,
            None => Ok(None),
        }
    }
}

impl Log {
    /// The first offset on this disk. The records from the log start offset up to it are remote.
    pub fn local_start(&self) -> Offset {
        self.start
    }

    /// Makes the start of a log durable that was opened without its remote part, because its topic
    /// has asked to delete that part. Otherwise the start would go back after a crash, once the
    /// topic is tiered again.
    pub async fn forget_remote_part(&mut self) -> Result<(), LogError> {
        let start = self.log_start_offset().offset();
        let recorded = self.writer.points().log_starts().get(&self.dir);
        if recorded.unwrap_or(Offset::ZERO) >= start {
            return Ok(());
        }

        let confirmed = self.confirm_start(start).await;
        confirmed.map_err(failed(&self.dir, "marking its start failed"))?;
        self.record_start(start).await
    }

    /// The producer snapshot at `offset`, where a segment starts.
    pub async fn snapshot_at(&mut self, offset: Offset) -> Result<Bytes, LogError> {
        let dir = self.dir.clone();
        let unreadable = |error| LogError::ReadFailed {
            dir: dir.clone(),
            what: "reading its producers failed",
            error,
        };

        if self.segment_at(offset).base != offset {
            let error = io::Error::other(format!("no segment starts at offset {offset}"));
            return Err(unreadable(error));
        }

        let stored = stored_snapshot(&self.disk, &self.dir, offset).await;
        if let Some(snapshot) = stored.map_err(unreadable)? {
            return Ok(snapshot);
        }

        match self.replay(offset).await.map_err(unreadable)? {
            Ok(ref replayed) if let Some(violation) = &replayed.producers.violation => {
                self.violation.get_or_insert(violation.clone());
                Err(unreadable(io::Error::other(violation.to_string())))
            }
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

        let log_start = self.log_start_offset().offset();
        if let Err(error) = self.mark_start(log_start).await
            && !is_no_space(&error)
        {
            return Err(failed(&self.dir, "marking its start failed")(error));
        }

        // Kafka does not list an untiered log that starts with its first segment.
        let recorded = self.writer.points().log_starts().get(&self.dir);
        if recorded.unwrap_or(Offset::ZERO) < log_start {
            self.record_start(log_start).await?;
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
            .iter()
            .take_while(|segment| segment.end <= dispensable_to)
            .count();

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

        // The deletion is what frees a full disk, and the store's metadata has the epochs too.
        if let Err(error) = self.write_settled_epochs().await
            && !is_no_space(&error)
        {
            return Err(failed(&self.dir, "writing its leader epochs failed")(error));
        }

        always!(
            self.rolled
                .iter()
                .take(plan.delete)
                .all(|segment| segment.end <= dispensable_to),
            "a local segment goes only if the store has it, or if it is below the start"
        );
        let deleted = self.delete_oldest(plan.delete).await;
        plan.delete = deleted.map_err(|error| self.fence_retention(error))?;
        tracing::info!(
            log = %self.dir,
            local_start = %self.start,
            segments = plan.delete,
            "local segments deleted"
        );
        self.queue_deletions().await;
        Ok(self.retained(plan))
    }

    /// Deletes up to `count` segments, and returns how many. An error is a failed sync.
    ///
    /// No checkpoint says that these segments are gone. If a power loss brought one back without
    /// its successor, the log would have a gap. So each deletion is durable before the next begins,
    /// and before the segment's other files go.
    async fn delete_oldest(&mut self, count: usize) -> io::Result<usize> {
        self.disk.sync_dir(&self.dir).await?;
        for deleted in 0..count {
            let oldest = self
                .rolled
                .first()
                .expect("the active segment stays")
                .clone();
            self.sync_snapshot(oldest.end).await?;

            let name = segment_file(oldest.base, SegmentFile::Log);
            if let Err(error) = self.delete_later(&name).await
                && error.kind() != io::ErrorKind::NotFound
            {
                tracing::warn!(log = %self.dir, name, %error, "a segment could not be deleted yet");
                return Ok(deleted);
            }
            self.disk.sync_dir(&self.dir).await?;

            if oldest.end > self.start {
                self.remote_start = Some(self.log_start_offset().offset());
                self.start_at(oldest.end);
            }
            let gone = self.detach(1);
            self.gone.extend(gone);
        }
        Ok(count)
    }

    fn retained(&self, plan: Plan) -> Retained {
        Retained {
            plan,
            log_start_offset: self.log_start_offset(),
        }
    }

    /// Replaces the leader epochs below the local start offset, in memory. The checkpoint gets them
    /// when a segment is rolled or deleted, or the log is closed.
    pub fn set_remote_epochs(&mut self, mut epochs: LeaderEpochs) {
        epochs.truncate_from_end(self.start);
        epochs.truncate_from_start(self.log_start_offset().offset());

        // The last epoch of an old checkpoint seems to go on at the local start, and would replace
        // all newer epochs of the remote part.
        let newest_remote = epochs.latest();
        let mut local = (*self.epochs).clone();
        local.truncate_from_start(self.start);
        for entry in local.entries() {
            if Some(entry.epoch) >= newest_remote {
                epochs.assign(entry.epoch, entry.start);
            }
        }

        self.note_change();
        self.epochs = Arc::new(epochs);
    }

    /// Writes the leader epochs that have records to their checkpoint.
    pub(crate) async fn write_settled_epochs(&self) -> io::Result<()> {
        let mut epochs = (*self.epochs).clone();
        epochs.truncate_from_end(self.active.end);

        let written = self.write_epochs(&epochs).await;
        let reserve = self.writer.points().reserve();
        if reserve.release_if_full(&written).await {
            return self.write_epochs(&epochs).await;
        }
        written
    }
}

/// A record from the future must not keep its segment on the disk (KAFKA-20609).
fn local_age(segment: &Segment, now: Timestamp) -> SegmentAge {
    let mut age = segment.age();
    if age.newest > now {
        age.newest = segment.touched;
    }
    age
}
