//! The disk that a node's logs use. It puts the files of partitions into the set, and syncs them
//! whether they are open or not.

use std::sync::Arc;

use milena_probe::sometimes;
use milena_runtime::{BoxFuture, Disk, DiskWork, Entry, File, Freeing, Open, Space, io};

use crate::directory::Directory;
use crate::entry::Purpose;
use crate::handle::Handle;

/// A log directory with a bounded set of open files.
pub(crate) struct BoundedDisk {
    pub(crate) directory: Arc<Directory>,
    /// The directory of the metadata log.
    pub(crate) metadata_log: &'static str,
}

/// A file of a group that was not open when the group's sync began.
struct Deferred<'a> {
    /// Its position in the group.
    index: usize,
    handle: &'a Handle,
    /// The number of writes that the sync must cover.
    changes: u64,
}

impl BoundedDisk {
    fn real(&self) -> &dyn Disk {
        &*self.directory.disk
    }

    /// Whether `path` is a file of a partition. The others are those of the metadata log, and the
    /// checkpoints at the root, which it writes too. They use the reserve.
    fn is_of_partition(&self, path: &str) -> bool {
        path.split_once('/')
            .is_some_and(|(directory, _)| directory != self.metadata_log)
    }

    async fn sync_group(&self, files: &[Arc<dyn File>]) -> Vec<io::Result<()>> {
        let (mut results, deferred) = self.sync_open_files(files).await;

        // The others were synced to be closed, or will be when the running batch has ended.
        if !deferred.is_empty() {
            sometimes!("open files: a file was closed before its log synced it");
            self.directory.set.after_batch().await;
        }
        for file in deferred {
            if !file.handle.entry.is_synced(file.changes) {
                results[file.index] = self.sync_closed_file(file.handle).await;
            }
        }

        // A batch may have received the error for one of these files, even through another handle.
        if let Some(cause) = self.directory.set.after_batch().await {
            for result in &mut results {
                *result = Err(io::Error::other(cause.clone()));
            }
        }
        results
    }

    /// Syncs those of `files` that are open. Returns a result for each file, which is a success for
    /// those that are returned as deferred. No file is opened: the group may be larger than the set.
    async fn sync_open_files<'a>(
        &self,
        files: &'a [Arc<dyn File>],
    ) -> (Vec<io::Result<()>>, Vec<Deferred<'a>>) {
        let mut indexes = Vec::with_capacity(files.len());
        let mut open = Vec::with_capacity(files.len());
        let mut pinned = Vec::with_capacity(files.len());
        let mut deferred = Vec::new();
        for (index, file) in files.iter().enumerate() {
            let Some(handle) = handle_of(file) else {
                indexes.push(index);
                open.push(file.clone());
                continue;
            };

            match handle.entry.access(Purpose::Sync) {
                Ok(access) => {
                    indexes.push(index);
                    open.push(access.file.clone());
                    pinned.push((handle, access));
                }
                Err(_) => deferred.push(Deferred {
                    index,
                    handle,
                    changes: handle.entry.changes(),
                }),
            }
        }

        let mut results: Vec<io::Result<()>> = files.iter().map(|_| Ok(())).collect();
        if !open.is_empty() {
            let synced = self.real().sync_many(&open).await;
            for (index, result) in indexes.into_iter().zip(synced) {
                results[index] = result;
            }
        }

        drop(open);
        for (handle, access) in pinned {
            handle.entry.note_synced(access.changes);
        }
        (results, deferred)
    }

    /// Syncs a file that may have unsynced data from before it was opened, or from another handle.
    async fn sync_closed_file(&self, handle: &Handle) -> io::Result<()> {
        let access = match handle.access(Purpose::Sync).await {
            Ok(access) => access,
            // It was removed, and what was written through this handle was synced before that.
            Err(_) if handle.entry.path().is_none() => return Ok(()),
            Err(error) => return Err(error),
        };

        let synced = self.real().sync(&access.file).await;
        handle.entry.note_synced(access.changes);
        synced
    }
}

fn handle_of(file: &Arc<dyn File>) -> Option<&Handle> {
    file.as_any().downcast_ref()
}

impl Disk for BoundedDisk {
    fn open<'a>(&'a self, path: &'a str, how: Open) -> BoxFuture<'a, io::Result<Arc<dyn File>>> {
        Box::pin(async move {
            let directory = &self.directory;
            if !self.is_of_partition(path) {
                let open = || self.real().open(path, how);
                return directory.shortage.retry(open).await;
            }

            let entry = directory.open(path, how).await?;
            let directory = directory.clone();
            Ok(Arc::new(Handle { directory, entry }) as Arc<dyn File>)
        })
    }

    fn create_dir<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.real().create_dir(path)
    }

    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<Vec<Entry>>> {
        let list = move || self.real().list(dir);
        Box::pin(self.directory.shortage.retry(list))
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(self.directory.rename(from, to))
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(self.directory.remove(path, || self.real().remove(path)))
    }

    fn remove_slowly<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<Option<Freeing>>> {
        let remove = || self.real().remove_slowly(path);
        Box::pin(self.directory.remove(path, remove))
    }

    fn remove_dir<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.real().remove_dir(path)
    }

    fn sync_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        // Only opening the directory can lack a descriptor, so no failed sync is repeated.
        let sync = move || self.real().sync_dir(dir);
        Box::pin(self.directory.shortage.retry(sync))
    }

    fn sync_many<'a>(&'a self, files: &'a [Arc<dyn File>]) -> BoxFuture<'a, Vec<io::Result<()>>> {
        if files.iter().any(|file| handle_of(file).is_some()) {
            Box::pin(self.sync_group(files))
        } else {
            self.real().sync_many(files)
        }
    }

    fn space<'a>(&'a self) -> BoxFuture<'a, io::Result<Space>> {
        self.real().space()
    }

    fn file_system<'a>(&'a self) -> BoxFuture<'a, Option<&'static str>> {
        self.real().file_system()
    }

    fn work(&self) -> Option<DiskWork> {
        self.real().work()
    }

    fn path(&self) -> &str {
        self.real().path()
    }
}
