//! What must happen before a log is changed. Most logs of a large node are idle, so the syncs that
//! only a change needs are left out when a log is opened or closed
//! (docs/internals/decisions/0007-opening-a-log.md).

use milena_probe::reachable;
use milena_runtime::io;
use milena_types::Offset;

use crate::Log;
use crate::log::FileState;
use crate::names::parent;

impl Log {
    /// Call this before the active segment is changed.
    ///
    /// The syncs that the opening has left out cannot wait for the commit of the next append. Say
    /// the previous process cut off a rejected append, and was killed before it had synced that. A
    /// power loss could now keep the new batch, and bring back the old ones behind it.
    pub(crate) async fn prepare_change(&mut self) -> io::Result<()> {
        if matches!(self.file_state, FileState::Unconfirmed { .. }) {
            // boxed, so that the future of every append stays small
            Box::pin(self.confirm_files()).await?;
        }

        self.file_state = FileState::InUse;
        Ok(())
    }

    /// Notes a change that leaves the active segment as it is.
    pub(crate) fn note_change(&mut self) {
        if self.file_state == FileState::Complete {
            self.file_state = FileState::InUse;
        }
    }

    /// Makes up for the syncs that the opening has left out, if any. It may be called again after
    /// an error, since it repeats the writes too.
    pub(crate) async fn confirm_files(&mut self) -> io::Result<()> {
        let FileState::Unconfirmed { has_snapshot } = self.file_state else {
            return Ok(());
        };

        reachable!("log: the syncs of an opening were made up for");
        let segment = self.active.file.clone();
        segment.set_len(u64::from(self.active.size)).await?;
        self.active.save_age().await;
        if has_snapshot {
            self.take_snapshot().await?;
        }

        let mut files = std::mem::take(&mut self.unsynced_others);
        files.push(segment);
        for result in self.disk.sync_many(&files).await {
            result?;
        }

        self.disk.sync_dir(&self.dir).await?;
        self.unsynced_dirs.clear();
        self.confirm_creation().await?;

        self.file_state = FileState::InUse;
        Ok(())
    }

    /// Syncs the name of the log's directory, if a crash may have interrupted the creation before
    /// that. A recovery point above 0 was synced in the same directory as that name.
    pub(crate) async fn confirm_creation(&self) -> io::Result<()> {
        if self.active.end > Offset::ZERO {
            return Ok(());
        }
        self.disk.sync_dir(parent(&self.dir)).await
    }
}
