//! How a task other than the writer reaches the folder of a log.
//!
//! A path leads to whichever log has the name now. Once a log is deleted, set aside, moved or replaced,
//! a new log may take its name, and a task that still works for the old one would use the files of the
//! new one. So such a task gets neither the disk nor the path, but a [`LogFolder`], which ends with its
//! log. Files that are open already need no folder.

use std::sync::{Arc, Weak};

use milena_runtime::sync::{Mutex, MutexGuard};
use milena_runtime::{Disk, File, io};

/// Kept by the log. Dropping it ends all handles.
#[derive(Default)]
pub(crate) struct FolderOwner {
    has_ended: Arc<Mutex<bool>>,
    /// Only the owner keeps this alive.
    life: Arc<()>,
}

/// The folder of one log, for as long as that log has it.
#[derive(Clone)]
pub struct LogFolder {
    disk: Arc<dyn Disk>,
    dir: String,
    has_ended: Arc<Mutex<bool>>,
    owner: Weak<()>,
}

/// The paths of a log, which keeps its name meanwhile.
pub(crate) struct InFolder<'a> {
    pub disk: &'a Arc<dyn Disk>,
    pub dir: &'a str,
    _visit: MutexGuard<'a, bool>,
}

impl FolderOwner {
    pub(crate) fn handle(&self, disk: &Arc<dyn Disk>, dir: &str) -> LogFolder {
        LogFolder {
            disk: disk.clone(),
            dir: dir.to_owned(),
            has_ended: self.has_ended.clone(),
            owner: Arc::downgrade(&self.life),
        }
    }

    /// Waits for the task that is in the folder, and refuses all later ones. Call this before the log
    /// gives up its name.
    pub(crate) async fn end(&self) {
        *self.has_ended.lock().await = true;
    }
}

impl LogFolder {
    /// `None` if the log has ended. A deletion waits until the result is dropped, so its holder must
    /// not wait for the log's writer.
    pub(crate) async fn enter(&self) -> Option<InFolder<'_>> {
        let has_ended = self.has_ended.lock().await;
        let is_alive = !*has_ended && self.owner.strong_count() > 0;
        is_alive.then_some(InFolder {
            disk: &self.disk,
            dir: &self.dir,
            _visit: has_ended,
        })
    }

    /// Syncs open `files` of the log. That can take long, and holds up no deletion.
    pub(crate) async fn sync(&self, files: &[Arc<dyn File>]) -> io::Result<()> {
        self.disk.sync_many(files).await.into_iter().collect()
    }
}
