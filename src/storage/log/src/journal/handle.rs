//! The journal of a running node, as its logs and its committer use it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use milena_metrics::{Metric, Report};
use milena_probe::{always, reachable, sometimes};
use milena_runtime::sync::{OwnedSemaphorePermit, Semaphore};
use milena_runtime::{Disk, File, Runtime, Shared, Signal, io};
use milena_types::Offset;

use super::file::{Storage, sync_or_fence};
use super::format::{BLOCK, FIRST_GROUP, GROUP_LEN_MAX, GroupBuilder};
use super::lost::{self, MISSING};
use super::marker;
use super::recover::recover;
use super::ring::Ring;
use super::tail_memory::TailMemory;
use super::{returned, waiting};
use crate::directory::submission::Registration;
use crate::error::failed;
use crate::{LogError, RecoveryPoints, Unsynced, is_no_space};

/// The most logs that wait for a marker. One that is closed or truncated waits behind the others.
const ADMISSIONS_MAX: usize = 512;
/// The most markers that are made at once. The sync of a directory takes a descriptor.
const MARKERS_AT_ONCE: usize = 16;
/// A backlog is written in groups of about this size, so that no ticket waits for all of it.
const GROUP_BYTES: u64 = 4 << 20;
/// The bytes of one log that are worth a write and a sync of its segment.
const LOG_BYTES: u64 = 1536 << 10;

const SIZE: Metric = Metric::gauge(
    "milena_journal_size_bytes",
    "The part of a directory's journal that is ready for commits.",
);
const USED: Metric = Metric::gauge(
    "milena_journal_used_bytes",
    "The part of a directory's journal whose segments are not synced yet.",
);
const GROUPS: Metric = Metric::counter(
    "milena_journal_groups_total",
    "Groups of appends that were synced in a directory's journal.",
);

/// The settings of a journal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct JournalConfig {
    /// Whether commits use it. What an earlier process left in it is replayed in any case.
    pub is_enabled: bool,
    /// The length up to which the file grows.
    pub bytes: u64,
    /// A log with more bytes in one commit syncs its segments.
    pub commit_bytes_max: u64,
    /// The memory for records that their segments lack. From about this size, appends wait for their writes.
    pub tail_bytes_max: u64,
}

impl JournalConfig {
    /// The bytes without a pause after which a log gets a tail. A small journal has its segments written
    /// more often, so there are fewer.
    pub(crate) fn busy_bytes(&self) -> u64 {
        (self.bytes / 1024).min(64 << 10)
    }

    pub(super) fn length_max(&self) -> u64 {
        let whole_blocks = self.bytes - self.bytes % BLOCK;
        if self.is_enabled {
            whole_blocks.max(FIRST_GROUP)
        } else {
            FIRST_GROUP
        }
    }
}

/// The journal of one log directory. Clones share it. It takes no entries unless
/// [`Journal::keep_up`] runs.
#[derive(Clone)]
pub struct Journal(pub(super) Arc<Parts>);

pub(super) struct Parts {
    pub runtime: Runtime,
    pub disk: Arc<dyn Disk>,
    pub points: RecoveryPoints,
    pub config: JournalConfig,
    /// As [`super::format::Header::run`].
    pub run: u64,
    /// `None` if the journal is not used in this process.
    pub storage: Option<Storage>,
    pub state: Shared<State>,
    /// Raised when [`State::need`] changes.
    pub need_changed: Signal,
    pub group_synced: Signal,
    pub tail_memory: Arc<TailMemory>,
    pub marker_places: Semaphore,
    admissions: Arc<Semaphore>,
    lost: BTreeSet<String>,
    /// The lines that this process has added to their file.
    noted_missing: Shared<BTreeSet<String>>,
    /// The logs that this process has opened without all the records that were kept for them.
    found_short: Shared<BTreeSet<String>>,
    /// Where an operator may have moved such a log.
    other_disks: Vec<Arc<dyn Disk>>,
}

pub(super) struct State {
    pub phase: Phase,
    pub ring: Ring,
    /// The logs with records that are durable only in the journal, by the id of their writer.
    pub unsynced: BTreeMap<u64, Journaled>,
    /// The same for the groups that are being freed.
    pub due: BTreeMap<u64, Journaled>,
    /// How long the last group took.
    pub group_time: Duration,
    markers_ever: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Phase {
    /// No log was busy yet. The header says that there is nothing to replay.
    Unused,
    /// A log has asked for a marker.
    Wanted,
    /// The header names this run.
    InUse,
    /// The node stops.
    Closed,
}

/// What the upkeep has to do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Need {
    Nothing,
    Begin,
    FreeLater,
    FreeNow,
    End,
}

/// Records of a log that are durable in the journal, but not in their segment.
pub(super) struct Journaled {
    pub writer: Arc<Registration>,
    pub segment: Arc<dyn File>,
    /// The offset after them.
    pub end: Offset,
    pub bytes: u64,
}

impl State {
    pub fn need(&self) -> Need {
        match self.phase {
            Phase::Unused => Need::Nothing,
            Phase::Wanted => Need::Begin,
            Phase::Closed => Need::End,
            Phase::InUse if self.ring.synced_bytes() == 0 => Need::Nothing,
            Phase::InUse if self.is_filling_up() => Need::FreeNow,
            Phase::InUse => Need::FreeLater,
        }
    }

    /// Whether a third of the file waits to be freed. The second third takes the commits while the
    /// segments are synced, and the last one is for bursts. A few logs do not wait that long: larger
    /// writes would be no faster, and would hold up commits.
    pub fn is_filling_up(&self) -> bool {
        let enough = LOG_BYTES * self.unsynced.len().max(8) as u64;
        3 * self.ring.synced_bytes() >= self.ring.length.min(3 * enough)
    }

    /// Whether the segments must be synced as fast as the disk allows.
    pub fn is_urgent(&self) -> bool {
        self.phase == Phase::Closed || 2 * self.ring.synced_bytes() >= self.ring.length
    }
}

impl Journal {
    /// Replays the journal on `disk`, durably. Call this before any partition's log is opened there
    /// or on the node's `other_disks`, and then ask [`Journal::has_lost`] for each.
    pub async fn recover(
        runtime: &Runtime,
        disk: &Arc<dyn Disk>,
        points: &RecoveryPoints,
        config: JournalConfig,
        other_disks: Vec<Arc<dyn Disk>>,
    ) -> Result<Journal, LogError> {
        let replay_failed = || failed(disk.path(), "replaying its journal failed");
        let mut lost = lost::read(disk).await.map_err(replay_failed())?;
        let mut recovered = recover(points, config.length_max(), &other_disks, &mut lost).await;

        // a sync that failed for lack of space has fenced the directory, and is never repeated
        if points.fenced().is_none() && points.reserve().release_if_full(&recovered).await {
            recovered = recover(points, config.length_max(), &other_disks, &mut lost).await;
        }
        let storage = recovered.map_err(replay_failed())?;

        let state = State {
            phase: Phase::Unused,
            ring: Ring::new(FIRST_GROUP),
            unsynced: BTreeMap::new(),
            due: BTreeMap::new(),
            group_time: Duration::ZERO,
            markers_ever: 0,
        };

        Ok(Journal(Arc::new(Parts {
            runtime: runtime.clone(),
            disk: disk.clone(),
            points: points.clone(),
            config,
            run: runtime.random_below(marker::FIRST_NUMBER_LIMIT) + 1,
            storage: storage.filter(|_| config.is_enabled),
            state: runtime.shared(state),
            need_changed: Signal::new(),
            group_synced: Signal::new(),
            tail_memory: Arc::new(TailMemory::new(runtime, config.tail_bytes_max)),
            marker_places: Semaphore::new(MARKERS_AT_ONCE),
            admissions: Arc::new(Semaphore::new(ADMISSIONS_MAX)),
            lost,
            noted_missing: runtime.shared(BTreeSet::new()),
            found_short: runtime.shared(BTreeSet::new()),
            other_disks,
        })))
    }

    /// Whether the log in `dir` may lack acknowledged records, because the journal was missing or
    /// damaged at the start, or because the log could not get its records back.
    pub fn has_lost(&self, dir: &str) -> bool {
        if self.has_records_for(dir) && self.0.found_short.with_now(|logs| logs.contains(dir)) {
            return true;
        }
        self.0.lost.contains(dir)
    }

    /// Whether records may wait for the log in `dir`, which could not take them at the replay.
    pub fn has_records_for(&self, dir: &str) -> bool {
        !self.0.lost.is_empty() && !waiting::files_of(&self.0.lost, dir).is_empty()
    }

    /// Writes those records to the log in `dir` of the disk `home`, durably. The log must not be opened
    /// before that has worked, since other records would take their offsets. Returns the files that were
    /// for this log.
    pub async fn hand_over_records(
        &self,
        home: &Arc<dyn Disk>,
        dir: &str,
    ) -> Result<Vec<String>, LogError> {
        let mut own_files = Vec::new();
        for path in waiting::files_of(&self.0.lost, dir) {
            let replayed = returned::replay(&self.0.disk, path, home, dir).await;
            if replayed.map_err(failed(
                dir,
                "returning the records that were kept for it failed",
            ))? {
                own_files.push(path.to_owned());
            }
        }
        Ok(own_files)
    }

    /// Removes the kept records that the log in `dir` of the disk `home` has, now that it is open and begins
    /// at `start`. If it lacks records of its `own_files`, it [has lost](Journal::has_lost) them.
    pub async fn forget_returned_records(
        &self,
        home: &Arc<dyn Disk>,
        dir: &str,
        start: Offset,
        own_files: &[String],
    ) {
        let disk = &self.0.disk;
        for path in waiting::files_of(&self.0.lost, dir) {
            let is_own = own_files.iter().any(|own| own == path);
            let compared = returned::is_complete(disk, path, home, dir, start, is_own).await;
            if is_own && !matches!(compared, Ok(true)) {
                self.0
                    .found_short
                    .with(|logs| logs.insert(dir.to_owned()))
                    .await;
            }

            let removed = match compared {
                Ok(true) => {
                    reachable!("journal: a log got the records that had waited for it");
                    tracing::info!(
                        directory = home.path(),
                        "`{dir}` has got the records that were kept for it"
                    );
                    waiting::remove(disk, path).await
                }
                other => other.map(drop),
            };
            if let Err(error) = removed {
                tracing::warn!(directory = disk.path(), %error, "`{path}` stays until the next start");
            }
        }
    }

    /// Whether an earlier start has found the log in `dir` missing, and has not reported that.
    pub fn was_missing(&self, dir: &str) -> bool {
        !self.0.lost.is_empty() && self.0.lost.contains(&format!("{dir}{MISSING}"))
    }

    /// Notes durably that the logs `dirs` are missing. Call it once, before empty logs take their place.
    pub async fn note_missing(&self, dirs: &BTreeSet<String>) -> io::Result<()> {
        let lines = BTreeSet::from_iter(dirs.iter().map(|dir| format!("{dir}{MISSING}")));
        if lines.is_subset(&self.0.lost) {
            return Ok(());
        }

        let all = &lines | &self.0.lost;
        self.0.noted_missing.with(|noted| *noted = lines).await;
        lost::write(&self.0.disk, &all).await
    }

    /// Notes that the controller knows of the losses in the logs that were opened, so that later
    /// starts do not report them. The logs among `unopened` stay in the list, and so do the
    /// entries that wait for their log.
    pub async fn losses_are_reported(&self, unopened: &BTreeSet<String>) -> io::Result<()> {
        let mut lines = self.listed();
        if lines.is_empty() {
            return Ok(());
        }

        lines.retain(|line| unopened.contains(line.strip_suffix(MISSING).unwrap_or(line)));
        lines.extend(waiting::lines_to_keep(&self.0.disk, &self.0.lost).await);
        lost::forget_opened(&self.0.disk, &self.0.other_disks, &self.0.lost, lines).await
    }

    /// All lines in the list of lost logs.
    fn listed(&self) -> BTreeSet<String> {
        self.0
            .noted_missing
            .with_now(|noted| &*noted | &self.0.lost)
    }

    /// Whether commits may use it.
    pub fn is_enabled(&self) -> bool {
        self.0.storage.is_some()
    }

    /// Reports its size and its use.
    pub fn report_metrics(&self, report: &mut Report) {
        let ring = self.0.state.with_now(|state| state.ring);
        let labels = [("directory", self.0.disk.path())];
        report.add(&SIZE, &labels, ring.length);
        report.add(&USED, &labels, ring.synced_bytes());
        report.add(&GROUPS, &labels, ring.synced.sequence);

        let unwritten = self.0.tail_memory.unwritten();
        report.add_limit_of(
            "log.unwritten.bytes",
            &labels,
            unwritten,
            self.0.config.tail_bytes_max,
        );
    }

    /// As [`JournalConfig::commit_bytes_max`].
    pub(crate) fn commit_bytes_max(&self) -> u64 {
        self.0.config.commit_bytes_max.min(GROUP_LEN_MAX)
    }

    /// The size at which a group is complete. It leaves room for others, also while the file is short.
    pub(crate) fn group_bytes(&self) -> u64 {
        let length = self.0.state.with_now(|state| state.ring.length);
        GROUP_BYTES.min(length / 4)
    }

    pub(crate) fn config(&self) -> &JournalConfig {
        &self.0.config
    }

    pub(crate) fn runtime(&self) -> &Runtime {
        &self.0.runtime
    }

    /// Fences the directory after an error, which then cannot pass for a mere lack of space.
    pub(crate) fn or_fence<T>(&self, result: io::Result<T>) -> io::Result<T> {
        result.map_err(|error| {
            self.0.points.fence(&error.to_string());
            io::Error::other(error)
        })
    }

    /// The number for a new marker; `None` if the log must ask again later.
    pub(crate) fn admit(&self) -> Option<(u64, OwnedSemaphorePermit)> {
        let admission = self.0.admissions.clone().try_acquire_owned().ok()?;
        self.change(|state| {
            if state.phase == Phase::Unused {
                state.phase = Phase::Wanted;
            }
            if state.phase != Phase::InUse {
                return None;
            }

            state.markers_ever += 1;
            Some((self.0.run + state.markers_ever, admission))
        })
    }

    /// Writes the entries of `builder` as the next group, and syncs it. They belong to `tickets`. Returns
    /// false if there is no room. Only the committer calls this.
    pub(crate) async fn commit(
        &self,
        builder: GroupBuilder,
        tickets: &[&Unsynced],
    ) -> io::Result<bool> {
        let began = self.0.runtime.clock.now();
        let len = builder.padded_len();
        let (phase, ring) = self.0.state.with(|state| (state.phase, state.ring)).await;
        let position = ring.position_for(len).filter(|_| phase == Phase::InUse);
        let (Some(storage), Some(position)) = (&self.0.storage, position) else {
            reachable!("journal: it was full");
            return Ok(false);
        };

        always!(
            !(position + 1..=position + len).contains(&ring.oldest.position),
            "a group is placed so that it ends before the oldest one in use"
        );
        let group = builder.finish(self.0.run, ring.next.sequence, ring.synced.sequence);
        match storage.file.file.write_at(position, &[group]).await {
            Ok(()) => {}
            // file systems that copy on write need space to overwrite
            Err(error) if is_no_space(&error) => {
                reachable!("journal: the disk had no space for a group");
                self.change(|state| state.ring.abandoned(position));
                return Ok(false);
            }
            Err(error) => return Err(error),
        }

        sometimes!("journal: it wrapped around", position < ring.next.position);
        self.change(|state| {
            always!(
                state.ring.next == ring.next,
                "only the committer writes groups, one at a time"
            );
            state.ring.written(position, len);
        });
        let progress = self.0.points.deletion_queue().journal();
        progress.note_written(self.0.run, ring.next.sequence + 1);
        storage.file.sync().await?;

        let took = self.0.runtime.clock.now().since(began);
        self.change(|state| {
            state.ring.synced = state.ring.next;
            state.group_time = took;
            for ticket in tickets {
                always!(ticket.files.len() == 1, "an entry is for one segment");
                let writer = &ticket.submission.writer;

                // Earlier records are in the same segment, because a roll syncs the segments.
                let earlier = state.unsynced.get(&writer.id).map(|known| known.bytes);
                let journaled = Journaled {
                    writer: writer.clone(),
                    segment: ticket.files[0].clone(),
                    end: ticket.end.offset(),
                    bytes: earlier.unwrap_or(0) + ticket.kept_bytes,
                };
                state.unsynced.insert(writer.id, journaled);
            }
        });
        self.0.group_synced.raise();
        Ok(true)
    }

    /// Writes the tails among `files`, and syncs all. The caller has the turns of their logs.
    pub(crate) async fn sync_logs(&self, files: &[Arc<dyn File>]) -> io::Result<()> {
        self.or_fence(sync_or_fence(&self.0.points, files).await)
    }

    /// Notes that the segments of `writers` have durably all that the journal has from them. The upkeep
    /// then neither syncs them nor raises their recovery points.
    pub(crate) fn forget(&self, writers: impl IntoIterator<Item = u64>) {
        self.0.state.with_now(|state| {
            for writer in writers {
                state.unsynced.remove(&writer);
                state.due.remove(&writer);
            }
        });
    }

    /// Changes the state, and wakes the upkeep if that gives it something new to do.
    pub(super) fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let (result, has_new_need) = self.0.state.with_now(|state| {
            let before = state.need();
            let result = change(state);
            always!(
                state.ring.oldest.sequence <= state.ring.synced.sequence
                    && state.ring.synced.sequence <= state.ring.next.sequence,
                "groups are written, then synced, then freed"
            );
            (result, state.need() != before)
        });

        if has_new_need {
            self.0.need_changed.raise();
        }
        result
    }
}

impl fmt::Debug for Journal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Journal({})", self.0.disk.path())
    }
}
