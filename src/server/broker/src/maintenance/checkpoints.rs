//! Writes the recovery points, high watermarks and resume points of each log directory at regular
//! intervals, so that the next start does not need to read what is known to be synced.

use std::time::Duration;

use milena_probe::{buggify, sometimes};
use milena_runtime::{Lane, Runtime, select};

use crate::log_directories::LogDirectories;
use crate::log_directories::log_directory::LogDirectory;
use crate::metadata_view::MetadataView;

/// The interval where the simulator asks for early checkpoints.
const SOON: Duration = Duration::from_millis(1);

/// The longest time until a new or deleted log is in the checkpoint.
const AFTER_CHANGE: Duration = Duration::from_secs(1);

/// Writes the checkpoints every `interval` and keeps up the journals, until the directories fail.
pub(crate) fn start(
    runtime: &Runtime,
    directories: &LogDirectories,
    metadata: &MetadataView,
    interval: Duration,
) {
    for directory in directories.all() {
        runtime.spawn(Lane::Data, "journal", keep_up_journal(directory.clone()));

        let timer = runtime.clone();
        let metadata = metadata.clone();
        let directory = directory.clone();
        runtime.spawn(Lane::Data, "recovery-points", async move {
            while !directory.has_failed() {
                // the points may be written at any time, between any two syncs
                let soon = buggify!("recovery points: written at once");
                let interval = if soon { SOON } else { interval };
                select! {
                    () = timer.sleep(interval) => {}
                    // further changes may follow
                    () = directory.until_changed() => timer.sleep(AFTER_CHANGE.min(interval)).await,
                }

                note(&metadata, &directory).await;
                write(&directory).await;
                for partition in metadata.snapshot().await.online_in(directory.id()) {
                    partition.save_resume_point().await;
                }
            }
        });
    }
}

async fn keep_up_journal(directory: LogDirectory) {
    if let Err(error) = directory.journal().keep_up().await {
        directory.fail(&format!("keeping up the journal: {error}"));
    }
}

/// Copies the high watermarks of all partitions into the checkpoints, which are not written yet.
pub(crate) async fn note_high_watermarks(directories: &LogDirectories, metadata: &MetadataView) {
    for directory in directories.all() {
        note(metadata, directory).await;
    }
}

async fn note(metadata: &MetadataView, directory: &LogDirectory) {
    for partition in metadata.snapshot().await.online_in(directory.id()) {
        partition.note_high_watermark().await;
    }
}

async fn write(directory: &LogDirectory) {
    let written = match directory.points().flush().await {
        Ok(()) => directory.high_watermarks().flush().await,
        error => error,
    };

    match written {
        Ok(()) => {}
        // the old files claim less than what is synced, which is allowed
        Err(error) if milena_log::is_no_space(&error) => {
            sometimes!("there was no space for the recovery points");
            tracing::warn!(%error, "no space for the recovery points; trying again later");
        }
        Err(error) => directory.fail(&format!("writing the recovery points: {error}")),
    }
}
