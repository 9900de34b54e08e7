//! The file that a log holds. It is valid whether or not it has a descriptor at the moment.

use std::any::Any;
use std::fmt;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::sync::Arc;

use bytes::Bytes;
use milena_probe::sometimes;
use milena_runtime::{BoxFuture, File, FileWrite, Sendable, io};
use milena_types::Timestamp;

use crate::directory::Directory;
use crate::entry::{Access, Entry, Purpose};

/// A file of a partition.
pub(crate) struct Handle {
    pub(crate) directory: Arc<Directory>,
    pub(crate) entry: Entry,
}

impl Handle {
    /// The open file, which is opened again if it was closed.
    pub(crate) async fn access(&self, purpose: Purpose) -> io::Result<Access> {
        match self.entry.access(purpose) {
            Ok(access) => Ok(access),
            Err(_) => self.directory.reopen_in_task(&self.entry, purpose).await,
        }
    }
}

impl File for Handle {
    fn read_at<'a>(
        &'a self,
        offset: u64,
        buffer: &'a mut [u8],
    ) -> BoxFuture<'a, io::Result<usize>> {
        Box::pin(async move {
            let access = self.access(Purpose::Read).await?;
            access.file.read_at(offset, buffer).await
        })
    }

    fn write_at<'a>(&'a self, offset: u64, pieces: &'a [Bytes]) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            let access = self.access(Purpose::Write).await?;
            access.file.write_at(offset, pieces).await
        })
    }

    fn write_with_sync<'a>(&'a self, write: FileWrite) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            let access = self.access(Purpose::Write).await?;
            access.file.write_with_sync(write).await
        })
    }

    fn reserve<'a>(&'a self, range: Range<u64>) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            let access = self.access(Purpose::Write).await?;
            access.file.reserve(range).await
        })
    }

    fn set_len<'a>(&'a self, len: u64) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            let access = self.access(Purpose::Write).await?;
            access.file.set_len(len).await
        })
    }

    fn len<'a>(&'a self) -> BoxFuture<'a, io::Result<u64>> {
        Box::pin(async move {
            let access = self.access(Purpose::Read).await?;
            access.file.len().await
        })
    }

    fn modified<'a>(&'a self) -> BoxFuture<'a, io::Result<Option<Timestamp>>> {
        Box::pin(async move {
            let access = self.access(Purpose::Read).await?;
            access.file.modified().await
        })
    }

    fn set_modified<'a>(&'a self, time: Timestamp) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            let access = self.access(Purpose::Write).await?;
            access.file.set_modified(time).await
        })
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    fn sendable(&self) -> Sendable {
        if let Ok(access) = self.entry.access(Purpose::Read) {
            return Sendable::Open(access.file);
        }

        sometimes!("open files: a file was closed before it was sent");
        let reopened = self.directory.reopen_in_task(&self.entry, Purpose::Read);
        Sendable::Closed(Box::pin(async move { Ok(reopened.await?.file) }))
    }

    fn as_any(&self) -> &dyn Any {
        self
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.directory.forget(&self.entry);
    }
}

impl fmt::Debug for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Handle({:?})", self.entry.path())
    }
}
