//! The calls that both macOS and Linux have. They give the same guarantees as Linux's own, but cost
//! more: every read is a blocking job, every file is synced by itself, and sent files are copied.

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustix::buffer::spare_capacity;
use rustix::fs::OFlags;
use rustix::io::{Errno, pread, write};

use super::{ProcessUsage, System, WholeFileSystem};

/// Makes a file or a directory durable. Blocks. Unlike std's, it is not repeated after an interrupt.
pub(crate) fn sync_all(file: impl AsFd) -> io::Result<()> {
    // Apple's fsync leaves the data in the cache of the drive. So it is no substitute on a volume
    // that refuses F_FULLFSYNC either.
    #[cfg(target_vendor = "apple")]
    rustix::fs::fcntl_fullfsync(file)?;
    #[cfg(not(target_vendor = "apple"))]
    rustix::fs::fsync(file)?;
    Ok(())
}

pub(super) struct Portable;

impl System for Portable {
    fn sync_data(&self, file: &File) -> io::Result<()> {
        sync_all(file)
    }

    fn read_cached(&self, _: &File, _: u64, _: &mut [u8]) -> Result<usize, Errno> {
        Err(Errno::NOSYS)
    }

    fn is_open_only_here(&self, _: &File) -> bool {
        false
    }

    fn cached_piece_bytes_max(&self) -> Option<u64> {
        None
    }

    fn whole_file_system(&self, _: &Path) -> Option<Arc<dyn WholeFileSystem>> {
        None
    }

    fn file_system_name(&self, _: &Path) -> Option<&'static str> {
        None
    }

    fn lookup_access(&self) -> OFlags {
        OFlags::RDONLY
    }

    fn send_file(
        &self,
        socket: BorrowedFd<'_>,
        file: &File,
        offset: u64,
        len: usize,
    ) -> Result<usize, Errno> {
        if len == 0 {
            return Ok(0);
        }

        // The next call reads again what the socket has not taken.
        let mut bytes = Vec::with_capacity(len);
        pread(file, spare_capacity(&mut bytes), offset)?;
        bytes.truncate(len);
        write(socket, &bytes)
    }

    fn reset(&self, _: BorrowedFd<'_>) -> Result<(), Errno> {
        Err(Errno::NOSYS)
    }

    #[expect(unsafe_code, reason = "rustix does not support this call")]
    fn random(&self) -> io::Result<[u8; 8]> {
        // The crate `libc` does not declare it for every C library that has it.
        unsafe extern "C" {
            fn getentropy(buffer: *mut u8, len: usize) -> libc::c_int;
        }

        let mut bytes = [0; 8];
        // SAFETY: the call writes only to `bytes`.
        match unsafe { getentropy(bytes.as_mut_ptr(), bytes.len()) } {
            0 => Ok(bytes),
            _ => Err(io::Error::last_os_error()),
        }
    }

    fn keep_access_time(&self, _: &File) {}

    fn usage(&self) -> ProcessUsage {
        let duration = |time: libc::timeval| {
            Duration::from_secs(time.tv_sec as u64) + Duration::from_micros(time.tv_usec as u64)
        };
        let used = resources_of(libc::RUSAGE_SELF);
        let descriptors = fs::read_dir("/dev/fd").ok();

        ProcessUsage {
            cpu_time: Some(duration(used.ru_utime) + duration(used.ru_stime)),
            open_descriptors: descriptors.map(|entries| entries.count() as u64),
            ..ProcessUsage::default()
        }
    }
}

/// Calls getrusage(2).
#[expect(unsafe_code, reason = "rustix does not support this system call")]
fn resources_of(who: libc::c_int) -> libc::rusage {
    // SAFETY: `rusage` consists of integers, so zeroes are valid, and the call writes only to it.
    unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        libc::getrusage(who, &mut usage);
        usage
    }
}
