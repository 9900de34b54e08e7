//! Removes a large file in steps. A file system that is mounted with `discard` tells the device of
//! the blocks that it frees. That can take a second for each gigabyte, and commits wait behind it.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{io, thread};

use rustix::fs::{Mode, OFlags, fstatvfs};

use crate::system;

/// A smaller file is freed at once.
const LARGE_BYTES: u64 = 8 << 20;
/// A step that takes longer has met a stalled disk, whose deletions are late enough already.
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// Removes the name `path`. Returns the file if it is large and nobody else has it: neither a link,
/// nor a fetch, nor an operator's `cp`. Blocks.
pub(crate) fn remove_name(path: &Path) -> io::Result<Option<File>> {
    let large = open_if_large(path);
    fs::remove_file(path)?;

    let has_no_name = |file: &File| file.metadata().is_ok_and(|metadata| metadata.nlink() == 0);
    Ok(large.filter(|file| has_no_name(file) && system::current().is_open_only_here(file)))
}

fn open_if_large(path: &Path) -> Option<File> {
    let metadata = fs::symlink_metadata(path).ok()?;
    if !metadata.is_file() || metadata.len() < LARGE_BYTES {
        return None;
    }

    let flags = OFlags::WRONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    rustix::fs::open(path, flags, Mode::empty())
        .ok()
        .map(File::from)
}

/// Cuts `file` down, and leaves the disk to others for half of the time. Blocks.
pub(crate) fn shrink(file: &File) -> io::Result<()> {
    // A cut within a piece would fill its rest with zeroes, although a socket may still have to send it.
    let Some(step_bytes) = system::current().cached_piece_bytes_max() else {
        return Ok(());
    };

    let cut = |bytes_left| {
        let began = Instant::now();
        file.set_len(bytes_left)?;
        thread::sleep(began.elapsed().min(PAUSE_MAX));
        free_bytes(file)
    };
    cut_in_steps(file.metadata()?.len(), step_bytes, free_bytes(file)?, cut)
}

/// Calls `cut` with ever shorter lengths. It returns the free bytes of the disk afterwards.
fn cut_in_steps(
    len: u64,
    step_bytes: u64,
    free_before: u64,
    mut cut: impl FnMut(u64) -> io::Result<u64>,
) -> io::Result<()> {
    for steps_left in (0..len / step_bytes).rev() {
        let bytes_left = steps_left * step_bytes;
        let free = cut(bytes_left)?;

        // Deletions must keep up with the writers. So it stops while the rest of the file still makes
        // up for what they have taken.
        if free.saturating_add(bytes_left / 2) < free_before {
            break;
        }
    }
    Ok(())
}

fn free_bytes(file: &File) -> io::Result<u64> {
    let stat = fstatvfs(file)?;
    Ok(stat.f_bfree.saturating_mul(stat.f_frsize))
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    fn large_file(name: &str) -> PathBuf {
        let name = format!("milena-host-removal-{name}-{}", std::process::id());
        let path = std::env::temp_dir().join(name);
        File::create(&path).unwrap().set_len(LARGE_BYTES).unwrap();
        path
    }

    #[test]
    fn a_file_that_nobody_has_is_cut_where_the_system_allows_it() {
        let path = large_file("alone");
        let removed = remove_name(&path).unwrap();
        assert!(!path.exists());

        if system::current()
            .cached_piece_bytes_max()
            .is_some_and(|bytes| bytes <= LARGE_BYTES)
        {
            let file = removed.unwrap();
            shrink(&file).unwrap();
            assert!(file.metadata().unwrap().len() < LARGE_BYTES);
        }
    }

    #[test]
    fn the_steps_end_before_writers_take_more_than_the_file_frees() {
        let len = 1005;
        let free_before = 10_000;

        for (written_each_step, last_len) in [(0, 0), (10, 0), (30, 790), (600, 990)] {
            let mut written = 0;
            let mut left = len;
            let cut = |bytes_left| {
                written += written_each_step;
                left = bytes_left;
                Ok(free_before + (len - left) - written)
            };
            cut_in_steps(len, 10, free_before, cut).unwrap();

            assert_eq!(left, last_len, "{written_each_step} bytes in each step");
            assert!(written <= len);
        }
    }

    #[test]
    fn a_file_with_a_reader_is_not_cut() {
        let path = large_file("read");
        let _reader = File::open(&path).unwrap();

        assert!(remove_name(&path).unwrap().is_none());
        assert!(!path.exists());
    }

    #[test]
    fn a_file_with_another_name_is_not_cut() {
        let path = large_file("linked");
        let link = path.with_extension("link");

        fs::hard_link(&path, &link).unwrap();
        assert!(remove_name(&link).unwrap().is_none());
        std::os::unix::fs::symlink(&path, &link).unwrap();
        assert!(remove_name(&link).unwrap().is_none());

        fs::remove_file(&path).unwrap();
    }
}
