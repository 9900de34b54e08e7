//! The marker: an empty file in the directory of a log that uses the journal. Its name has a number
//! that the log's entries repeat, and that is never used again.
//!
//! The name ends with `.deleted` because Apache Kafka removes such files when it loads a log, before
//! it changes anything else (`LogLoader.removeTempFilesAndCollectSwapFiles`). It starts with twenty
//! digits because releases without a journal do the same, but only for the names of segments.

use std::sync::Arc;

use milena_runtime::{Disk, Entry, Open, io};

use crate::names::join;

const SUFFIX: &str = ".journal.deleted";
/// Numbers start below this, so that they stay in the range of offsets.
pub(super) const FIRST_NUMBER_LIMIT: u64 = 1 << 62;

/// Whether `name` is that of a marker.
pub fn is_marker(name: &str) -> bool {
    name.ends_with(SUFFIX)
}

/// The file name of the marker with this `number`.
pub(super) fn name(number: u64) -> String {
    format!("{number:020}{SUFFIX}")
}

/// Creates a marker for the log in `dir`. It is durable after the next sync of `dir`.
pub(crate) async fn create(disk: &Arc<dyn Disk>, dir: &str, number: u64) -> io::Result<()> {
    disk.open(&join(dir, &name(number)), Open::New).await?;
    Ok(())
}

/// Removes a marker of the log in `dir`, durably. The log's segments must be synced.
pub(crate) async fn remove(disk: &Arc<dyn Disk>, dir: &str, number: u64) -> io::Result<()> {
    disk.remove(&join(dir, &name(number))).await?;
    disk.sync_dir(dir).await
}

/// Like [`remove`], for the markers among the `entries` of `dir` that an earlier writer has left.
pub(crate) async fn remove_all(
    disk: &Arc<dyn Disk>,
    dir: &str,
    entries: &[Entry],
) -> io::Result<()> {
    let mut is_changed = false;
    for entry in entries.iter().filter(|entry| is_marker(&entry.name)) {
        disk.remove(&join(dir, &entry.name)).await?;
        is_changed = true;
    }

    if is_changed {
        disk.sync_dir(dir).await?;
    }
    Ok(())
}
