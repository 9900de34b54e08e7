//! Ends the log of a partition: closes it when the node stops, or removes it when the replica is gone.

use std::sync::Arc;

use milena_log::names::rescue_id;
use milena_log::{Log, LogError, Removal};
use milena_types::Uuid;

use crate::partition::Partition;

impl Partition {
    /// Syncs and closes the log: every later append is rejected. Fails if something could not be
    /// synced; then the log is not marked as synced.
    pub(crate) async fn close(self: &Arc<Partition>) -> Result<(), LogError> {
        let Ok(mut writer) = self.for_new_role().await else {
            return Ok(());
        };
        let mut log = writer.take();

        // all submissions must have ended before the log can be marked as synced
        self.sync_everything(&mut log).await;

        if self.directory().has_failed() {
            let reason = self.directory().failed().await;
            log.fence(reason.clone());
            let dir = self.name.to_string();
            return Err(LogError::Fenced { dir, cause: reason });
        }

        // Closing saves indexes, epochs and producers, and the next start would trust them.
        if self.is_stopped() {
            return Ok(());
        }

        log.close().await.map(drop)
    }

    /// Deletes the log without syncing it, or sets it aside. Every later append is rejected, and the
    /// name of its directory is free when this returns.
    pub(crate) async fn remove(self: &Arc<Partition>, removal: Removal) -> Result<(), LogError> {
        self.stop_leading().await;
        let Ok(mut writer) = self.for_new_role().await else {
            return Ok(());
        };
        let log = writer.take();

        self.until_synced().await;
        if self.directory().has_failed() {
            // The next start deletes it if its topic is deleted, and otherwise sets it aside.
            return Ok(());
        }

        self.directory().forget_log(&self.name.to_string());

        let unique = self.runtime.entropy.uuid();
        match removal {
            Removal::Delete => log.delete(unique).await,
            Removal::SetAside => Box::pin(self.keep_whole(log, rescue_id(unique))).await,
        }
    }

    async fn keep_whole(&self, log: Log, unique: Uuid) -> Result<(), LogError> {
        let aside = log.set_aside(unique).await?;
        self.directory().note_rescue(aside.clone());
        tracing::error!(
            partition = %self.name,
            directory = self.directory().disk().path(),
            "the replica has moved, but its whole log is kept as `{aside}`, because the records that \
             only it has could not be taken out"
        );
        Ok(())
    }
}
