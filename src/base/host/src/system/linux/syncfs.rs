//! To sync the whole file system: 1. start writing the dirty pages of each file, which also
//! allocates disk space and fails if there is none; 2. call syncfs, which needs one journal commit
//! and one disk flush for everything; 3. ask for write errors of each file. An error in the second
//! step affects all files.

use std::fs;
use std::io;
use std::os::linux::fs::MetadataExt;
use std::path::Path;
use std::sync::Mutex;

use rustix::fs::StatVfsMountFlags;
use rustix::io::Errno;

use super::sync_range;
use crate::system::WholeFileSystem;

/// The type that statfs(2) returns for ext2, ext3 and ext4. Only there, syncfs was measured and its
/// error reporting checked.
const EXT4: u64 = 0xEF53;
/// The first Linux whose syncfs reports every failure. Before 5.8 it reported no failed write-back,
/// and before 5.17 no failed commit of the file system's journal.
const LINUX_MIN: (u32, u32) = (5, 17);

/// A file system that can be synced as a whole.
pub(super) struct Whole {
    /// Open since the directory was mounted, because a descriptor reports only errors that occur
    /// after it was opened.
    root: fs::File,
    device: u64,
    /// Locked during a syncfs, and false after one has failed. The descriptor reports an error only
    /// once, so a second call beside or after that one could succeed although its data was lost.
    is_trusted: Mutex<bool>,
}

impl Whole {
    pub(super) fn open(root: &Path) -> io::Result<Option<Whole>> {
        let root = fs::File::open(root)?;
        let stat = rustix::fs::fstatfs(&root)?;
        let system = rustix::system::uname();
        if stat.f_type as u64 != EXT4 || !syncfs_reports_errors(&system.release().to_string_lossy())
        {
            return Ok(None);
        }

        let device = root.metadata()?.st_dev();
        Ok(Some(Whole {
            root,
            device,
            is_trusted: Mutex::new(true),
        }))
    }

    /// Older kernels make ext4 read-only after an error, and syncfs then succeeds without writing
    /// anything.
    fn check_writable(&self) -> Result<(), Errno> {
        let flags = rustix::fs::fstatvfs(&self.root)?.f_flag;
        if flags.contains(StatVfsMountFlags::RDONLY) {
            return Err(Errno::ROFS);
        }
        Ok(())
    }

    /// Starts to write the dirty pages of `file`.
    fn begin(&self, file: &fs::File) -> io::Result<()> {
        if file.metadata()?.st_dev() != self.device {
            // the file is on another file system, reached through a link or a mount
            return Ok(rustix::fs::fdatasync(file)?);
        }

        sync_range(file, libc::SYNC_FILE_RANGE_WRITE)
    }
}

impl WholeFileSystem for Whole {
    fn dirty_bytes(&self) -> io::Result<u64> {
        dirty_bytes()
    }

    fn sync(&self, files: &[&fs::File]) -> Option<Vec<io::Result<()>>> {
        let mut is_trusted = self.is_trusted.lock().ok()?;
        if !*is_trusted {
            return None;
        }

        let mut results: Vec<_> = files.iter().map(|file| self.begin(file)).collect();
        let whole = rustix::fs::syncfs(&self.root).and_then(|()| self.check_writable());
        *is_trusted = whole.is_ok();

        for (file, result) in files.iter().zip(&mut results) {
            let ended = match whole {
                Ok(()) => sync_range(file, libc::SYNC_FILE_RANGE_WAIT_BEFORE),
                Err(error) => Err(error.into()),
            };
            if result.is_ok() {
                *result = ended;
            }
        }

        Some(results)
    }
}

/// Whether syncfs can be trusted in this `release` of Linux, such as `6.1.0-18-amd64`.
fn syncfs_reports_errors(release: &str) -> bool {
    let mut numbers = release
        .split(|c: char| !c.is_ascii_digit())
        .map(str::parse::<u32>);
    match (numbers.next(), numbers.next()) {
        (Some(Ok(major)), Some(Ok(minor))) => (major, minor) >= LINUX_MIN,
        _ => false,
    }
}

/// The amount of dirty data in the whole machine.
fn dirty_bytes() -> io::Result<u64> {
    let text = fs::read_to_string("/proc/meminfo")?;
    dirty_in(&text).ok_or_else(|| Errno::INVAL.into())
}

fn dirty_in(meminfo: &str) -> Option<u64> {
    let line = meminfo
        .lines()
        .find_map(|line| line.strip_prefix("Dirty:"))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    kib.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn syncfs_is_not_trusted_in_an_old_or_unknown_linux() {
        for release in [
            "4.18.0-553.el8_10.x86_64",
            "5.4.0",
            "5.8.0",
            "5.16.20",
            "6",
            "",
        ] {
            assert!(!syncfs_reports_errors(release), "{release}");
        }
        for release in ["5.17.0", "6.1.0-18-amd64", "10.0-rc1"] {
            assert!(syncfs_reports_errors(release), "{release}");
        }
    }

    #[test]
    fn the_dirty_bytes_are_read_from_meminfo() {
        let shown = "MemTotal:       24684084 kB\nDirty:            191132 \
                     kB\nWriteback:             0 kB\n";
        assert_eq!(dirty_in(shown), Some(191_132 * 1024));
        assert_eq!(dirty_in("Dirty: many\n"), None);
        assert_eq!(dirty_in(""), None);
        assert!(dirty_bytes().is_ok());
    }
}
