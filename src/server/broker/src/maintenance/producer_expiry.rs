//! Removes the state of idempotent producers that were inactive for `producer.id.expiration.ms`, so
//! that it stays small.

use std::time::Duration;

use milena_runtime::{Lane, Runtime};

use crate::log_directories::LogDirectories;
use crate::metadata_view::MetadataView;
use crate::snapshot::Hosted;

/// Kafka's `producer.id.expiration.check.interval.ms`.
const INTERVAL: Duration = Duration::from_secs(600);

/// Checks every partition at regular intervals.
pub(crate) fn start(runtime: &Runtime, directories: &LogDirectories, metadata: &MetadataView) {
    let timer = runtime.clone();
    let directories = directories.clone();
    let metadata = metadata.clone();
    runtime.spawn(Lane::Data, "producer-expiry", async move {
        while !directories.has_failed() {
            timer.sleep(INTERVAL).await;
            for hosted in metadata.snapshot().await.hosted.values() {
                if let Hosted::Online(partition) = hosted {
                    partition.expire_producers().await;
                }
            }
        }
    });
}
