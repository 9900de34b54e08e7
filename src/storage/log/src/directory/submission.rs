//! The pending syncs of a log, from [`crate::Log::take_unsynced`] to the end of their commit. They
//! ensure that a recovery point is never raised above unsynced data: a submission counts as synced
//! only if the committer reports success, a dropped submission counts as lost, and after a loss the
//! recovery point of the log never rises again.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use milena_probe::always;
use milena_runtime::io;
use milena_types::Offset;

use super::recovery_points::{PendingSyncs, State};
use crate::{LogError, RecoveryPoints};

/// A log's writer, registered with the recovery points until it is dropped.
pub(crate) struct Writer {
    points: RecoveryPoints,
    dir: Arc<str>,
    id: u64,
}

/// A submission, until its commit ends.
pub(crate) struct Submission {
    points: RecoveryPoints,
    dir: Arc<str>,
    writer: u64,
    number: u64,
    is_settled: bool,
}

impl Writer {
    /// Registers a new writer of the log in `dir`. Pending syncs of an earlier writer no longer
    /// count.
    pub(crate) fn new(points: RecoveryPoints, dir: &str) -> Writer {
        let id = points.enter(|state| {
            state.writers_ever += 1;
            let writer = state.writers_ever;
            let syncs = PendingSyncs {
                writer,
                taken: VecDeque::new(),
                taken_ever: 0,
                lost: None,
            };
            state.writers.insert(dir.to_owned(), syncs);
            writer
        });

        Writer {
            points,
            dir: dir.into(),
            id,
        }
    }

    /// The recovery points of the log directory.
    pub(crate) fn points(&self) -> &RecoveryPoints {
        &self.points
    }

    /// Tells it from all other writers of the log directory, even earlier ones of the same log.
    pub(crate) fn id(&self) -> u64 {
        self.id
    }

    /// Registers a new submission.
    pub(crate) fn submit(&self) -> Submission {
        let number = self.enter(|syncs| {
            syncs.taken_ever += 1;
            syncs.taken.push_back(syncs.taken_ever);
            syncs.taken_ever
        });

        Submission {
            points: self.points.clone(),
            dir: self.dir.clone(),
            writer: self.id,
            number: number.unwrap_or_default(),
            is_settled: false,
        }
    }

    /// The number of submissions that have not ended.
    pub(crate) fn pending(&self) -> usize {
        self.enter(|syncs| syncs.taken.len()).unwrap_or_default()
    }

    /// Fails unless all submissions were synced, and no sync in the directory failed.
    pub(crate) fn check_no_pending_syncs(&self) -> Result<(), LogError> {
        let fenced = self.points.fenced();
        let (pending, lost) = match self.enter(|syncs| (syncs.taken.len(), syncs.lost.clone())) {
            Some(known) => known,
            None => (0, Some("another writer opened it".to_owned())),
        };

        if let Some(cause) = lost.or(fenced) {
            return Err(LogError::Fenced {
                dir: self.dir.to_string(),
                cause,
            });
        }
        if pending > 0 {
            return Err(LogError::SyncPending {
                dir: self.dir.to_string(),
            });
        }
        Ok(())
    }

    /// Raises the recovery point to `end`, because the writer has synced the log and nothing is
    /// pending. Has no effect if a failed sync of another log has fenced the directory.
    pub(crate) fn raise(&self, end: Offset) {
        let is_settled = self
            .enter(|syncs| syncs.taken.is_empty() && syncs.lost.is_none())
            .unwrap_or(false);
        always!(
            is_settled,
            "the recovery point must not be raised above unsynced data"
        );
        self.points.enter(|state| state.raise(&self.dir, end));
    }

    /// See [`RecoveryPoints::lower`].
    pub(crate) async fn lower(&self, end: Offset) -> io::Result<()> {
        self.points.lower(&self.dir, end).await
    }

    fn enter<T>(&self, enter: impl FnOnce(&mut PendingSyncs) -> T) -> Option<T> {
        self.points
            .enter(|state| of_writer(state, &self.dir, self.id).map(enter))
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.points.enter(|state| {
            if of_writer(state, &self.dir, self.id).is_some() {
                state.writers.remove(&*self.dir);
            }
        });
    }
}

impl Submission {
    /// The directory of its log.
    pub(crate) fn dir(&self) -> &Arc<str> {
        &self.dir
    }

    /// The [`Writer::id`] of its log.
    pub(crate) fn writer(&self) -> u64 {
        self.writer
    }

    /// Reports that the commit has succeeded. `synced_end`: the offset up to which the segments are
    /// synced now; `None` if only the journal was.
    pub(crate) fn committed(mut self, synced_end: Option<Offset>) {
        self.is_settled = true;
        self.points.enter(|state| {
            let Some(syncs) = of_writer(state, &self.dir, self.writer) else {
                return;
            };

            let oldest = syncs.taken.pop_front();
            always!(
                oldest == Some(self.number),
                "submissions are committed in the order of creation"
            );

            // A lost submission left unsynced data below the end of every later one.
            if let Some(end) = synced_end
                && syncs.lost.is_none()
            {
                state.raise(&self.dir, end);
            }
        });
    }

    /// Reports a failed sync, which fences the directory.
    pub(crate) fn failed(mut self, cause: &str) {
        self.points.fence(cause);
        self.give_up(cause);
    }

    fn give_up(&mut self, cause: &str) {
        if std::mem::replace(&mut self.is_settled, true) {
            return;
        }

        self.points.enter(|state| {
            let Some(syncs) = of_writer(state, &self.dir, self.writer) else {
                return;
            };
            syncs.taken.retain(|number| *number != self.number);
            syncs.lost.get_or_insert_with(|| cause.to_owned());
        });
    }
}

impl Drop for Submission {
    fn drop(&mut self) {
        self.give_up("a pending sync was dropped");
    }
}

impl fmt::Debug for Submission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Submission({} {})", self.dir, self.number)
    }
}

impl RecoveryPoints {
    /// Raises the recovery point of the log in `dir` to `end`, up to which the journal has synced
    /// the segments of `writer`. The name may belong to another log by now.
    pub(crate) fn raise_for_writer(&self, dir: &str, writer: u64, end: Offset) {
        self.enter(|state| {
            if of_writer(state, dir, writer).is_some_and(|syncs| syncs.lost.is_none()) {
                state.raise(dir, end);
            }
        });
    }
}

/// The pending syncs of `writer`, if it is still the log's writer.
fn of_writer<'a>(state: &'a mut State, dir: &str, writer: u64) -> Option<&'a mut PendingSyncs> {
    state
        .writers
        .get_mut(dir)
        .filter(|syncs| syncs.writer == writer)
}
