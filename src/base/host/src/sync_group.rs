//! Syncs a group of files in the way that `sync_choice` selects, and returns a result for each
//! file. A file must never count as synced if its data, length or position on the disk may be lost:
//! every error that the system reports counts, and nothing is retried.
//!
//! To sync the whole file system: 1. start writing the dirty pages of each file, which also
//! allocates disk space and fails if there is none; 2. call syncfs, which needs one journal commit
//! and one disk flush for everything; 3. ask for write errors of each file. An error in the second
//! step affects all files.

use std::fs;
use std::io;
use std::os::linux::fs::MetadataExt;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use milena_probe::always;
use rustix::io::Errno;

use crate::file::HostFile;
use crate::jobs::{DiskJobs, SYNC_JOBS_MAX};
use crate::own_thread;
use crate::sync_choice::{SYNCS_AT_ONCE_MAX, SyncTimes, Way};

const _: () = assert!(
    2 * SYNCS_AT_ONCE_MAX < SYNC_JOBS_MAX,
    "a commit and a background sync leave threads for other syncs"
);
/// The type that statfs(2) returns for ext2, ext3 and ext4. Only there, syncfs was measured and its
/// error reporting checked.
const EXT4: u64 = 0xEF53;
/// The first Linux whose syncfs reports every failure. Before 5.8 it reported no failed write-back,
/// and before 5.17 no failed commit of the file system's journal.
const LINUX_MIN: (u32, u32) = (5, 17);

type Synced = Vec<io::Result<()>>;

/// Syncs the groups of one log directory.
pub(crate) struct SyncGroups {
    /// `None` if this file system is never synced as a whole.
    whole: Option<Arc<Whole>>,
    times: Arc<Mutex<SyncTimes>>,
}

/// A file system that can be synced as a whole.
struct Whole {
    /// Open since the directory was mounted, because a descriptor reports only errors that occur
    /// after it was opened.
    root: fs::File,
    device: u64,
    /// Locked during a syncfs, and false after one has failed. The descriptor reports an error only
    /// once, so a second call beside or after that one could succeed although its data was lost.
    is_trusted: Mutex<bool>,
}

impl SyncGroups {
    /// For the existing log directory at `root`.
    pub(crate) fn new(root: &Path) -> SyncGroups {
        let whole = Whole::open(root).ok().flatten().map(Arc::new);
        SyncGroups {
            whole,
            times: Arc::new(Mutex::new(SyncTimes::new())),
        }
    }

    /// Syncs data and length of all files. Returns one result per file, in order.
    pub(crate) async fn sync(&self, jobs: &DiskJobs, files: Vec<HostFile>) -> Synced {
        let count = files.len();
        let began = Instant::now();
        let (way, results) = match self.sync_whole(jobs, files).await {
            Ok(results) => (Way::FileSystem, results),
            Err(files) => (Way::Separate, sync_each(jobs, files.into()).await),
        };
        always!(results.len() == count, "one result per file");

        if count > 0 {
            let now = Instant::now();
            lock(&self.times).note(way, count, now.saturating_duration_since(began), now);
        }

        results
    }

    /// Syncs the whole file system, or returns the files if they should be synced separately.
    async fn sync_whole(
        &self,
        jobs: &DiskJobs,
        files: Vec<HostFile>,
    ) -> Result<Synced, Vec<HostFile>> {
        let Some(whole) = self.whole.clone() else {
            return Err(files);
        };

        let times = self.times.clone();
        let count = files.len();
        let prefers_whole =
            move |dirty| lock(&times).choose(count, dirty, Instant::now()) == Way::FileSystem;

        // read the dirty bytes from /proc only if they can matter
        if !prefers_whole(0) {
            return Err(files);
        }

        jobs.run(move || match dirty_bytes() {
            Ok(dirty) if prefers_whole(dirty) => whole.sync(&files).ok_or(files),
            _ => Err(files),
        })
        .await
    }
}

fn lock(times: &Mutex<SyncTimes>) -> MutexGuard<'_, SyncTimes> {
    times.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Whole {
    fn open(root: &Path) -> io::Result<Option<Whole>> {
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

    /// Syncs all files. Blocks. `None` if they must be synced separately.
    fn sync(&self, files: &[HostFile]) -> Option<Synced> {
        let mut is_trusted = self.is_trusted.lock().ok()?;
        if !*is_trusted {
            return None;
        }

        let mut results: Synced = files.iter().map(|file| self.begin(file)).collect();
        let whole = rustix::fs::syncfs(&self.root);
        *is_trusted = whole.is_ok();

        for (file, result) in files.iter().zip(&mut results) {
            let ended = match whole {
                Ok(()) => file.sync_range(0, 0, libc::SYNC_FILE_RANGE_WAIT_BEFORE),
                Err(error) => Err(error.into()),
            };
            if result.is_ok() {
                *result = ended.map_err(|error| file.failed_to_sync(error));
            }
        }

        Some(results)
    }

    /// Starts to write the dirty pages of `file`.
    fn begin(&self, file: &HostFile) -> io::Result<()> {
        let metadata = file
            .file()
            .metadata()
            .map_err(|error| file.failed_to_sync(error))?;
        if metadata.st_dev() != self.device {
            // the file is on another file system, reached through a link or a mount
            return file.sync();
        }

        file.sync_range(0, 0, libc::SYNC_FILE_RANGE_WRITE)
            .map_err(|error| file.failed_to_sync(error))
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

/// Syncs each file separately, several at a time.
async fn sync_each(jobs: &DiskJobs, files: Arc<[HostFile]>) -> Synced {
    // A task with its own thread takes part in a small group, instead of waiting to be woken.
    let takes_part = own_thread::may_block() && (1..=SYNCS_AT_ONCE_MAX).contains(&files.len());
    let job_count = files.len().min(SYNCS_AT_ONCE_MAX) - usize::from(takes_part);

    let next = Arc::new(AtomicUsize::new(0));
    let mut threads = Vec::new();
    for _ in 0..job_count {
        let files = files.clone();
        let next = next.clone();
        threads.push(jobs.start(move || sync_in_turn(&files, &next)).await);
    }

    let mut done = Vec::with_capacity(files.len());
    if takes_part {
        done.extend(sync_in_turn(&files, &next));
    }
    for thread in threads {
        done.extend(thread.await);
    }

    let mut results: Vec<Option<io::Result<()>>> = files.iter().map(|_| None).collect();
    for (index, result) in done {
        always!(results[index].is_none(), "each file is synced once");
        results[index] = Some(result);
    }

    results
        .into_iter()
        .map(|result| result.expect("every file was synced"))
        .collect()
}

/// Syncs the next file that no other thread has started, until none is left.
fn sync_in_turn(files: &[HostFile], next: &AtomicUsize) -> Vec<(usize, io::Result<()>)> {
    let mut done = Vec::new();
    loop {
        let index = next.fetch_add(1, Ordering::Relaxed);
        let Some(file) = files.get(index) else {
            return done;
        };
        done.push((index, file.sync()));
    }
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
