//! Removes a large file in steps. A file system that is mounted with `discard` tells the device of
//! the blocks that it frees. That can take a second for each gigabyte, and commits wait behind it.

use std::fs::{self, File};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::time::Instant;
use std::{io, thread};

use rustix::fs::fstatvfs;

/// A file of fewer steps is freed at once.
const STEPS_MIN: u64 = 4;
/// From `fcntl.h`. The `libc` crate lacks it.
const F_SETSIG: libc::c_int = 10;

/// Removes the file at `path`. Blocks until its space is free, unless someone else still has it.
pub(super) fn remove(path: &Path) -> io::Result<()> {
    let large = open_if_large(path);
    fs::remove_file(path)?;

    let Some(file) = large.filter(is_only_ours) else {
        return Ok(());
    };
    let Some(Ok(directory)) = path.parent().map(File::open) else {
        return Ok(());
    };

    // Otherwise a power loss could bring the name back, with a part of the content.
    directory.sync_all()?;

    // Closing the file frees whatever is left, also after an error.
    let _ = shrink(&file);
    Ok(())
}

/// The size of a huge page, usually 2 MiB. No piece of the page cache is larger. A cut within a piece
/// would fill its rest with zeroes, although a socket may still have to send it.
#[expect(unsafe_code, reason = "std does not tell the size of a page")]
fn step_bytes() -> u64 {
    // SAFETY: no memory is passed.
    let page = unsafe { libc::sysconf(libc::_SC_PAGESIZE) } as u64;
    let entries_per_table = page / size_of::<u64>() as u64;
    entries_per_table * page
}

fn open_if_large(path: &Path) -> Option<File> {
    let metadata = fs::symlink_metadata(path).ok()?;
    if !metadata.is_file() || metadata.len() < STEPS_MIN * step_bytes() {
        return None;
    }

    let mut options = File::options();
    options.custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK);
    options.write(true).open(path).ok()
}

/// Whether `file` has no name and is open nowhere else, such as in a fetch or in an operator's `cp`.
#[expect(unsafe_code, reason = "rustix does not support leases")]
fn is_only_ours(file: &File) -> bool {
    // SAFETY: the descriptor stays open while `file` is borrowed, and no memory is passed.
    let set = |command, value: libc::c_int| unsafe {
        libc::fcntl(file.as_raw_fd(), command, value) == 0
    };

    // Linux grants this lease only for a file's last descriptor. Whoever opens the file during a lease
    // causes a signal, and the default one would end the process.
    file.metadata().is_ok_and(|metadata| metadata.nlink() == 0)
        && set(F_SETSIG, libc::SIGURG)
        && set(libc::F_SETLEASE, libc::F_WRLCK)
        && set(libc::F_SETLEASE, libc::F_UNLCK)
}

/// Cuts `file` down, and leaves the disk to others for half of the time.
fn shrink(file: &File) -> io::Result<()> {
    let free_before = fstatvfs(file)?.f_bfree;
    let steps = file.metadata()?.len() / step_bytes();

    for steps_left in (0..steps).rev() {
        let began = Instant::now();
        file.set_len(steps_left * step_bytes())?;
        thread::sleep(began.elapsed());

        // Deletions must keep up with the writers, or the disk would fill.
        if fstatvfs(file)?.f_bfree < free_before {
            break;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    fn large_file(name: &str) -> (PathBuf, u64) {
        let name = format!("milena-host-removal-{name}-{}", std::process::id());
        let path = std::env::temp_dir().join(name);
        let len = STEPS_MIN * step_bytes();
        File::create(&path).unwrap().set_len(len).unwrap();
        (path, len)
    }

    #[test]
    fn a_file_that_nobody_has_is_cut_before_it_is_closed() {
        let (path, len) = large_file("alone");

        // Such a descriptor cannot read, so it does not count.
        let mut options = File::options();
        options.read(true).custom_flags(libc::O_PATH);
        let watcher = options.open(&path).unwrap();

        remove(&path).unwrap();
        assert!(watcher.metadata().unwrap().len() < len);
    }

    #[test]
    fn a_reader_keeps_the_whole_file() {
        let (path, len) = large_file("read");
        let reader = File::open(&path).unwrap();

        remove(&path).unwrap();
        assert!(!path.exists());
        assert_eq!(reader.metadata().unwrap().len(), len);
    }

    #[test]
    fn removing_a_link_leaves_the_whole_file() {
        let (path, len) = large_file("linked");
        let link = path.with_extension("link");

        fs::hard_link(&path, &link).unwrap();
        remove(&link).unwrap();
        std::os::unix::fs::symlink(&path, &link).unwrap();
        remove(&link).unwrap();

        assert_eq!(fs::metadata(&path).unwrap().len(), len);
        remove(&path).unwrap();
    }
}
