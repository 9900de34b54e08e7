//! The marker file of a log that was copied from another log directory of the same node (KIP-113).
//! After a crash, both copies may exist. The marked one is the current log, because nothing was
//! appended to the other one since. The marker must be removed before either log is copied again.

use std::sync::Arc;

use milena_runtime::{Disk, Entry, Open, io};

use crate::LogError;
use crate::error::failed;
use crate::names::join;

/// The marker file, which Kafka ignores.
pub(crate) const MARK: &str = "milena-copied";

/// Marks the log in `dir`, durably.
pub async fn mark(disk: &Arc<dyn Disk>, dir: &str) -> Result<(), LogError> {
    let io = |what| failed(dir, what);
    let file = disk
        .open(&join(dir, MARK), Open::Write)
        .await
        .map_err(io("marking a copy failed"))?;
    disk.sync(&file)
        .await
        .map_err(io("marking a copy failed"))?;
    disk.sync_dir(dir)
        .await
        .map_err(io("marking a copy failed"))
}

/// Whether a log directory with these `entries` has the marker.
pub fn is_marked(entries: &[Entry]) -> bool {
    entries.iter().any(|entry| entry.name == MARK)
}

/// Removes the marker, durably, if there is one. Call it when the other copy is deleted.
pub async fn unmark(disk: &Arc<dyn Disk>, dir: &str) -> Result<(), LogError> {
    match disk.remove(&join(dir, MARK)).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        removed => removed.map_err(failed(dir, "removing the marker of a copied log failed"))?,
    }

    disk.sync_dir(dir)
        .await
        .map_err(failed(dir, "removing the marker of a copied log failed"))
}
