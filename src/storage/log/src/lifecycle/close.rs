//! Closes a log cleanly: syncs everything, including the index files, and raises the recovery point
//! to the log end offset. A log whose files are complete is closed without a write or a sync.

use milena_runtime::{File, io};
use milena_types::LogEndOffset;
use std::sync::Arc;

use crate::log::FileState;
use crate::{Log, LogError};

impl Log {
    /// Syncs everything and closes the log. The recovery point is raised to the log end offset.
    /// Flush [`crate::RecoveryPoints`] after the last log of the directory is closed.
    ///
    /// Fails without raising the recovery point if a commit is still pending
    /// ([`LogError::SyncPending`]), or if one failed or was dropped ([`LogError::Fenced`]). A new
    /// sync must not replace a failed one: it may succeed although the data was lost.
    pub async fn close(mut self) -> Result<LogEndOffset, LogError> {
        self.check_no_pending_syncs()?;
        self.leave_journal().await?;
        if let Err(error) = self.sync_all().await {
            return Err(self.fence_after("closing it failed", error));
        }

        // another log's sync may have failed in the meantime and fenced the directory
        self.check_no_pending_syncs()?;
        self.writer.raise(self.active.end);
        Ok(self.log_end_offset())
    }

    async fn sync_all(&mut self) -> io::Result<()> {
        if self.file_state == FileState::Complete {
            return Ok(());
        }
        let is_unconfirmed = matches!(self.file_state, FileState::Unconfirmed { .. });

        let mut ended = self.active.clone();
        let other_files = self.finish(&mut ended).await?;
        self.take_snapshot().await?;

        let mut files: Vec<Arc<dyn File>> =
            std::mem::take(&mut self.unsynced).into_values().collect();
        if self.has_preallocated || is_unconfirmed {
            self.active
                .file
                .set_len(u64::from(self.active.size))
                .await?;
            self.active.save_age().await;
            files.push(self.active.file.clone());
        }

        files.extend(other_files);
        files.append(&mut self.unsynced_others);
        for result in self.disk.sync_many(&files).await {
            result?;
        }

        // The next opening would drop an epoch without records, and write the file again for that.
        Arc::make_mut(&mut self.epochs).truncate_from_end(self.active.end);
        self.write_epochs(&self.epochs).await?;
        self.unsynced_dirs.clear();
        self.disk.sync_dir(&self.dir).await?;

        if is_unconfirmed {
            self.confirm_creation().await?;
        }
        Ok(())
    }
}
