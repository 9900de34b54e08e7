//! Tasks that free disk space: they apply retention, delete files that are due, and refill the
//! reserve for full disks.

use std::time::Duration;

use milena_runtime::{Lane, Runtime};

use crate::log_directories::LogDirectories;
use crate::log_directories::log_directory::LogDirectory;
use crate::metadata_view::MetadataView;
use crate::partition::Partition;
use crate::tier::reads::has_remote_part;

/// How often a full disk is checked for free space.
const RESERVE_INTERVAL: Duration = Duration::from_secs(1);

/// When retention is applied.
#[derive(Clone, Copy)]
pub(crate) struct RetentionSchedule {
    /// The time before the first round.
    pub initial_delay: Duration,
    /// The time between two rounds.
    pub interval: Duration,
}

/// Applies retention to every partition at regular intervals.
pub(crate) fn start_retention(
    runtime: &Runtime,
    directories: &LogDirectories,
    metadata: &MetadataView,
    schedule: RetentionSchedule,
) {
    for directory in directories.online() {
        start_retention_in(runtime, directory.clone(), metadata, schedule);
    }
}

fn start_retention_in(
    runtime: &Runtime,
    directory: LogDirectory,
    metadata: &MetadataView,
    schedule: RetentionSchedule,
) {
    let timer = runtime.clone();
    let metadata = metadata.clone();
    runtime.spawn(Lane::Data, "retention", async move {
        let mut wait = schedule.initial_delay;
        while !directory.has_failed() {
            timer.sleep(wait).await;
            wait = schedule.interval;

            let snapshot = metadata.snapshot().await;
            for partition in snapshot.online_in(directory.id()) {
                // The rounds of tiered storage know what the store has. On a broker without a
                // store, such a topic keeps everything.
                let settings = snapshot.settings.get(&partition.id.topic_id);
                let is_tiered = settings.is_some_and(|settings| settings.tiering.is_enabled);

                if !is_tiered && !partition.directory().has_failed() {
                    drop_remote_part(&metadata, partition).await;
                    partition.retain().await;
                }
            }
        }
    });
}

/// Lets a leader's log start at its first local record if its topic is no longer tiered. The rounds
/// of tiered storage do that sooner, but none runs if the store has left the settings meanwhile.
async fn drop_remote_part(metadata: &MetadataView, partition: &Partition) {
    let view = partition.view().await;
    if !has_remote_part(&view) {
        return;
    }

    // The settings must be newer than the view: tiering may have been switched on just now.
    let snapshot = metadata.snapshot().await;
    let id = partition.id;
    let settings = snapshot.settings.get(&id.topic_id);
    let is_off =
        settings.is_some_and(|settings| !settings.tiering.is_enabled && !settings.deletes_nothing);

    if is_off && let Some(registered) = snapshot.image.partition(id.topic_id, id.partition) {
        // This fails on followers, which learn the new start from their leader.
        let _ = partition
            .give_up_remote_part(registered.leader_epoch, view.local_start())
            .await;
    }
}

/// Refills the reserve of each log directory once its disk has free space again. Then topics can be
/// written.
pub(crate) fn start_reserves(runtime: &Runtime, directories: &LogDirectories) {
    for directory in directories.all() {
        let timer = runtime.clone();
        let directory = directory.clone();
        runtime.spawn(Lane::Data, "reserve", async move {
            let reserve = directory.points().reserve().clone();
            while !directory.has_failed() {
                if let Err(error) = reserve.fill().await {
                    directory.fail(&format!("making the disk-full reserve: {error}"));
                }
                timer.sleep(RESERVE_INTERVAL).await;
            }
        });
    }
}

/// Deletes the files of deleted segments and topics when they are due.
pub(crate) fn start_trash(runtime: &Runtime, directories: &LogDirectories) {
    for directory in directories.all() {
        let directory = directory.clone();
        let trash = directory.points().deletion_queue().clone();
        trash.keep_folders_named_in(directory.high_watermarks());

        runtime.spawn(Lane::Data, "trash", async move {
            while !directory.has_failed() {
                trash.until_due().await;
                trash.remove_due_slowly().await;
            }
        });
    }
}
