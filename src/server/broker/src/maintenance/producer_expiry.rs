//! Removes the state of idempotent producers that were inactive for `producer.id.expiration.ms`, so
//! that it stays small. The same round frees the metrics of deleted topics, and old history.

use std::time::Duration;

use milena_runtime::{Lane, Runtime, Shared};

use crate::log_directories::LogDirectories;
use crate::metadata_view::MetadataView;
use crate::partition::traffic::TopicTraffic;
use crate::recorder::Recorder;

/// Checks every partition after each `interval`.
pub(crate) fn start(
    runtime: &Runtime,
    directories: &LogDirectories,
    metadata: &MetadataView,
    traffic: &Shared<TopicTraffic>,
    recorder: &Recorder,
    interval: Duration,
) {
    for directory in directories.online() {
        let timer = runtime.clone();
        let directory = directory.clone();
        let metadata = metadata.clone();
        let traffic = traffic.clone();
        let recorder = recorder.clone();
        runtime.spawn(Lane::Data, "producer-expiry", async move {
            while !directory.has_failed() {
                timer.sleep(interval).await;
                for partition in metadata.snapshot().await.online_in(directory.id()) {
                    partition.expire_producers().await;
                }
                traffic.with(TopicTraffic::retire_unused).await;
                recorder.expire().await;
            }
        });
    }
}
