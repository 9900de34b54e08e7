//! The only way to the log of a partition. A caller says what it is, and gets the [`Writer`] only if
//! the partition is in service for that. After a change it calls [`Partition::publish`].

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use milena_log::Log;
use milena_replica::{Event, FetchAnswer, NextFetch, Verdict};
use milena_runtime::select;
use milena_runtime::sync::{Mutex, OwnedMutexGuard};
use milena_types::{ErrorCode, LogEndOffset, Offset};

use crate::partition::{Partition, State};

/// Holds the log, until that is closed.
pub(super) struct WriterLock(Arc<Mutex<Option<Log>>>);

/// The log, locked. Neither the log nor the leader changes unless its holder does that.
pub(super) struct Writer(OwnedMutexGuard<Option<Log>>);

/// Why a caller does not get the writer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Unavailable {
    /// The node stops, or the replica is deleted.
    #[error("its log is closed")]
    Closed,
    /// A write or a sync has failed on its disk.
    #[error("its log directory has failed")]
    DirectoryFailed,
    /// See `violations.rs`.
    #[error("it has broken an invariant")]
    Stopped,
    /// The leader was deposed, or the follower has another leader or log end than it had asked with.
    #[error("its role has changed")]
    RoleChanged,
}

/// What has happened to a log.
#[derive(Clone, Copy, Debug)]
pub(super) enum Change {
    /// It ends where it did. Its start, segments, indexes or producers are others.
    Rearranged,
    /// It may have further records.
    Appended,
    /// It has lost its last records.
    Truncated,
    /// A new log has taken its place, which may start at a lower offset.
    Replaced,
    /// A follower has dropped all records below this offset, and continues there.
    Restarted(Offset),
    /// A leader that had no records continues at this offset.
    Skipped(Offset),
}

impl Partition {
    /// The writer for a request to the leader. A hung disk may hold it for ever, so the wait ends
    /// when that leader is deposed. Whether this replica leads is part of the admission.
    pub(super) async fn as_leader(&self) -> Result<Writer, Unavailable> {
        let locked = select! {
            locked = self.writer.lock() => locked,
            () = self.until_deposed() => return Err(Unavailable::RoleChanged),
        };
        self.check(locked?)
    }

    /// The writer for the leader's `answer` to `fetch`, and what that answer means. It is never stale.
    pub(super) async fn as_follower(
        &self,
        fetch: NextFetch,
        answer: FetchAnswer,
    ) -> Result<(Writer, Verdict), Unavailable> {
        let writer = self.for_upkeep().await?;

        let judge = |state: &mut State| state.replica.check_answer(fetch, answer);
        match self.state.with(judge).await {
            Verdict::Stale => Err(Unavailable::RoleChanged),
            verdict => Ok((writer, verdict)),
        }
    }

    /// The writer for work on the replica's own log, such as retention or a cleaning.
    pub(super) async fn for_upkeep(&self) -> Result<Writer, Unavailable> {
        self.check(self.writer.lock().await?)
    }

    /// The writer for syncing records that are in the log already. A stopped partition does that too.
    pub(super) async fn for_syncs(&self) -> Result<Writer, Unavailable> {
        let writer = self.writer.lock().await?;
        self.check_disk(&writer)?;
        Ok(writer)
    }

    /// The writer for a change of the role, or for the end of the log. Both happen also to a partition
    /// that is out of service.
    pub(super) async fn for_new_role(&self) -> Result<Writer, Unavailable> {
        self.writer.lock().await
    }

    /// As [`Partition::for_new_role`]. `None` if the writer is in use.
    pub(super) fn for_new_role_now(&self) -> Option<Result<Writer, Unavailable>> {
        let guard = self.writer.0.clone().try_lock_owned().ok()?;
        Some(Writer::of(guard))
    }

    /// Whether the log is known to be closed or deleted. This does not wait for the writer.
    pub(crate) fn is_closed(&self) -> bool {
        matches!(self.for_new_role_now(), Some(Err(_)))
    }

    fn check(&self, writer: Writer) -> Result<Writer, Unavailable> {
        self.check_disk(&writer)?;
        if self.has_resigned.get().is_some() || writer.violation().is_some() {
            self.state.with_now(|state| {
                self.publish_in(state, &writer, Change::Rearranged);
            });
            return Err(Unavailable::Stopped);
        }
        Ok(writer)
    }

    /// A fenced log has unknown contents, and takes its directory out of service.
    pub(super) fn check_disk(&self, log: &Log) -> Result<(), Unavailable> {
        if let Some(cause) = log.fenced() {
            self.directory().fail(&format!("{}: {cause}", self.name));
        }
        if self.directory().has_failed() {
            return Err(Unavailable::DirectoryFailed);
        }
        Ok(())
    }

    /// Tells readers, the flush state and the core about a `change` of the locked `log`.
    pub(super) async fn publish(&self, log: &Log, change: Change) {
        let publish = |state: &mut State| self.publish_in(state, log, change);
        self.state.with(publish).await;
    }

    /// As [`Partition::publish`], for a caller that does more in the same access to the `state`.
    pub(super) fn publish_in(&self, state: &mut State, log: &Log, change: Change) {
        match change {
            Change::Replaced => state.show_replacement(log),
            _ => state.show(log),
        }

        let log_end = log.log_end_offset();
        match change {
            Change::Rearranged => self.stop_if_violated(state).send(),
            Change::Appended => self.react(state, Event::Appended { log_end }),
            Change::Truncated | Change::Replaced => {
                state.flush.truncated(log_end);
                self.react(state, Event::Truncated { log_end });
            }
            Change::Restarted(at) => {
                state.flush.truncated(LogEndOffset(at));
                self.react(state, Event::LogReset { at });
            }
            Change::Skipped(at) => {
                state.flush.truncated(LogEndOffset(at));
                self.react(state, Event::Restored { at });
            }
        }
    }
}

impl WriterLock {
    pub(super) fn new(log: Log) -> WriterLock {
        WriterLock(Arc::new(Mutex::new(Some(log))))
    }

    async fn lock(&self) -> Result<Writer, Unavailable> {
        Writer::of(self.0.clone().lock_owned().await)
    }
}

impl Writer {
    fn of(guard: OwnedMutexGuard<Option<Log>>) -> Result<Writer, Unavailable> {
        match *guard {
            Some(_) => Ok(Writer(guard)),
            None => Err(Unavailable::Closed),
        }
    }

    /// Takes the log out, to end it. The partition is closed unless [`Writer::put`] follows.
    pub(super) fn take(&mut self) -> Log {
        self.0.take().expect("a log is taken once")
    }

    /// Makes `log` the log of the partition.
    pub(super) fn put(&mut self, log: Log) {
        *self.0 = Some(log);
    }
}

impl Deref for Writer {
    type Target = Log;

    fn deref(&self) -> &Log {
        self.0.as_ref().expect("the log is not used once taken")
    }
}

impl DerefMut for Writer {
    fn deref_mut(&mut self) -> &mut Log {
        self.0.as_mut().expect("the log is not used once taken")
    }
}

impl From<Unavailable> for ErrorCode {
    fn from(unavailable: Unavailable) -> ErrorCode {
        match unavailable {
            Unavailable::Closed | Unavailable::RoleChanged => ErrorCode::NotLeaderOrFollower,
            Unavailable::DirectoryFailed | Unavailable::Stopped => ErrorCode::KafkaStorageError,
        }
    }
}
