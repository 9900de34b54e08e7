//! All that differs between operating systems. `linux` has the calls that only Linux has, and
//! `portable` does without them. With `MILENA_PORTABLE=1`, Linux uses `portable` too, so that tests
//! there run the code of a Mac.

#[cfg(target_os = "linux")]
mod linux;
mod portable;

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustix::fs::OFlags;
use rustix::io::Errno;

// This is a protection, so the variable does not turn it off.
#[cfg(target_os = "linux")]
pub(crate) use linux::is_in_procfs;
pub(crate) use portable::sync_all;

#[cfg(not(target_os = "linux"))]
pub(crate) fn is_in_procfs(_: &File) -> io::Result<bool> {
    Ok(false)
}

/// The system of this process. It never changes.
pub(crate) fn current() -> &'static dyn System {
    #[cfg(target_os = "linux")]
    if linux::is_selected() {
        return &linux::Linux;
    }
    &portable::Portable
}

/// The calls of one system.
pub(crate) trait System: Sync {
    /// Makes the data and the length of `file` durable. Blocks, and is not repeated after an
    /// interrupt.
    fn sync_data(&self, file: &File) -> io::Result<()>;

    /// Reads without waiting for the disk. `AGAIN`: the data is not cached. `OPNOTSUPP` or `NOSYS`:
    /// the system cannot tell.
    fn read_cached(&self, file: &File, offset: u64, buffer: &mut [u8]) -> Result<usize, Errno>;

    /// Allocates the blocks of `range` without changing the length. Blocks.
    fn reserve(&self, _file: &File, _range: Range<u64>) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Another descriptor of `file`, whose writes bypass the page cache. Blocks.
    fn open_uncached(&self, _file: &File) -> Option<File> {
        None
    }

    /// Aligned memory for such writes. It is never freed.
    fn huge_page(&self) -> io::Result<&'static mut [u8]> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Whether it is certain that no other descriptor, in any process, can read `file`.
    fn is_open_only_here(&self, file: &File) -> bool;

    /// The largest piece in which the page cache keeps a file, if that is known.
    fn cached_piece_bytes_max(&self) -> Option<u64>;

    /// The file system of `directory`, if it can be synced as a whole.
    fn whole_file_system(&self, directory: &Path) -> Option<Arc<dyn WholeFileSystem>>;

    /// The type of the file system of `directory`, such as `ext4`. Blocks.
    fn file_system_name(&self, directory: &Path) -> Option<&'static str>;

    /// The least access with which a directory can be opened to look up names in it.
    fn lookup_access(&self) -> OFlags;

    /// Sends up to `len` cached bytes of `file`. 0 means the end of the file.
    fn send_file(
        &self,
        socket: BorrowedFd<'_>,
        file: &File,
        offset: u64,
        len: usize,
    ) -> Result<usize, Errno>;

    /// Resets the connection of a socket that stays open.
    fn reset(&self, socket: BorrowedFd<'_>) -> Result<(), Errno>;

    /// Unpredictable bytes.
    fn random(&self) -> io::Result<[u8; 8]>;

    /// Asks that reads of `file` leave its access time alone. Changing that time waits for the file
    /// system's journal, even in a read from the page cache.
    fn keep_access_time(&self, file: &File);

    /// What this process uses. It waits for no disk.
    fn usage(&self) -> ProcessUsage;
}

/// The fields of `Usage` that depend on the system.
#[derive(Default)]
pub(crate) struct ProcessUsage {
    pub cpu_time: Option<Duration>,
    pub resident_bytes: Option<u64>,
    pub virtual_bytes: Option<u64>,
    pub threads: Option<u64>,
    pub open_descriptors: Option<u64>,
    pub disk_read_bytes: Option<u64>,
    pub disk_write_bytes: Option<u64>,
}

/// A file system that can be synced as a whole.
pub(crate) trait WholeFileSystem: Send + Sync {
    /// The most data that a sync would have to write now.
    fn dirty_bytes(&self) -> io::Result<u64>;

    /// Syncs all files, with one result for each. Blocks. `None` if they must be synced separately.
    fn sync(&self, files: &[&File]) -> Option<Vec<io::Result<()>>>;
}
