//! The pending syncs of a log, from [`crate::Log::take_unsynced`] to the end of their commit. They
//! ensure that a recovery point is never raised above unsynced data: a submission counts as synced
//! only if the committer reports success, a dropped submission counts as lost, and after a loss the
//! recovery point of the log never rises again.

use std::collections::VecDeque;
use std::sync::Arc;

use milena_probe::always;
use milena_runtime::sync::Mutex;
use milena_runtime::{Shared, io};
use milena_types::Offset;

use super::recovery_points::State;
use crate::{LogError, RecoveryPoints};

/// A log's writer, registered with the recovery points until it is dropped.
pub(crate) struct Writer(pub Arc<Registration>);

/// A submission, until its commit ends.
#[derive(Debug)]
pub(crate) struct Submission {
    pub writer: Arc<Registration>,
    /// `None` once it is committed.
    number: Option<u64>,
}

/// What a writer and its submissions share.
#[derive(Debug)]
pub(crate) struct Registration {
    pub points: RecoveryPoints,
    pub dir: Arc<str>,
    /// Tells it from all other writers of the log directory, even earlier ones of the same log.
    pub id: u64,
    /// Held while the files of the log are synced (rule 5 of the journal).
    pub turn: Mutex<()>,
    /// The numbers of the submissions that have not ended, oldest first.
    pending: Shared<VecDeque<u64>>,
}

impl Writer {
    /// Registers a new writer of the log in `dir`. Pending syncs of an earlier writer no longer
    /// count.
    pub(crate) fn new(points: RecoveryPoints, dir: &str) -> Writer {
        let dir: Arc<str> = dir.into();
        let id = points.enter(|state| {
            state.writers_ever += 1;
            state.writers.insert(dir.clone(), state.writers_ever);
            state.writers_ever
        });

        let pending = points.runtime().shared(VecDeque::new());
        Writer(Arc::new(Registration {
            points,
            dir,
            id,
            turn: Mutex::new(()),
            pending,
        }))
    }

    /// The recovery points of the log directory.
    pub(crate) fn points(&self) -> &RecoveryPoints {
        &self.0.points
    }

    /// Registers a new submission.
    pub(crate) fn submit(&self) -> Submission {
        let number = self.0.pending.with_now(|pending| {
            let number = pending.back().map_or(0, |newest| newest + 1);
            pending.push_back(number);
            Some(number)
        });
        let writer = self.0.clone();
        Submission { writer, number }
    }

    /// The number of submissions that have not ended.
    pub(crate) fn pending(&self) -> usize {
        self.0.pending.with_now(|pending| pending.len())
    }

    /// Fails unless all submissions were synced, and no sync in the directory failed.
    pub(crate) fn check_no_pending_syncs(&self) -> Result<(), LogError> {
        // This comes first, because a submission records its outcome before it ends.
        let is_pending = self.pending() > 0;

        let dir = self.0.dir.to_string();
        if let Some(cause) = self.0.points.fenced() {
            return Err(LogError::Fenced { dir, cause });
        }
        if !self.0.if_registered(|_| ()) {
            let cause = "a pending sync was dropped, or another writer opened it".to_owned();
            return Err(LogError::Fenced { dir, cause });
        }
        if is_pending {
            return Err(LogError::SyncPending { dir });
        }
        Ok(())
    }

    /// Raises the recovery point to `end`, because the writer has synced the log and nothing is
    /// pending. Has no effect if a failed sync of another log has fenced the directory.
    pub(crate) fn raise(&self, end: Offset) {
        let is_settled = self.pending() == 0 && self.0.raise(end);
        always!(
            is_settled,
            "the recovery point must not be raised above unsynced data"
        );
    }

    /// See [`RecoveryPoints::lower`].
    pub(crate) async fn lower(&self, end: Offset) -> io::Result<()> {
        self.0.points.lower(&self.0.dir, end).await
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.0.end();
    }
}

impl Registration {
    /// Raises the recovery point to `end`, up to which the segments are synced. Returns false if the
    /// registration has ended: the name may belong to another log by now.
    pub(crate) fn raise(&self, end: Offset) -> bool {
        self.if_registered(|state| state.raise(&self.dir, end))
    }

    fn end(&self) {
        self.if_registered(|state| {
            state.writers.remove(&self.dir);
        });
    }

    fn if_registered(&self, change: impl FnOnce(&mut State)) -> bool {
        self.points.enter(|state| {
            let is_registered = state.writers.get(&self.dir) == Some(&self.id);
            if is_registered {
                change(state);
            }
            is_registered
        })
    }
}

impl Submission {
    /// Reports that the commit has succeeded.
    pub(crate) fn committed(mut self) {
        let oldest = self.writer.pending.with_now(VecDeque::pop_front);
        let number = self.number.take();
        always!(
            oldest == number,
            "submissions are committed in the order of creation"
        );
    }
}

impl Drop for Submission {
    /// A lost submission leaves unsynced data below the end of every later one.
    fn drop(&mut self) {
        if let Some(lost) = self.number {
            self.writer.end();
            self.writer
                .pending
                .with_now(|pending| pending.retain(|number| *number != lost));
        }
    }
}
