//! The recovery points: the offset up to which each log of a directory was synced. The values in
//! memory follow every sync; the file is written by `flush`. The file may have a lower value than
//! the truth, never a higher one.
//!
//! There are two locks. The lock on the map is never held across an await, so a commit never waits
//! for the disk. The file is written under a second lock, from a copy. Only `lower` and `flush`
//! wait for it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use milena_probe::{always, reachable};
use milena_runtime::sync::Mutex;
use milena_runtime::{Disk, Runtime, Shared, io};
use milena_types::Offset;

use crate::error::failed;
use crate::files::checkpoint::{decode_offsets, encode_offsets, read_text, replace};
use crate::names::{CLEANER_OFFSETS, LOG_STARTS, RECOVERY_POINTS};
use crate::{DeletionQueue, LogError, OffsetCheckpoint, Reserve, UNREADABLE};

/// The consequence of an unreadable cleaner checkpoint.
const NOTHING_IS_CLEAN: &str = "compacted logs are cleaned from their start again";

/// The recovery points of one log directory. Clones share them; create only one per directory.
#[derive(Clone)]
pub struct RecoveryPoints(Arc<Parts>);

struct Parts {
    runtime: Runtime,
    disk: Arc<dyn Disk>,
    state: Shared<State>,
    /// Held while the file is written.
    writing: Mutex<()>,
    log_starts: OffsetCheckpoint,
    cleaned: OffsetCheckpoint,
    deletion_queue: DeletionQueue,
    reserve: Reserve,
    /// Whether the file was missing or unreadable at the start.
    was_lost: bool,
}

#[derive(Default)]
pub(crate) struct State {
    /// The current values of logs that were used through this object.
    points: BTreeMap<String, Offset>,
    /// The highest values that the file may have.
    written: BTreeMap<String, Offset>,
    /// For each open log, the writer that may raise its recovery point.
    pub(crate) writers: BTreeMap<Arc<str>, u64>,
    /// The number of writers so far, which is the id of the newest one.
    pub(crate) writers_ever: u64,
    /// Whether a write of the file did not succeed, so that the file may have lower values than
    /// `written`.
    is_in_doubt: bool,
    /// The reason why the directory is fenced, if it is.
    fenced: Option<String>,
    /// Whether the previous process shut down cleanly, and which logs were opened since then.
    was_clean: bool,
    opened: BTreeSet<String>,
}

impl fmt::Debug for RecoveryPoints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RecoveryPoints({})", self.0.disk.path())
    }
}

impl RecoveryPoints {
    /// Reads `recovery-point-offset-checkpoint`. If the file is missing or invalid, all recovery
    /// points are 0, as in Kafka. Fails if the disk does.
    pub async fn load(rt: &Runtime, disk: &Arc<dyn Disk>) -> Result<RecoveryPoints, LogError> {
        let text = read_text(disk, RECOVERY_POINTS).await;
        let is_missing = matches!(text, Ok(None));
        let decoded = match text {
            Ok(None) => Ok(BTreeMap::new()),
            Ok(Some(text)) => decode_offsets(&text).map_err(|bad| bad.to_string()),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(error.to_string()),
            Err(error) => {
                return Err(failed(disk.path(), "reading the recovery points failed")(
                    error,
                ));
            }
        };

        let was_lost = is_missing || decoded.is_err();
        let written = match decoded {
            Ok(written) => written,
            Err(reason) => {
                reachable!("log: the recovery points could not be read");
                let directory = disk.path();
                let aside = format!("{RECOVERY_POINTS}{UNREADABLE}");
                tracing::warn!(
                    directory,
                    reason,
                    "`{RECOVERY_POINTS}` cannot be read and was renamed to `{aside}`: every log is \
                     recovered from its start, and damage may be taken for the incomplete end that \
                     a crash leaves"
                );

                let what = "setting the unreadable recovery points aside failed";
                disk.rename(RECOVERY_POINTS, &aside)
                    .await
                    .map_err(failed(disk.path(), what))?;
                BTreeMap::new()
            }
        };

        let state = State {
            written,
            ..State::default()
        };

        let otherwise = "logs start at their first segment, so deleted records may be served again";
        Ok(RecoveryPoints(Arc::new(Parts {
            runtime: rt.clone(),
            disk: disk.clone(),
            state: rt.shared(state),
            writing: Mutex::default(),
            log_starts: OffsetCheckpoint::load(rt, disk, LOG_STARTS, otherwise).await?,
            cleaned: OffsetCheckpoint::load(rt, disk, CLEANER_OFFSETS, NOTHING_IS_CLEAN).await?,
            deletion_queue: DeletionQueue::new(rt, disk),
            reserve: Reserve::new(rt, disk),
            was_lost,
        })))
    }

    /// The log start offsets of the directory's logs.
    pub fn log_starts(&self) -> &OffsetCheckpoint {
        &self.0.log_starts
    }

    /// The offsets up to which the directory's compacted logs were cleaned.
    pub fn cleaned(&self) -> &OffsetCheckpoint {
        &self.0.cleaned
    }

    /// The reserved disk space that keeps the metadata log working when the disk is full.
    pub fn reserve(&self) -> &Reserve {
        &self.0.reserve
    }

    /// The deleted files of the directory that are not removed yet.
    pub fn deletion_queue(&self) -> &DeletionQueue {
        &self.0.deletion_queue
    }

    /// Call this if the previous process shut down cleanly: it wrote its marker after it had closed
    /// the last log, and the marker has been removed durably. Then each log that is opened for the
    /// first time ends at its recovery point, and its derived files are complete.
    pub fn trust_clean_shutdown(&self) {
        self.enter(|state| state.was_clean = true);
    }

    /// Replaces a lost file after a clean shutdown, which has synced each log at least up to its high
    /// watermark. Without a recovery point, one damaged batch would look like the end of its log.
    pub fn rebuild_if_lost(&self, high_watermarks: &OffsetCheckpoint) {
        if !self.0.was_lost {
            return;
        }

        let synced = high_watermarks.all();
        self.enter(|state| {
            always!(
                state.was_clean,
                "only a clean shutdown syncs all committed records"
            );
            for (dir, offset) in &synced {
                state.raise(dir, *offset);
            }
        });
    }

    /// Whether the log in `dir` was closed cleanly and has not been opened since. True only once,
    /// because a crash may follow.
    pub(crate) fn was_closed_cleanly(&self, dir: &str) -> bool {
        self.enter(|state| state.was_clean && state.opened.insert(dir.to_owned()))
    }

    /// Notes that even a clean shutdown has not closed the log in `dir`, so that it is recovered.
    pub fn distrust(&self, dir: &str) {
        self.enter(|state| state.opened.insert(dir.to_owned()));
    }

    /// The recovery point of the log in `dir`.
    pub fn get(&self, dir: &str) -> Offset {
        self.enter(|state| state.get(dir))
    }

    /// The highest recovery point that the file may have for the log in `dir`.
    pub(crate) fn written(&self, dir: &str) -> Offset {
        self.enter(|state| state.written.get(dir).copied().unwrap_or_default())
    }

    /// Lowers the recovery point of the log in `dir` before it is truncated to `offset` (0 if it
    /// was deleted or is new). When this returns, the file has no higher value. The log must not
    /// have pending syncs.
    pub async fn lower(&self, dir: &str, offset: Offset) -> io::Result<()> {
        self.enter(|state| {
            state.check_not_fenced()?;
            // a truncation does not make unsynced records count as synced
            let point = state.get(dir).min(offset);
            state.points.insert(dir.to_owned(), point);
            Ok::<_, io::Error>(())
        })?;

        // an older copy may be written at this moment
        let _writing = self.0.writing.lock().await;
        let may_be_higher =
            self.enter(|state| state.written.get(dir).is_some_and(|point| *point > offset));
        if may_be_higher {
            return self.write().await;
        }

        Ok(())
    }

    /// Removes the log in `dir` from all checkpoints, durably.
    pub(crate) async fn forget(&self, dir: &str) -> Result<(), LogError> {
        self.enter(|state| state.opened.remove(dir));
        self.lower(dir, Offset::ZERO)
            .await
            .map_err(failed(dir, "lowering its recovery point failed"))?;

        for checkpoint in [&self.0.log_starts, &self.0.cleaned] {
            checkpoint.forget(dir);
            checkpoint
                .flush()
                .await
                .map_err(failed(dir, "forgetting its offsets failed"))?;
        }

        Ok(())
    }

    /// Removes all logs except those in `dirs`, and returns them. None of them may be open. Durable
    /// after the next [`RecoveryPoints::flush`].
    pub fn retain_only(&self, dirs: &BTreeSet<String>) -> Vec<String> {
        self.enter(|state| {
            let known = state.written.keys().chain(state.points.keys()).cloned();
            let gone: BTreeSet<String> = known.filter(|dir| !dirs.contains(dir)).collect();
            for dir in &gone {
                state.points.insert(dir.clone(), Offset::ZERO);
            }
            gone.into_iter().collect()
        })
    }

    /// Writes the recovery points durably. Call this after start-up, every
    /// `log.flush.offset.checkpoint.interval.ms`, and at shutdown. A failure because of a full disk
    /// is harmless, because lower values in the file are safe.
    pub async fn flush(&self) -> io::Result<()> {
        let _writing = self.0.writing.lock().await;
        let is_up_to_date = self.enter(|state| {
            state.check_not_fenced()?;
            let is_written = state
                .points
                .iter()
                .all(|(dir, point)| state.written.get(dir) == Some(point));
            Ok::<_, io::Error>(is_written && !state.is_in_doubt)
        })?;
        if is_up_to_date {
            return Ok(());
        }

        self.write().await
    }

    /// Fences the directory after a failed sync. From now on, recovery points are neither raised
    /// nor written.
    pub(crate) fn fence(&self, cause: &str) {
        self.enter(|state| {
            state.fenced.get_or_insert_with(|| cause.to_owned());
        });
    }

    /// The reason why the directory is fenced, if it is.
    pub fn fenced(&self) -> Option<String> {
        self.enter(|state| state.fenced.clone())
    }

    /// The log directory.
    pub fn disk(&self) -> &Arc<dyn Disk> {
        &self.0.disk
    }

    pub(super) fn runtime(&self) -> &Runtime {
        &self.0.runtime
    }

    pub(crate) fn enter<T>(&self, enter: impl FnOnce(&mut State) -> T) -> T {
        self.0.state.with_now(enter)
    }

    /// Writes a copy of the recovery points. The caller holds `writing`.
    async fn write(&self) -> io::Result<()> {
        let copy = self.enter(|state| {
            let mut copy = state.written.clone();
            for (dir, point) in &state.points {
                copy.insert(dir.clone(), *point);
            }
            copy.retain(|_, point| *point > Offset::ZERO);
            state.is_in_doubt = true;

            // until the write has ended, the file may have either value, so remember the larger one
            for (dir, point) in &copy {
                let known = state.written.entry(dir.clone()).or_default();
                *known = (*known).max(*point);
            }

            copy
        });

        let content = encode_offsets(&copy).into_bytes();
        replace(&self.0.disk, RECOVERY_POINTS, content).await?;

        self.enter(|state| {
            state.written = copy;
            state.is_in_doubt = false;
            // recovery points of 0 can be removed unless the file has a higher value
            state
                .points
                .retain(|dir, point| *point > Offset::ZERO || state.written.contains_key(dir));
        });

        Ok(())
    }
}

impl State {
    fn get(&self, dir: &str) -> Offset {
        self.points
            .get(dir)
            .or(self.written.get(dir))
            .copied()
            .unwrap_or(Offset::ZERO)
    }

    /// Raises the recovery point of the log in `dir` to `offset`.
    pub(crate) fn raise(&mut self, dir: &str, offset: Offset) {
        if self.fenced.is_some() {
            return;
        }

        match self.points.get_mut(dir) {
            Some(point) => *point = (*point).max(offset),
            None => drop(self.points.insert(dir.to_owned(), offset)),
        }
        always!(self.get(dir) >= offset);
    }

    fn check_not_fenced(&self) -> io::Result<()> {
        match &self.fenced {
            Some(cause) => Err(io::Error::other(format!(
                "the log directory is fenced: {cause}"
            ))),
            None => Ok(()),
        }
    }
}
