//! Reads all segments again and again at a limited rate, to find corrupted records while other
//! replicas still have them.

use std::sync::Arc;
use std::time::Duration;

use milena_config::ScrubberConfig;
use milena_log::clean::{TaskContext, Throttle};
use milena_log::scrub::{Next, Rounds, Target};
use milena_runtime::{Lane, Runtime};
use milena_types::DirectoryId;

use crate::log_directories::LogDirectories;
use crate::metadata_view::MetadataView;
use crate::partition::Partition;
use crate::placement::assignments::DirectoryReports;
use crate::registration::Registration;

/// The longest wait before the scrubber checks whether the node is stopping.
const WAIT_MAX: Duration = Duration::from_secs(60);

struct Scrubber {
    runtime: Runtime,
    directories: LogDirectories,
    /// The directory that this scrubber reads.
    directory: DirectoryId,
    metadata: MetadataView,
    registration: Registration,
    reports: Arc<DirectoryReports>,
    throttle: Throttle,
    rounds: Rounds,
}

/// Scrubs in rounds, unless `milena.log.scrub.interval.ms` disables it.
pub(crate) fn start(
    runtime: &Runtime,
    directories: &LogDirectories,
    metadata: &MetadataView,
    registration: &Registration,
    reports: &Arc<DirectoryReports>,
    config: ScrubberConfig,
) {
    let Some(interval) = config.interval else {
        return;
    };

    let throttle = Throttle::new(runtime, config.bytes_per_second as f64);
    for directory in directories.online() {
        let mut scrubber = Scrubber {
            runtime: runtime.clone(),
            directories: directories.clone(),
            directory: directory.id(),
            metadata: metadata.clone(),
            registration: registration.clone(),
            reports: reports.clone(),
            throttle: throttle.clone(),
            rounds: Rounds::new(interval, runtime.clock.now()),
        };

        runtime.spawn(Lane::Data, "log-scrubber", async move {
            // a log that misses the first round would wait for a whole interval
            scrubber.metadata.until_all_open().await;
            while scrubber.is_running() {
                scrubber.step().await;
            }
        });
    }
}

impl Scrubber {
    fn is_running(&self) -> bool {
        !self.directories.has_failed() && !self.registration.is_stopping()
    }

    async fn step(&mut self) {
        let clock = &self.runtime.clock;
        match self.rounds.next(clock.now()) {
            Next::Wait(wait) => self.runtime.sleep(wait.min(WAIT_MAX)).await,
            Next::Begin => {
                let targets = self.targets().await;
                self.rounds.begin(clock.now(), targets);
            }
            Next::Scrub(target) => {
                let snapshot = self.metadata.snapshot().await;
                if let Some(partition) = snapshot.open_partition(target.partition) {
                    self.scrub(partition, target).await;
                }
            }
        }
    }

    /// All segments in the directory.
    async fn targets(&self) -> Vec<Target> {
        let mut targets = Vec::new();
        for partition in self.metadata.snapshot().await.online_in(self.directory) {
            for base in partition.segments_to_scrub().await {
                targets.push(Target {
                    partition: partition.id,
                    base,
                });
            }
        }

        targets
    }

    async fn scrub(&self, partition: &Partition, target: Target) {
        let is_stopped = || !self.is_running() || partition.directory().has_failed();
        let context = TaskContext {
            runtime: &self.runtime,
            throttle: &self.throttle,
            is_stopped: &is_stopped,
        };
        if !partition.scrub(target.base, &context).await {
            return;
        }

        // If the damage is reported, another replica may take over.
        let snapshot = self.metadata.snapshot().await;
        if let Some(topic) = snapshot.image.topic_by_id(partition.id.topic_id) {
            self.reports.check(topic, &snapshot);
        }
    }
}
