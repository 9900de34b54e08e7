//! Lets a task other than the writer create and remove files in the directory of a log.
//!
//! A path leads to whichever log has the name now. Once a log is deleted, set aside or replaced, a
//! new log may take its name, and a task that still works for the old log would change the files of
//! the new one. So such a task uses paths only while it holds the lease, and the log ends the lease
//! before it gives up its name. Files that are open already need no lease.

use std::sync::Arc;

use milena_runtime::sync::{Mutex, MutexGuard};

/// The right to use the paths of one log. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct PathLease {
    has_ended: Arc<Mutex<bool>>,
}

impl PathLease {
    /// Keeps the log from giving up its name until the result is dropped. `None` if it has done so.
    /// A deletion waits meanwhile, so the holder must not wait for the log's writer or for a sync.
    pub(crate) async fn hold(&self) -> Option<MutexGuard<'_, bool>> {
        let has_ended = self.has_ended.lock().await;
        (!*has_ended).then_some(has_ended)
    }

    /// Waits for the current holder, and refuses all later ones.
    pub(crate) async fn end(&self) {
        *self.has_ended.lock().await = true;
    }
}
