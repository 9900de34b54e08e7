//! The marker: an empty file in the directory of a log that uses the journal. Its name has a number
//! that the log's entries repeat, and that is never used again.
//!
//! The name ends with `.deleted` because Apache Kafka removes such files when it loads a log, before
//! it changes anything else (`LogLoader.removeTempFilesAndCollectSwapFiles`). It starts with twenty
//! digits because releases without a journal do the same, but only for the names of segments.
//!
//! Two more empty files come and go with the marker:
//!
//! - The *guard* keeps Kafka from loading the log. Before it removes any file, Kafka parses the name
//!   of each `*.snapshot` as an offset. It ends with an error that quotes the guard's name.
//! - The *witness* has the marker's number, and no other program removes it. A witness without its
//!   marker shows that the log did not leave the journal by its own steps (`bypassed`).

use std::sync::Arc;

use milena_probe::reachable;
use milena_runtime::sync::oneshot;
use milena_runtime::{Disk, Entry, Lane, Open, io};

use super::Journal;
use crate::files::remove_if_present;
use crate::folder::{InFolder, LogFolder};
use crate::names::{join, segment_of};

const SUFFIX: &str = ".journal.deleted";
const WITNESS_SUFFIX: &str = ".journal";
/// The name of the file that keeps Apache Kafka from loading a log that uses the journal.
pub const GUARD: &str = "start-and-stop-milena-to-replay-its-journal.snapshot";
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

/// The file name of the witness of the marker with this `number`.
pub(super) fn witness_name(number: u64) -> String {
    format!("{number:020}{WITNESS_SUFFIX}")
}

/// Whether `name` is the name of a marker, a witness or the guard.
pub fn is_marker_file(name: &str) -> bool {
    let is_witness = name.ends_with(WITNESS_SUFFIX) && segment_of(name).is_some();
    is_marker(name) || is_witness || name == GUARD
}

impl Journal {
    /// Makes a marker in the `folder` of a log, in the background. The result gets its number once it is
    /// durable. `None` if the log must ask again later.
    pub(crate) fn make_marker(
        &self,
        folder: impl FnOnce() -> LogFolder,
    ) -> Option<oneshot::Receiver<u64>> {
        let (number, admission) = self.admit()?;
        let (sender, receiver) = oneshot::channel();
        let journal = self.clone();
        let folder = folder();

        self.0
            .runtime
            .spawn(Lane::Data, "journal-marker", async move {
                if journal.create_durably(&folder, number).await {
                    reachable!("journal: a log got a marker");
                    let _ = sender.send(number);
                }
                drop(admission);
            });
        Some(receiver)
    }

    /// Returns whether the marker is there.
    async fn create_durably(&self, folder: &LogFolder, number: u64) -> bool {
        let _place = self.0.marker_places.acquire().await;
        let Some(InFolder { disk, dir, .. }) = &folder.enter().await else {
            return false;
        };

        let mut created = create(disk, dir, number).await;
        if created.is_ok() {
            created = self.or_fence(disk.sync_dir(dir).await);
        }

        // Commits go on without the journal, and report a disk that is broken.
        if let Err(error) = &created {
            tracing::warn!(log = dir, %error, "the log cannot use the journal");
        }
        created.is_ok()
    }
}

/// Creates a marker for the log in `dir`. It is durable after the next sync of `dir`.
async fn create(disk: &Arc<dyn Disk>, dir: &str, number: u64) -> io::Result<()> {
    for file in [witness_name(number), GUARD.to_owned(), name(number)] {
        if let Err(error) = disk.open(&join(dir, &file), Open::Write).await {
            // A guard without a marker would outlast a clean stop.
            remove_files(disk, dir, number).await?;
            return Err(error);
        }
    }
    Ok(())
}

/// Removes a marker of the log in `dir`, durably. The log's segments must be synced.
pub(crate) async fn remove(disk: &Arc<dyn Disk>, dir: &str, number: u64) -> io::Result<()> {
    remove_files(disk, dir, number).await?;
    disk.sync_dir(dir).await
}

async fn remove_files(disk: &Arc<dyn Disk>, dir: &str, number: u64) -> io::Result<()> {
    for file in [witness_name(number), GUARD.to_owned(), name(number)] {
        remove_if_present(disk, &join(dir, &file)).await?;
    }
    Ok(())
}

/// Like [`remove`], for the markers among the `entries` of `dir` that an earlier writer has left.
pub(crate) async fn remove_all(
    disk: &Arc<dyn Disk>,
    dir: &str,
    entries: &[Entry],
) -> io::Result<()> {
    let mut is_changed = false;
    for entry in entries.iter().filter(|entry| is_marker_file(&entry.name)) {
        disk.remove(&join(dir, &entry.name)).await?;
        is_changed = true;
    }

    if is_changed {
        disk.sync_dir(dir).await?;
    }
    Ok(())
}
