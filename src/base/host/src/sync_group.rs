//! Syncs a group of files in the way that `sync_choice` selects, and returns a result for each
//! file. A file must never count as synced if its data, length or position on the disk may be lost:
//! every error that the system reports counts, and nothing is retried.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use milena_probe::always;

use crate::file::HostFile;
use crate::jobs::{DiskJobs, SYNC_JOBS_MAX};
use crate::own_thread;
use crate::sync_choice::{SYNCS_AT_ONCE_MAX, SyncTimes, Way};
use crate::system::{self, WholeFileSystem};

const _: () = assert!(
    2 * SYNCS_AT_ONCE_MAX < SYNC_JOBS_MAX,
    "a commit and a background sync leave threads for other syncs"
);

type Synced = Vec<io::Result<()>>;

/// Syncs the groups of one log directory.
pub(crate) struct SyncGroups {
    /// `None` if this file system is never synced as a whole.
    whole: Option<Arc<dyn WholeFileSystem>>,
    times: Arc<Mutex<SyncTimes>>,
}

impl SyncGroups {
    /// For the existing log directory at `root`.
    pub(crate) fn new(root: &Path) -> SyncGroups {
        let whole = system::current().whole_file_system(root);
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

        // read the dirty bytes only if they can matter
        if !prefers_whole(0) {
            return Err(files);
        }

        jobs.run(move || match whole.dirty_bytes() {
            Ok(dirty) if prefers_whole(dirty) => sync_together(&*whole, &files).ok_or(files),
            _ => Err(files),
        })
        .await
    }
}

fn lock(times: &Mutex<SyncTimes>) -> MutexGuard<'_, SyncTimes> {
    times.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Blocks. `None` if the files must be synced separately.
fn sync_together(whole: &dyn WholeFileSystem, files: &[HostFile]) -> Option<Synced> {
    // Each file costs the disk at least one block.
    let _call = files.first()?.work().syncs.begin(files.len() * 4096);
    let opened: Vec<_> = files.iter().map(HostFile::file).collect();

    let mut results = Vec::with_capacity(files.len());
    for (file, result) in files.iter().zip(whole.sync(&opened)?) {
        results.push(result.map_err(|error| file.failed_to_sync(error)));
    }
    Some(results)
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
