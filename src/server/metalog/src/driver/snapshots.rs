//! The driver's work with snapshots: has them written in the background, deletes old ones and the
//! log that they cover, sends chunks, and replaces the log with a fetched snapshot. The order of
//! the steps makes it safe to crash at any point: first the snapshot is complete and durable under
//! its name, then the log durably starts at the end of a snapshot, and only then older files are
//! deleted.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use milena_log::{Log, LogError};
use milena_probe::{always, sometimes};
use milena_quorum::{Body, Event, SnapshotId, Voters, VotersOrigin};
use milena_runtime::sync::oneshot;
use milena_runtime::{File, Lane, Open, io};
use milena_types::{ErrorCode, HighWatermark, LeaderEpoch, Offset, Timestamp};

use super::inbox::Taken;
use crate::driver::Driver;
use crate::peers::{Records, Reply};
use crate::snapshot;
use crate::snapshot::contents::Contents;
use crate::snapshot::policy::{SnapshotTrigger, StoredSnapshot, should_delete_oldest};
use crate::{MetaLogError, names, space};

/// The driver's state for snapshots.
pub(crate) struct Snapshots {
    /// The valid snapshots on the disk, oldest first.
    pub(crate) stored: Vec<StoredSnapshot>,
    /// The voter sets of the log and the snapshots, oldest first, as far back as a new snapshot may
    /// need them.
    pub(crate) voters: Vec<Voters>,
    pub(crate) trigger: SnapshotTrigger,
    /// Whether a snapshot is being written.
    pub(crate) is_writing: bool,
    /// The unfinished file of a snapshot that is being fetched.
    pub(crate) fetched: Option<Arc<dyn File>>,
    /// The snapshot chunk of the response that the core is handling.
    pub(crate) chunk: Bytes,
}

impl Snapshots {
    pub(crate) fn new(
        stored: Vec<StoredSnapshot>,
        voters: Vec<Voters>,
        trigger: SnapshotTrigger,
    ) -> Snapshots {
        Snapshots {
            stored,
            voters,
            trigger,
            is_writing: false,
            fetched: None,
            chunk: Bytes::new(),
        }
    }

    pub(crate) fn newest(&self) -> Option<SnapshotId> {
        self.stored.last().map(|snapshot| snapshot.id)
    }

    /// The voter set in force at `end`, if `kraft.version` is above 0.
    fn voters_at(&self, end: Offset) -> Option<Voters> {
        let newest_below = self
            .voters
            .iter()
            .rfind(|voters| is_recorded_below(voters, end));
        let voters = newest_below.or(self.voters.first())?;
        (voters.kraft_version > 0).then(|| voters.clone())
    }

    /// Adds a voter set that came into force.
    pub(crate) fn add_voters(&mut self, voters: Voters) {
        self.voters.push(voters);
    }

    /// Forgets the voter sets that were truncated from the log, which now ends at `end`.
    pub(crate) fn truncated(&mut self, end: Offset) {
        self.voters
            .retain(|voters| !matches!(voters.origin, VotersOrigin::Log(at) if at >= end));
    }
}

/// Whether `voters` come from a record below `offset`.
fn is_recorded_below(voters: &Voters, offset: Offset) -> bool {
    matches!(voters.origin, VotersOrigin::Log(at) if at < offset)
}

/// Empties `log` and moves it to `end`, the end of a durable snapshot. Can be repeated after an
/// error for lack of space.
pub(crate) async fn restart_log_at(log: &mut Log, end: Offset) -> Result<(), LogError> {
    let start = log.log_start_offset().offset();
    log.truncate_to(start).await?;
    if log.log_end_offset().offset() < end {
        log.restart_at(end).await?;
    }

    always!(log.log_start_offset().offset() == end && log.log_end_offset().offset() == end);
    Ok(())
}

impl Driver {
    /// Whether a snapshot is due. Checked after each commit.
    pub(crate) fn is_snapshot_due(&self) -> bool {
        if self.snapshots.is_writing {
            return false;
        }

        let now = self.rt.now().monotonic;
        self.snapshots.trigger.is_due(&self.config.snapshots, now)
    }

    /// Starts to write a snapshot of everything below `end`. Its last record was appended at
    /// `newest`.
    pub(crate) async fn take_snapshot(&mut self, end: Offset, newest: Timestamp, records: Records) {
        let view = self.log.view();
        let Some(epoch) = view.epoch_at(end.plus(-1)) else {
            return;
        };
        let is_in_log = end > view.log_start_offset.offset();
        let is_newer = self
            .snapshots
            .newest()
            .is_none_or(|newest| newest.end < end);
        let is_committed = self
            .quorum
            .high_watermark()
            .is_some_and(|watermark| end <= watermark.offset());
        if !(is_in_log && is_newer && is_committed && self.is_snapshot_due()) {
            return;
        }

        let id = SnapshotId { end, epoch };
        let voters = self.snapshots.voters_at(end);
        self.snapshots.is_writing = true;
        self.snapshots.trigger = SnapshotTrigger::new(0, self.rt.now().monotonic);
        self.published
            .change(|state| state.snapshot_due = false)
            .await;

        // A start reads the log from here on, once the stored recovery point has come this far.
        self.log.save_resume_point().await;

        let points = self.points.clone();
        let disk = self.disk.clone();
        let inbox = self.inbox.clone();
        let task = async move {
            let contents = Contents {
                newest,
                voters,
                records: records(),
            };

            let written = match snapshot::files::write(&disk, id, &contents).await {
                Ok(written) => written,
                Err(error) => Err(error.to_string()),
            };
            if written.is_err() {
                // If the unfinished file cannot be removed now, the next start removes it.
                let _ = snapshot::files::remove(&disk, &[names::partial(id, "taken")]).await;
            } else if let Err(error) = points.flush().await {
                tracing::warn!(
                    %error,
                    "the recovery point could not be stored, so a start reads more of the metadata log"
                );
            }

            inbox.report(|reports| reports.taken = Some((id, written)));
        };
        self.rt.spawn(Lane::Control, "metadata snapshot", task);
    }

    /// Handles the result of writing a snapshot.
    pub(crate) async fn snapshot_taken(
        &mut self,
        (id, written): Taken,
    ) -> Result<(), MetaLogError> {
        self.snapshots.is_writing = false;
        let snapshot = match written {
            Ok(snapshot) => snapshot,
            Err(reason) => {
                sometimes!("metalog: a snapshot could not be written");
                tracing::warn!(
                    ?id,
                    reason,
                    "a metadata snapshot could not be written; the log stays as it is"
                );
                return Ok(());
            }
        };

        if self.snapshots.newest().is_some_and(|newest| id <= newest) {
            // A newer snapshot of the leader arrived in the meantime.
            sometimes!("metalog: a snapshot was older than a fetched one");
            return self.remove_files(&[id]).await;
        }

        sometimes!("metalog: a snapshot was taken");
        tracing::info!(
            end = %id.end,
            epoch = %id.epoch,
            bytes = snapshot.bytes,
            "metadata snapshot taken"
        );
        self.snapshots.stored.push(snapshot);
        let deleted = self.apply_retention().await?;

        // Readers open the newest published snapshot, so a file is deleted only after a newer one
        // is published.
        self.publish_snapshots().await?;
        self.remove_files(&deleted).await
    }

    /// Deletes old snapshots and the log below the oldest remaining one. Returns the ids whose
    /// files can be deleted.
    async fn apply_retention(&mut self) -> Result<Vec<SnapshotId>, MetaLogError> {
        let mut deleted = Vec::new();
        let watermark = self
            .quorum
            .high_watermark()
            .map_or(Offset::ZERO, HighWatermark::offset);

        while should_delete_oldest(
            &self.snapshots.stored,
            self.log.size(),
            &self.config.snapshots,
            self.rt.now().wall,
        ) {
            let start = self.snapshots.stored[1].id.end;
            if let Err(error) = self.log.raise_start(start, watermark).await {
                tracing::warn!(
                    %error,
                    "old records of the metadata log could not be deleted; the next snapshot tries \
                     again"
                );
                return Ok(deleted);
            }

            sometimes!("metalog: the log start moved to the end of a snapshot");
            deleted.push(self.snapshots.stored.remove(0).id);

            if let Err(error) = self.log.retain(watermark, self.rt.now().wall).await {
                let what = "dropping old segments";
                return Err(MetaLogError::log(&self.directory, what, &error));
            }
            self.points.deletion_queue().remove_due().await;
        }

        // Of the voter sets below the log start, only the newest is still in force there.
        let start = self.log.log_start_offset().offset();
        let voters = &mut self.snapshots.voters;
        if let Some(first_needed) = voters
            .iter()
            .rposition(|voters| is_recorded_below(voters, start))
        {
            voters.drain(..first_needed);
        }

        Ok(deleted)
    }

    async fn remove_files(&mut self, ids: &[SnapshotId]) -> Result<(), MetaLogError> {
        let paths: Vec<String> = ids
            .iter()
            .map(|id| names::checkpoint(id.end, id.epoch))
            .collect();

        if let Err(error) = snapshot::files::remove(&self.disk, &paths).await {
            // Nothing uses the file, so it can stay.
            tracing::warn!(
                %error,
                "an old metadata snapshot could not be deleted; the next start tries again"
            );
        }
        Ok(())
    }

    /// Tells the core and the readers which snapshots exist and where the log starts.
    async fn publish_snapshots(&mut self) -> Result<(), MetaLogError> {
        let view = self.log.view();
        let newest = self.snapshots.newest();
        self.published
            .change(|state| {
                state.view = view;
                state.snapshot = newest;
            })
            .await;

        let (Some(oldest), Some(newest)) = (self.snapshots.stored.first(), newest) else {
            return Ok(());
        };

        let event = Event::Snapshots {
            oldest: oldest.id,
            newest,
            log_start: self.log.log_start_offset().offset(),
        };
        self.event(event).await
    }

    /// Answers with a chunk of a snapshot, read in a task of its own.
    pub(crate) fn answer_chunk(&self, mut reply: Reply, sender: oneshot::Sender<Reply>) {
        let Body::FetchSnapshot { id, position, .. } = reply.response.body else {
            unreachable!("invariant broken: a snapshot chunk for another request");
        };

        let disk = self.disk.clone();
        let max_bytes = self.config.fetch_bytes_max;
        let is_known = self
            .snapshots
            .stored
            .iter()
            .any(|snapshot| snapshot.id == id);

        let task = async move {
            let chunk = if is_known {
                snapshot::files::read_chunk(&disk, id, position, max_bytes).await
            } else {
                Ok(None)
            };

            match chunk {
                Ok(Some((_, size))) if position >= size => {
                    reply.response.error = ErrorCode::PositionOutOfRange;
                }
                Ok(Some((chunk, size))) => {
                    sometimes!("metalog: a snapshot chunk was served");
                    let bytes = chunk.len() as u64;
                    reply.response.body = Body::FetchSnapshot {
                        id,
                        size,
                        position,
                        bytes,
                    };
                    reply.records = chunk;
                }
                Ok(None) => reply.response.error = ErrorCode::SnapshotNotFound,
                Err(error) => {
                    tracing::warn!(?id, %error, "a metadata snapshot cannot be read");
                    reply.response.error = ErrorCode::SnapshotNotFound;
                }
            }

            // The caller may have stopped waiting.
            let _ = sender.send(reply);
        };
        self.rt
            .spawn(Lane::Control, "metadata snapshot chunk", task);
    }

    /// Stores a chunk of the leader's snapshot. After the last chunk, the snapshot replaces the
    /// log.
    pub(crate) async fn store_chunk(
        &mut self,
        id: SnapshotId,
        position: u64,
        is_last: bool,
        events: &mut VecDeque<Event>,
    ) -> Result<(), MetaLogError> {
        let partial = names::partial(id, "fetched");
        let chunk = std::mem::take(&mut self.snapshots.chunk);

        loop {
            let written = self.write_chunk(&partial, position, chunk.clone(), is_last);
            match written.await {
                Ok(()) => break,
                Err(error) if milena_log::is_no_space(&error) && !self.inbox.is_to_stop() => {
                    space::make_room(&self.rt, &self.reserve).await;
                }
                Err(error) => {
                    let what = "storing a snapshot from the leader";
                    return Err(MetaLogError::io(&self.directory, what, &error));
                }
            }
        }

        if !is_last {
            return Ok(());
        }

        self.snapshots.fetched = None;
        let failed = |error: io::Error| {
            let what = "installing a snapshot from the leader";
            MetaLogError::io(&self.directory, what, &error)
        };

        let read = snapshot::files::read(&self.disk, &partial, id).await;
        match read.map_err(failed)? {
            Ok((snapshot, contents)) => {
                snapshot::files::publish(&self.disk, &partial, id)
                    .await
                    .map_err(failed)?;
                self.install(snapshot, contents.voters, events).await
            }
            Err(reason) => {
                sometimes!("metalog: a fetched snapshot was invalid");
                tracing::warn!(
                    ?id,
                    reason,
                    "the leader sent an incomplete or corrupted snapshot; it is fetched again"
                );
                snapshot::files::remove(&self.disk, &[partial])
                    .await
                    .map_err(failed)?;
                events.push_back(Event::NotInstalled(id));
                Ok(())
            }
        }
    }

    async fn write_chunk(
        &mut self,
        partial: &str,
        position: u64,
        chunk: Bytes,
        is_last: bool,
    ) -> io::Result<()> {
        // A chunk at position 0 starts the file over.
        let file = match &self.snapshots.fetched {
            Some(file) if position > 0 => file.clone(),
            _ => {
                let file = self.disk.open(partial, Open::Write).await?;
                file.set_len(position).await?;
                self.snapshots.fetched = Some(file.clone());
                file
            }
        };
        file.write_at(position, &[chunk]).await?;

        if is_last {
            self.disk.sync(&file).await
        } else {
            Ok(())
        }
    }

    /// Replaces the log with a complete and durable snapshot: the log restarts at its end.
    async fn install(
        &mut self,
        snapshot: StoredSnapshot,
        voters: Option<Voters>,
        events: &mut VecDeque<Event>,
    ) -> Result<(), MetaLogError> {
        always!(
            self.log.pending_syncs() == 0,
            "a snapshot replaces the log during a sync"
        );
        let id = snapshot.id;

        // Readers must leave the log first, or they would find files that are being emptied.
        self.published
            .change(|state| {
                state.replaced_below = id.end;
                state.snapshot = Some(id);
            })
            .await;

        loop {
            match restart_log_at(&mut self.log, id.end).await {
                Ok(()) => break,
                Err(LogError::NoSpace { .. }) if !self.inbox.is_to_stop() => {
                    space::make_room(&self.rt, &self.reserve).await;
                }
                Err(error) => {
                    let what = "moving the log to the end of a snapshot";
                    return Err(MetaLogError::log(&self.directory, what, &error));
                }
            }
        }

        sometimes!("metalog: a leader's snapshot took the place of the log");
        tracing::info!(
            end = %id.end,
            epoch = %id.epoch,
            "a snapshot from the leader replaced the metadata log"
        );

        let replaced = std::mem::replace(&mut self.snapshots.stored, vec![snapshot]);
        let mut replaced: Vec<SnapshotId> = replaced.iter().map(|snapshot| snapshot.id).collect();
        // An earlier snapshot with the same id had the same file.
        replaced.retain(|earlier| *earlier != id);
        self.uncommitted.truncated(Offset::ZERO);
        self.snapshots.truncated(Offset::ZERO);
        if let Some(voters) = &voters {
            self.snapshots.voters = vec![voters.clone()];
        }

        self.snapshots.trigger = SnapshotTrigger::new(0, self.rt.now().monotonic);
        let view = self.log.view();
        self.published.change(|state| state.view = view).await;
        self.remove_files(&replaced).await?;
        events.push_back(Event::Installed { id, voters });
        Ok(())
    }

    /// The epoch at the end of the log: that of its snapshot or of its last batch.
    pub(crate) fn last_epoch(&self) -> LeaderEpoch {
        let end = self.log.log_end_offset().offset();
        let mut stored = self.snapshots.stored.iter();
        match stored.find(|snapshot| snapshot.id.end == end) {
            Some(snapshot) => snapshot.id.epoch,
            None => self.log.latest_epoch().unwrap_or(LeaderEpoch(0)),
        }
    }
}
