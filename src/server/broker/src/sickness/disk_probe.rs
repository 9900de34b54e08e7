//! Writes and syncs one block of a log directory each second. Unlike the syncs of records, such probes
//! are the same on all brokers, and go on while the disk is sidelined.

use std::pin::pin;
use std::time::Duration;

use milena_log::{RESERVE_BYTES, is_no_space};
use milena_metadata::DiskSymptoms;
use milena_runtime::io::ErrorKind;
use milena_runtime::{Lane, Runtime, Shared, is_out_of_descriptors};

use super::probe_times::{PROBE_INTERVAL, ProbeTimes};
use crate::log_directories::log_directory::LogDirectory;
use crate::metadata_view::MetadataView;
use crate::registration::Registration;

/// A running probe is timed in steps. If a step takes longer, the process was paused, not the disk.
const STEP: Duration = Duration::from_millis(250);

/// The probes of one directory. Clones share them.
#[derive(Clone)]
pub(super) struct DiskProbe {
    runtime: Runtime,
    pub(super) directory: LogDirectory,
    sick_time: Duration,
    times: Shared<ProbeTimes>,
}

impl DiskProbe {
    pub(super) fn new(
        runtime: &Runtime,
        directory: &LogDirectory,
        sick_time: Duration,
    ) -> DiskProbe {
        DiskProbe {
            runtime: runtime.clone(),
            directory: directory.clone(),
            sick_time,
            times: runtime.shared(ProbeTimes::default()),
        }
    }

    pub(super) fn symptoms(&self) -> DiskSymptoms {
        let id = self.directory.id();
        self.times
            .with_now(|times| times.symptoms(id.0, self.sick_time))
    }

    /// Probes from the time when there is another broker to take over.
    pub(super) fn start(self, metadata: MetadataView, registration: Registration) {
        let runtime = self.runtime.clone();
        runtime.spawn(Lane::Data, "disk-probe", async move {
            metadata.until(|snapshot| snapshot.active.len() > 1).await;
            while !self.directory.has_failed() && !registration.is_stopping() {
                self.time_probe().await;
                self.runtime.sleep(PROBE_INTERVAL).await;
            }
        });
    }

    async fn time_probe(&self) {
        let mut probe = pin!(self.probe());
        loop {
            let began = self.runtime.clock.now();
            let ended = self.runtime.timeout(STEP, &mut probe).await;
            let span = self.runtime.clock.now().since(began).min(STEP);

            let note = |times: &mut ProbeTimes| {
                times.advance(span, self.sick_time);
                if let Ok(is_full) = ended {
                    times.finish(is_full);
                }
            };
            self.times.with(note).await;

            if ended.is_ok() {
                return;
            }
        }
    }

    /// Returns whether the disk is full.
    async fn probe(&self) -> bool {
        let reserve = self.directory.points().reserve();
        match reserve.probe().await {
            Ok(()) => {}
            Err(error) if is_no_space(&error) => return true,
            // These say nothing about the disk.
            Err(error) if is_out_of_descriptors(&error) => {}
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {}
            Err(error) => self.directory.fail(&format!("probing the disk: {error}")),
        }

        // An append can also lack an inode, or need more than the last free megabyte.
        let space = self.directory.disk().space().await;
        self.directory.take_lack_of_space()
            || reserve.is_released()
            || space.is_ok_and(|space| space.free < RESERVE_BYTES)
    }
}
