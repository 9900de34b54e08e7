//! A storage whose syncs do nothing, for data that ends with its process.
//!
//! `log.flush.interval.messages` would not be enough: the metadata log, checkpoints and new
//! directories are synced regardless, and each sync on a Mac takes milliseconds.

use std::sync::Arc;

use milena_runtime::io::Result;
use milena_runtime::{BoxFuture, Disk, Entry, File, Open, Space, Storage};

/// Leaves out the syncs of the log directories that it mounts.
pub struct UnsyncedStorage(pub Arc<dyn Storage>);

struct UnsyncedDisk(Arc<dyn Disk>);

impl Storage for UnsyncedStorage {
    fn mount<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Arc<dyn Disk>>> {
        Box::pin(async move {
            let disk = self.0.mount(path).await?;
            Ok(Arc::new(UnsyncedDisk(disk)) as Arc<dyn Disk>)
        })
    }

    fn peek<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Option<Vec<Entry>>>> {
        self.0.peek(path)
    }

    fn attach<'a>(&'a self, path: &'a str, create: bool) -> BoxFuture<'a, Result<Arc<dyn Disk>>> {
        self.0.attach(path, create)
    }

    fn absolute_path(&self, path: &str) -> String {
        self.0.absolute_path(path)
    }

    fn descriptor_limit(&self) -> Option<usize> {
        self.0.descriptor_limit()
    }
}

impl Disk for UnsyncedDisk {
    fn sync_dir<'a>(&'a self, _dir: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async { Ok(()) })
    }

    fn sync_many<'a>(&'a self, files: &'a [Arc<dyn File>]) -> BoxFuture<'a, Vec<Result<()>>> {
        Box::pin(async move { files.iter().map(|_| Ok(())).collect() })
    }

    fn open<'a>(&'a self, path: &'a str, how: Open) -> BoxFuture<'a, Result<Arc<dyn File>>> {
        self.0.open(path, how)
    }

    fn reopen<'a>(&'a self, path: &'a str, how: Open) -> BoxFuture<'a, Result<Arc<dyn File>>> {
        self.0.reopen(path, how)
    }

    fn create_dir<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        self.0.create_dir(path)
    }

    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, Result<Vec<Entry>>> {
        self.0.list(dir)
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, Result<()>> {
        self.0.rename(from, to)
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        self.0.remove(path)
    }

    fn remove_dir<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        self.0.remove_dir(path)
    }

    fn space<'a>(&'a self) -> BoxFuture<'a, Result<Space>> {
        self.0.space()
    }

    fn path(&self) -> &str {
        self.0.path()
    }
}
