//! Removes the state of idempotent producers that were inactive for `producer.id.expiration.ms`, so
//! that it stays small.

use std::time::Duration;

use milena_runtime::{Lane, Runtime};

use crate::log_directories::LogDirectories;
use crate::metadata_view::MetadataView;
use crate::snapshot::Hosted;

/// Checks every partition after each `interval`.
pub(crate) fn start(
    runtime: &Runtime,
    directories: &LogDirectories,
    metadata: &MetadataView,
    interval: Duration,
) {
    let timer = runtime.clone();
    let directories = directories.clone();
    let metadata = metadata.clone();
    runtime.spawn(Lane::Data, "producer-expiry", async move {
        while !directories.has_failed() {
            timer.sleep(interval).await;
            for hosted in metadata.snapshot().await.hosted.values() {
                if let Hosted::Online(partition) = hosted {
                    partition.expire_producers().await;
                }
            }
        }
    });
}
