//! Deletes all records of a follower's log together with their producer state, because they may
//! differ from the records that the leader had at those offsets. The log end offset stays, since the
//! leader may count on it. The steps, any of which a crash may interrupt:
//!
//! 1. Roll the active segment. A later truncation or recovery reads a segment from its beginning,
//!    and would find the producers again.
//! 2. Replace the snapshot at the new segment with an empty one, durably.
//! 3. Raise the log start offset. This comes last, because the follower repeats these steps only
//!    while the log has records.

use milena_probe::audit;
use milena_runtime::io;
use milena_types::Timestamp;

use super::snapshots;
use crate::audit::LogStep;
use crate::producers::Producers;
use crate::{Log, LogError};

impl Log {
    /// Raises the log start offset to the log end offset, and forgets all producers and their
    /// transactions. Durable when it returns. Fails if syncs are pending
    /// ([`LogError::SyncPending`]) or if the disk is full; then it can be called again.
    pub async fn discard_records(&mut self, now: Timestamp) -> Result<(), LogError> {
        self.check_no_pending_syncs()?;
        if self.active.size > 0 && !self.roll_to_delete(now).await? {
            return Err(LogError::NoSpace {
                dir: self.dir.clone(),
            });
        }

        if let Err(error) = self.forget_producers().await {
            if !crate::is_no_space(&error) {
                self.fence(format!("forgetting its producers failed: {error}"));
            }
            return Err(LogError::Io {
                dir: self.dir.clone(),
                what: "forgetting its producers failed",
                error,
            });
        }

        let end = self.active.end;
        self.raise_start(end, end).await?;
        Ok(())
    }

    async fn forget_producers(&mut self) -> io::Result<()> {
        self.prepare_change().await?;

        let end = self.active.end;
        audit!(self, LogStep::Forgets(end));
        let no_producers = Producers::default();
        let files = snapshots::write(&self.disk, &self.dir, end, &no_producers).await?;
        for result in self.disk.sync_many(&files).await {
            result?;
        }
        self.disk.sync_dir(&self.dir).await?;

        self.snapshots.insert(end);
        self.producers = no_producers;
        Ok(())
    }
}
