//! Opens, reopens, renames and removes the files of one log directory, and keeps its set and its
//! names in step with the disk.

use std::sync::Arc;

use milena_probe::sometimes;
use milena_runtime::sync::oneshot;
use milena_runtime::{BoxFuture, Disk, Lane, Open, Runtime, io};

use crate::entry::{Access, Entry, Purpose, Unavailable};
use crate::metrics::Counters;
use crate::names::Names;
use crate::set::FileSet;
use crate::shares::Settings;
use crate::shortage::Shortage;

/// A log directory, as its disk and the handles of its files share it.
pub(crate) struct Directory {
    runtime: Runtime,
    /// The real disk.
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) set: Arc<FileSet>,
    pub(crate) shortage: Arc<Shortage>,
    names: Names,
    counters: Counters,
}

impl Directory {
    pub(crate) fn new(
        runtime: &Runtime,
        disk: Arc<dyn Disk>,
        settings: Settings,
        shortage: Arc<Shortage>,
        counters: Counters,
    ) -> Directory {
        let set = FileSet::new(runtime, disk.clone(), settings, counters.clone());
        shortage.add_set(&set);
        Directory {
            runtime: runtime.clone(),
            disk,
            set,
            shortage,
            names: Names::new(runtime),
            counters,
        }
    }

    /// Opens a file in the set. Pass the entry to [`Directory::forget`] in the end.
    pub(crate) async fn open(&self, path: &str, how: Open) -> io::Result<Entry> {
        let _lock = self.names.lock(&[path]).await;
        let place = self.set.place().await;
        let file = self.shortage.retry(|| self.disk.open(path, how)).await?;
        self.counters.opens.inc();

        if how == Open::New {
            // Any entry of this name is of a file that another program has removed.
            self.remove_names(&self.names.at(path));
        }

        let entry = self.names.add(path, how);
        place.fill(&entry, &file, Purpose::Read);
        Ok(entry)
    }

    /// Closes the file of a handle that was dropped.
    pub(crate) fn forget(&self, entry: &Entry) {
        self.names.remove(entry);
        self.set.forget(entry);
    }

    /// Opens the file of `entry` again. A task does the work, because it holds locks that others
    /// wait for, and the caller's future may be left unpolled behind a reply that a client does not
    /// read.
    pub(crate) fn reopen_in_task(
        self: &Arc<Directory>,
        entry: &Entry,
        purpose: Purpose,
    ) -> BoxFuture<'static, io::Result<Access>> {
        let (sender, receiver) = oneshot::channel();
        let directory = self.clone();
        let entry = entry.clone();
        drop(self.runtime.spawn(Lane::Data, "reopen-file", async move {
            let access = directory.reopen(&entry, purpose).await;
            // the caller may have stopped waiting
            let _ = sender.send(access);
        }));

        Box::pin(async move {
            match receiver.await {
                Ok(access) => access,
                // The process is ending, and the caller is about to be dropped too.
                Err(_) => std::future::pending().await,
            }
        })
    }

    async fn reopen(&self, entry: &Entry, purpose: Purpose) -> io::Result<Access> {
        while let Some(path) = entry.path() {
            let _lock = self.names.lock(&[path.as_str()]).await;

            // It may have been renamed or removed during the wait.
            if entry.path().as_ref() == Some(&path) {
                return self.reopen_locked(entry, &path, purpose).await;
            }
        }

        entry.access(purpose).map_err(|_| removed())
    }

    /// Like `reopen`, for a caller that has locked the entry's `path`.
    async fn reopen_locked(
        &self,
        entry: &Entry,
        path: &str,
        purpose: Purpose,
    ) -> io::Result<Access> {
        loop {
            match entry.access(purpose) {
                Ok(access) => return Ok(access),
                Err(Unavailable::Closing) => drop(self.set.after_batch().await),
                Err(Unavailable::Closed) => break,
            }
        }

        let place = self.set.place().await;
        let reopened = self.shortage.retry(|| self.disk.reopen(path, entry.how));
        let file = reopened.await.map_err(|error| match error.kind() {
            // To a log, a missing file is one that it never had.
            io::ErrorKind::NotFound => io::Error::other(format!("a file has vanished: {error}")),
            _ => error,
        })?;

        sometimes!("open files: a file was opened again");
        self.counters.opens.inc();
        self.counters.reopens.inc();
        place.fill(entry, &file, purpose).ok_or_else(removed)
    }

    pub(crate) async fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        if from == to {
            return self.disk.rename(from, to).await;
        }

        let _lock = self.names.lock(&[from, to]).await;
        let replaced = self.keep_open(to).await;
        let renamed = self.disk.rename(from, to).await;

        // After an error it is unknown which file has the name, unless there was none to rename.
        let is_unchanged =
            matches!(&renamed, Err(error) if error.kind() == io::ErrorKind::NotFound);
        if !is_unchanged {
            self.remove_names(&replaced);
        }
        if renamed.is_ok() {
            self.names.rename(from, to);
        }
        renamed
    }

    /// Lets `remove` take `path` off the real disk.
    pub(crate) async fn remove<'a, T>(
        &self,
        path: &str,
        remove: impl FnOnce() -> BoxFuture<'a, io::Result<T>>,
    ) -> io::Result<T> {
        let _lock = self.names.lock(&[path]).await;
        let removed = self.keep_open(path).await;
        let result = remove().await?;
        self.remove_names(&removed);
        Ok(result)
    }

    /// Opens the file at the locked `path` for those who still use it, while it has that name.
    /// Returns its entries.
    async fn keep_open(&self, path: &str) -> Vec<Entry> {
        let entries = self.names.at(path);
        for entry in &entries {
            sometimes!("open files: a file in use was removed or replaced");

            // If this fails, its readers get an error.
            if let Ok(_pinned) = self.reopen_locked(entry, path, Purpose::Sync).await {
                self.set.keep(entry);
            }
        }
        entries
    }

    fn remove_names(&self, entries: &[Entry]) {
        for entry in entries {
            self.names.remove(entry);
        }
    }
}

fn removed() -> io::Error {
    sometimes!("open files: a removed file was used after it was closed");
    io::Error::new(
        io::ErrorKind::StaleNetworkFileHandle,
        "the file was deleted or replaced while it was in use",
    )
}
