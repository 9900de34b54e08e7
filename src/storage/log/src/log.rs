//! The writer of a log: its state, its simple queries, and fencing. The operations are in `write`,
//! `open` and `lifecycle`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use milena_probe::{Violation, always, audit, contain, expensive, reachable, verify};
use milena_runtime::sync::oneshot;
use milena_runtime::{Disk, File, io};
use milena_types::{Instant, LeaderEpoch, LogEndOffset, Offset, Timestamp, TopicId};

use crate::damage::Damaged;
use crate::directory::submission::{Submission, Writer};
use crate::epochs::LeaderEpochs;
use crate::folder::{FolderOwner, LogFolder};
use crate::journal::format::Place;
use crate::producers::Producers;
use crate::segment::Segment;
use crate::segment::rolled::Rolled;
use crate::{AppendError, Journal, LogConfig, LogError, LogStep, LogView};

/// The log of one partition, owned by its only writer.
///
/// The owner must:
///
/// 1. submit the result of [`Log::take_unsynced`] to the [`crate::Committer`];
/// 2. treat nothing as durable before the committer reports it;
/// 3. call [`Log::fence`] and drop the log when the committer fails;
/// 4. wait for pending syncs before it truncates or closes the log;
/// 5. never drop a future of a method that takes `&mut self`.
pub struct Log {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: String,
    pub(crate) folder_owner: FolderOwner,
    pub(crate) topic_id: TopicId,
    pub(crate) config: LogConfig,
    pub(crate) writer: Writer,
    /// The first offset on this disk. It may lie inside the first segment.
    pub(crate) start: Offset,
    /// The log start offset, if the records from there up to `start` are in an object store.
    pub(crate) remote_start: Option<Offset>,
    pub(crate) start_marker: StartMarker,
    /// The segments before the active one, oldest first.
    pub(crate) rolled: Rolled,
    pub(crate) active: Segment,
    pub(crate) active_created: Timestamp,
    /// Whether `preallocate` was ever set since the log was opened. The active segment may then end
    /// with zeroes, whatever the setting is now.
    pub(crate) has_preallocated: bool,
    /// When the log was opened, or last got batches from a leader.
    pub(crate) loaded_at: Timestamp,
    pub(crate) epochs: Arc<LeaderEpochs>,
    pub(crate) producers: Producers,
    pub(crate) damaged: Arc<Damaged>,
    /// The segment files that were written since the last ticket, by base offset.
    pub(crate) unsynced: BTreeMap<Offset, Arc<dyn File>>,
    pub(crate) unsynced_dirs: BTreeSet<String>,
    /// Other files of the log that are synced together with its segments.
    pub(crate) unsynced_others: Vec<Arc<dyn File>>,
    /// The offsets of the producer snapshots.
    pub(crate) snapshots: BTreeSet<Offset>,
    /// The offsets of the resume points.
    pub(crate) resume_points: BTreeSet<Offset>,
    /// Whether producers have expired that an opening after a crash would bring back.
    pub(crate) has_unsaved_expiry: bool,
    /// The base offsets of deleted segments whose files may not all be renamed yet.
    pub(crate) gone: Vec<Offset>,
    pub(crate) file_state: FileState,
    pub(crate) fenced: Option<String>,
    /// The first invariant that this log has broken.
    pub(crate) violation: Option<Violation>,
    /// How often the log was truncated.
    pub(crate) cuts: u64,
    /// `None` if every commit syncs the segments.
    pub(crate) journaling: Option<Journaling>,
}

/// The state of a log that may use the journal.
pub(crate) struct Journaling {
    pub journal: Journal,
    /// The number of its marker, if it has one.
    pub marker: Option<u64>,
    /// Gets the number of a marker that is being made, once that is durable.
    pub coming_marker: Option<oneshot::Receiver<u64>>,
    /// The number of tickets that could have used the journal, but had no marker.
    pub small_commits: u32,
    /// All that was appended since the last ticket; `None` if that was not kept.
    pub kept: Option<Kept>,
    /// As [`Log::allow_tail`].
    pub allows_tail: bool,
    /// The end of [`Log::write_through`].
    pub no_tail_until: Instant,
    /// While there is no tail: what was appended since the last pause, and when.
    pub recent_bytes: u64,
    pub last_append: Instant,
}

/// The bytes for the next entry of a log.
pub(crate) struct Kept {
    /// Their position in the segment.
    pub position: u32,
    pub pieces: Vec<Bytes>,
    pub bytes: u64,
}

/// The bytes of a ticket, for the journal.
#[derive(Debug)]
pub(crate) struct PendingEntry {
    pub place: Place,
    pub pieces: Vec<Bytes>,
}

/// The state of the files of an open log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FileState {
    /// They are durable, and closing the log would add nothing to them.
    Complete,
    /// All records are durable, but the previous process may not have synced the names of the files
    /// or the length of the active segment.
    Unconfirmed {
        /// Whether there is a snapshot at the log end offset. It may not be on the disk.
        has_snapshot: bool,
    },
    /// Closing the log must write the derived files, and sync everything.
    InUse,
}

/// A ticket for the records that were appended since the previous ticket and are not durable yet.
/// It must be submitted to the [`crate::Committer`], in the order of creation. If a ticket is
/// dropped, its data counts as lost, and the log can neither be closed nor truncated.
#[derive(Debug)]
pub struct Unsynced {
    /// Files to sync.
    pub files: Vec<Arc<dyn File>>,
    /// Directories to sync: the records of a new segment are durable only when its file name is
    /// (KAFKA-3968).
    pub dirs: Vec<String>,
    /// The end of the durable log once everything is synced.
    pub end: LogEndOffset,
    pub(crate) submission: Submission,
    /// If this is synced in the journal, the files need no sync.
    pub(crate) entry: Option<PendingEntry>,
    /// The bytes that the log had kept for an entry, whether or not it could make one.
    pub(crate) kept_bytes: u64,
}

/// What a log knows about the file that confirms its start (`open/tiered_start.rs`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StartMarker {
    /// The log has not been tiered.
    Absent,
    /// The file may exist, and may not be durable.
    Unsynced,
    /// The file confirms every start up to this offset.
    Durable(Offset),
}

impl Log {
    /// The log end offset: the offset of the next record.
    pub fn log_end_offset(&self) -> LogEndOffset {
        LogEndOffset(self.active.end)
    }

    /// The topic id.
    pub fn topic_id(&self) -> TopicId {
        self.topic_id
    }

    /// The log's directory, relative to the root of its disk.
    pub fn dir(&self) -> &str {
        &self.dir
    }

    /// That directory, for a task that works without the writer.
    pub fn folder(&self) -> LogFolder {
        self.folder_owner.handle(&self.disk, &self.dir)
    }

    /// The settings.
    pub fn config(&self) -> &LogConfig {
        &self.config
    }

    /// Changes the settings for later appends. A log that was compacted once may always have
    /// missing offsets.
    pub fn set_config(&mut self, config: LogConfig) {
        self.has_preallocated |= config.preallocate;
        self.config = LogConfig {
            compacted: config.compacted || self.config.compacted,
            ..config
        };
    }

    /// The newest leader epoch that has records or was assigned.
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest()
    }

    /// The largest known epoch up to `epoch`, and its end offset.
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        self.epochs.end_offset_for(epoch, self.active.end)
    }

    /// The start offset of each leader epoch.
    pub fn epochs(&self) -> &LeaderEpochs {
        &self.epochs
    }

    /// Assigns `epoch` to the log end offset before the first record of that epoch (KAFKA-7415). It
    /// is not persisted until the log has a record of the epoch. Does nothing if the log knows a
    /// newer epoch, because replaying the metadata log repeats all earlier leaders. Returns whether
    /// anything changed.
    pub fn assign_epoch(&mut self, epoch: LeaderEpoch) -> bool {
        if self.latest_epoch().is_some_and(|latest| epoch < latest) {
            return false;
        }
        Arc::make_mut(&mut self.epochs).assign(epoch, self.active.end)
    }

    /// Makes this log the successor of `earlier`, a log with the same records. It takes over the
    /// start offsets of the epochs, because some epochs have no records any more, or none yet
    /// (KAFKA-20961). Everything else that was derived from the earlier log becomes invalid.
    pub async fn become_successor_of(&mut self, earlier: &Log) {
        earlier.folder_owner.end().await;

        always!(
            self.log_end_offset() == earlier.log_end_offset(),
            "the successor of a log has the same end offset"
        );
        always!(
            self.topic_id == earlier.topic_id,
            "the successor of a log belongs to the same topic"
        );
        self.cuts = earlier.cuts + 1;
        self.epochs = earlier.epochs.clone();
        audit!(self, LogStep::Rebuilt);
    }

    /// How often the log was truncated since it was opened. Facts about the log from before a
    /// truncation may be wrong after it.
    pub fn cuts(&self) -> u64 {
        self.cuts
    }

    /// The state of idempotent producers.
    pub fn producers(&self) -> &Producers {
        &self.producers
    }

    /// Removes producers that have not appended for `producer.id.expiration.ms`. The time counts
    /// from when this node appended their newest batch, or opened the log. Call this from time to
    /// time, and then [`Log::save_resume_point`].
    pub fn expire_producers(&mut self, now: Timestamp) {
        let before = self.producers.entries().len();
        let expiration_ms = self.config.producer_id_expiration_ms;
        self.contained(|log| log.producers.expire(now, expiration_ms, log.loaded_at));

        // the snapshot of a clean stop must not bring them back
        if self.producers.entries().len() < before {
            self.note_change();
            self.has_unsaved_expiry = true;
            audit!(self, LogStep::Expired);
        }
    }

    /// Removes transactions that ended below `high_watermark`, because their end is replicated.
    pub fn replicated_up_to(&mut self, high_watermark: Offset) {
        self.producers.replicated_up_to(high_watermark);
    }

    /// The size of all batches in bytes.
    pub fn size(&self) -> u64 {
        self.rolled.bytes() + u64::from(self.active.size)
    }

    /// The rolled segment at `base`, or else the active one.
    pub(crate) fn segment_at(&self, base: Offset) -> &Segment {
        self.rolled
            .get(base)
            .map_or(&self.active, |rolled| &**rolled)
    }

    /// Replaces the segment that has the base offset of `segment`.
    pub(crate) fn replace_segment(&mut self, segment: Segment) {
        if segment.base == self.active.base {
            self.active = segment;
        } else {
            self.rolled.insert(segment);
        }
    }

    /// The base offsets of the segments; the last one is active.
    pub fn segment_bases(&self) -> Vec<Offset> {
        self.rolled
            .iter()
            .map(|segment| segment.base)
            .chain([self.active.base])
            .collect()
    }

    /// An immutable view of the log for readers. It is cheap to create.
    pub fn view(&self) -> Arc<LogView> {
        Arc::new(self.unshared_view())
    }

    /// Replaces `view` with a current one, in the same memory if no reader holds it.
    pub fn renew_view(&self, view: &mut Arc<LogView>) {
        match Arc::get_mut(view) {
            Some(unused) => *unused = self.unshared_view(),
            None => *view = self.view(),
        }
    }

    fn unshared_view(&self) -> LogView {
        LogView {
            rolled: self.rolled.clone(),
            active: self.active.clone(),
            epochs: self.epochs.clone(),
            damaged: self.damaged.clone(),
            transactions: self.producers.transactions().clone(),
            producers: self.producers.summary(),
            local_start: self.start,
            log_start_offset: self.log_start_offset(),
            log_end_offset: self.log_end_offset(),
        }
    }

    /// A ticket for everything that was appended since the previous one; `None` if that is nothing.
    /// Tickets must be submitted in the order of creation. If no ticket is taken while a sync is
    /// pending, the data is part of the next one. This limits the committer's queue to one
    /// submission per log.
    pub fn take_unsynced(&mut self) -> Option<Unsynced> {
        if self.unsynced.is_empty() {
            return None;
        }

        let kept = self
            .journaling
            .as_mut()
            .and_then(|journaling| journaling.kept.take());
        let kept_bytes = kept.as_ref().map_or(0, |kept| kept.bytes);
        let entry = kept.and_then(|kept| self.entry_for(kept));

        // One by one, so that the map keeps its memory for the next append.
        let mut files = Vec::with_capacity(self.unsynced.len());
        while let Some((_, segment)) = self.unsynced.pop_first() {
            files.push(segment);
        }
        files.append(&mut self.unsynced_others);

        let dirs = std::mem::take(&mut self.unsynced_dirs);
        Some(Unsynced {
            files,
            dirs: dirs.into_iter().collect(),
            end: self.log_end_offset(),
            submission: self.writer.submit(),
            entry,
            kept_bytes,
        })
    }

    /// The entry for the next ticket, if the journal can stand in for its sync: only bytes of the
    /// active segment are unsynced, and no other file or name.
    fn entry_for(&mut self, kept: Kept) -> Option<PendingEntry> {
        let journaling = self.journaling.as_mut()?;
        let has_more = self.unsynced.len() > 1
            || !self.unsynced_others.is_empty()
            || !self.unsynced_dirs.is_empty();
        if has_more {
            return None;
        }

        let Some(marker) = journaling.marker else {
            journaling.small_commits = journaling.small_commits.saturating_add(1);
            return None;
        };

        always!(
            u64::from(kept.position) + kept.bytes == u64::from(self.active.size),
            "an entry ends with its segment"
        );
        let place = Place {
            marker,
            topic_id: self.topic_id,
            leader_epoch: self.epochs.latest().unwrap_or(LeaderEpoch(-1)),
            segment: self.active.base,
            position: kept.position,
            end: self.active.end,
        };
        Some(PendingEntry {
            place,
            pieces: kept.pieces,
        })
    }

    /// Whether there is unsynced data.
    pub fn has_unsynced(&self) -> bool {
        !self.unsynced.is_empty()
    }

    /// The number of tickets whose commit has not ended.
    pub fn pending_syncs(&self) -> usize {
        self.writer.pending()
    }

    /// Whether a segment was rolled since the last ticket. Rolled segments must be synced soon,
    /// however rarely records are (Kafka flushes a segment when it rolls it).
    pub fn has_unsynced_roll(&self) -> bool {
        self.unsynced.len() > 1
    }

    /// The reason why the log is fenced, if it is.
    pub fn fenced(&self) -> Option<&str> {
        self.fenced.as_deref()
    }

    /// Rejects every append from now on (KAFKA-10778). The first cause is kept.
    pub fn fence(&mut self, cause: String) {
        if self.fenced.is_none() {
            tracing::error!(log = %self.dir, %cause, "the log was fenced");
            self.fenced = Some(cause);
        }
    }

    pub(crate) fn check_not_fenced(&self) -> Result<(), LogError> {
        match &self.fenced {
            Some(cause) => Err(LogError::Fenced {
                dir: self.dir.clone(),
                cause: cause.clone(),
            }),
            None => Ok(()),
        }
    }

    /// Fails unless all pending syncs have succeeded. A lost submission fences the log.
    pub(crate) fn check_no_pending_syncs(&mut self) -> Result<(), LogError> {
        self.check_not_fenced()?;
        let settled = self.writer.check_no_pending_syncs();
        if let Err(LogError::Fenced { cause, .. }) = &settled {
            self.fence(cause.clone());
        }
        settled
    }

    /// Fences the log because `what` failed, and returns the error.
    pub(crate) fn fence_io(&mut self, what: &'static str, error: &io::Error) -> AppendError {
        self.fence(format!("{what}: {error}"));
        self.storage_error()
    }

    /// Like [`Log::fence_io`], for other operations than appends.
    pub(crate) fn fence_after(&mut self, what: &'static str, error: io::Error) -> LogError {
        self.fence(format!("{what}: {error}"));
        LogError::Io {
            dir: self.dir.clone(),
            what,
            error,
        }
    }

    pub(crate) fn storage_error(&self) -> AppendError {
        let cause = self.fenced.clone().expect("the log is fenced");
        AppendError::Storage {
            dir: self.dir.clone(),
            cause,
        }
    }

    /// The first invariant that this log has broken. The owner must then stop using it: unlike a
    /// fence, this says nothing about the disk, and other logs go on.
    pub fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// Runs `step`, and keeps the first `verify!` that fails in it as [`Log::violation`].
    pub(crate) fn contained<T>(&mut self, step: impl FnOnce(&mut Log) -> T) -> T {
        let (result, violation) = contain(|| step(self));
        self.violation = self.violation.take().or(violation);
        result
    }

    pub(crate) fn check_invariants(&mut self) {
        let producer_violation = self.producers.violation.take();
        self.violation = self.violation.take().or(producer_violation);

        self.contained(|log| log.verify_offsets());
        self.check_derived_state();
    }

    /// What every reader and every change relies on. It takes constant time.
    fn verify_offsets(&self) {
        let Segment {
            base, end, size, ..
        } = self.active;
        verify!(base <= end, "{self:?}: the active segment starts at {base}");
        verify!(
            size == 0 || base < end,
            "{self:?}: a segment with bytes has offsets"
        );
        verify!(
            self.start <= end,
            "{self:?}: the local log starts at {}",
            self.start
        );
        expensive!(
            self.remote_start.is_none_or(|remote| remote <= self.start),
            "{self:?}: the remote part lies before the local one"
        );

        let first_base = self.rolled.first().map_or(base, |first| first.base);
        verify!(
            first_base <= self.start,
            "{self:?}: the first segment starts at {first_base}"
        );
        if let Some(last) = self.rolled.last() {
            verify!(last.end == base, "{self:?}: segments are contiguous");
        }

        if let Some(last) = self.epochs.entries().last() {
            verify!(
                last.start <= end,
                "{self:?}: {last:?} starts within the log"
            );
        }
    }

    /// Compares what the log has derived from its batches with its segments.
    fn check_derived_state(&self) {
        let end = self.active.end;
        expensive!(
            self.segments()
                .zip(self.segments().skip(1))
                .all(|(earlier, later)| earlier.end == later.base),
            "{self:?}: all segments are contiguous"
        );
        expensive!(
            self.rolled
                .iter()
                .map(|segment| u64::from(segment.size))
                .sum::<u64>()
                == self.rolled.bytes(),
            "{self:?}: retention by size counts each segment once"
        );
        expensive!(
            self.epochs.entries().is_sorted_by(
                |earlier, later| earlier.epoch < later.epoch && earlier.start < later.start
            ),
            "L1: {self:?}: epochs and their starts ascend: {:?}",
            self.epochs
        );
        expensive!(
            self.producers
                .transactions()
                .open()
                .last()
                .is_none_or(|(first, _)| *first < end),
            "{self:?}: an open transaction has a record"
        );
        expensive!(
            self.producers
                .entries()
                .flat_map(|(_, producer)| producer.batches())
                .all(|batch| batch.last_offset < end),
            "{self:?}: a retry is answered only with offsets that the log has reached"
        );
    }

    /// The damaged offsets that are known so far.
    pub fn damaged(&self) -> &Damaged {
        &self.damaged
    }

    /// Marks `range` as damaged, so that reads of it fail from now on. The next batch starts at
    /// position `resume` of its segment, if that is known. Nothing is written to the disk.
    pub fn mark_damaged(&mut self, range: Range<Offset>, resume: Option<u32>) {
        reachable!("log: damage was found below the recovery point");
        tracing::error!(
        log = %self.dir,
        from = %range.start,
        upto = %range.end,
        "the log has damaged records, which are not served; refetch the partition from \
         another replica, or skip them"
            );

        let damaged = Arc::make_mut(&mut self.damaged);
        if let Some(position) = resume {
            damaged.resume_at(range.end, position);
        }
        damaged.insert(range);
    }
}

impl fmt::Debug for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "Log({} {}..{})",
            self.dir,
            self.log_start_offset(),
            self.log_end_offset()
        )
    }
}
