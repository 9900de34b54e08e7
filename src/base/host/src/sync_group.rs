//! Syncs a group of files: each one separately, or the whole file system at once. Both ways are equally
//! durable (`docs/internals/decisions/0006-group-commit.md`). A file must never count as synced if its
//! data, length or position on the disk may be lost: every error counts, and nothing is retried.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use milena_probe::always;

use crate::file::HostFile;
use crate::jobs::{DiskJobs, SYNC_JOBS_MAX};
use crate::own_thread;
use crate::system::WholeFileSystem;

/// The number of files that are synced separately at the same time. Disks handle several syncs at
/// once, and a journalling file system combines them in one journal commit.
const SYNCS_AT_ONCE_MAX: usize = 32;
/// The number of files that are written at the same time. Each takes a buffer and a descriptor.
const WRITES_AT_ONCE_MAX: usize = 8;
/// A sync of the file system waits for all dirty data. It is worth this much for each sync that it saves.
const DIRTY_BYTES_A_FILE: u64 = 1 << 20;
const DIRTY_BYTES_MAX: u64 = 256 << 20;

const _: () = assert!(
    2 * SYNCS_AT_ONCE_MAX < SYNC_JOBS_MAX,
    "a commit and a background sync leave threads for other syncs"
);

/// One result for each file, in order.
type Results = Vec<io::Result<()>>;

/// Makes the deferred writes of `files`, and syncs their data and lengths. `whole` is their file
/// system, if that can be synced as a whole.
pub(crate) async fn sync(
    jobs: &DiskJobs,
    whole: Option<Arc<dyn WholeFileSystem>>,
    files: Arc<[HostFile]>,
) -> Results {
    if files.len() <= WRITES_AT_ONCE_MAX {
        return for_each(jobs, &files, files.len(), HostFile::sync).await;
    }

    let writes = files.iter().filter(|file| file.has_deferred()).count();
    let threads = writes.clamp(1, WRITES_AT_ONCE_MAX);
    let written = for_each(jobs, &files, threads, HostFile::write_deferred).await;

    let group = files.clone();
    let synced = match jobs.run(move || sync_together(&*whole?, &group)).await {
        Some(synced) => synced,
        None => for_each(jobs, &files, SYNCS_AT_ONCE_MAX, HostFile::sync).await,
    };
    let results = written.into_iter().zip(synced);
    results
        .map(|(written, synced)| written.and(synced))
        .collect()
}

/// Blocks. `None` if the files must be synced separately.
fn sync_together(whole: &dyn WholeFileSystem, files: &[HostFile]) -> Option<Results> {
    let affordable = DIRTY_BYTES_MAX.min(files.len() as u64 * DIRTY_BYTES_A_FILE);
    if whole.dirty_bytes().ok()? > affordable {
        return None;
    }

    // Each file costs the disk at least one block.
    let _call = files.first()?.work().syncs.begin(files.len() * 4096);
    let opened: Vec<_> = files.iter().map(HostFile::file).collect();

    let mut results = Vec::with_capacity(files.len());
    for (file, result) in files.iter().zip(whole.sync(&opened)?) {
        results.push(result.map_err(|error| file.failed_to_sync(error)));
    }
    Some(results)
}

/// Makes `call` for each file. Each of the `threads` takes the next file until none is left.
async fn for_each(
    jobs: &DiskJobs,
    files: &Arc<[HostFile]>,
    threads: usize,
    call: fn(&HostFile) -> io::Result<()>,
) -> Results {
    let next = Arc::new(AtomicUsize::new(0));
    let group = files.clone();
    let take_turns = move || {
        let mut done = Vec::new();
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(file) = group.get(index) else {
                return done;
            };
            done.push((index, call(file)));
        }
    };

    // A task with its own thread takes part, instead of waiting to be woken.
    let takes_part = own_thread::may_block();
    let mut others = Vec::new();
    for _ in usize::from(takes_part)..threads.min(files.len()) {
        others.push(jobs.start(take_turns.clone()).await);
    }

    let mut done = if takes_part { take_turns() } else { Vec::new() };
    for thread in others.into_iter().rev() {
        done.extend(thread.await);
    }

    always!(done.len() == files.len(), "one result per file");
    done.sort_unstable_by_key(|(index, _)| *index);
    done.into_iter().map(|(_, result)| result).collect()
}
