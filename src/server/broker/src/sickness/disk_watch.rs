//! Follows the progress of a log directory's reads, writes and syncs. A disk without work shows no
//! symptoms, so after a second without a sync it gets one block to write.

use std::time::Duration;

use milena_log::{RESERVE_BYTES, is_no_space};
use milena_metadata::DiskSymptoms;
use milena_runtime::io::ErrorKind;
use milena_runtime::{DiskWork, Lane, Runtime, Shared, is_out_of_descriptors};

use super::progress::Progress;
use crate::log_directories::log_directory::LogDirectory;
use crate::metadata_view::MetadataView;
use crate::registration::Registration;

/// The pause between two looks at the free space, and between two probes.
const INTERVAL: Duration = Duration::from_secs(1);
/// A sync writes at least one block, so many small syncs are load too.
const SYNC_BYTES: u64 = 4096;

/// The watch over one directory. Clones share it.
#[derive(Clone)]
pub(super) struct DiskWatch {
    runtime: Runtime,
    pub(super) directory: LogDirectory,
    work: DiskWork,
    state: Shared<State>,
}

struct State {
    reads: Progress,
    writes: Progress,
    syncs: Progress,
    is_full: bool,
}

impl DiskWatch {
    /// `None` for a disk without meters.
    pub(super) fn new(
        runtime: &Runtime,
        directory: &LogDirectory,
        sick_time: Duration,
    ) -> Option<DiskWatch> {
        Some(DiskWatch {
            runtime: runtime.clone(),
            directory: directory.clone(),
            work: directory.disk().work()?,
            state: runtime.shared(State {
                reads: Progress::new(sick_time),
                writes: Progress::new(sick_time),
                syncs: Progress::new(sick_time),
                is_full: false,
            }),
        })
    }

    pub(super) fn read_meters(&self) {
        self.state.with_now(|state| {
            let now = self.runtime.clock.now();
            state.reads.add(self.work.reads.take(), now);
            state.writes.add(self.work.writes.take(), now);
            state.syncs.add(self.work.syncs.take(), now);
        });
    }

    pub(super) fn symptoms(&self) -> DiskSymptoms {
        self.state.with_now(|state| {
            let mut symptoms = DiskSymptoms {
                directory: self.directory.id().0,
                is_full: state.is_full,
                is_hung: state.writes.is_hung() || state.syncs.is_hung(),
                is_unreadable: state.reads.is_hung(),
                ..DiskSymptoms::default()
            };
            for calls in [&state.reads, &state.writes, &state.syncs] {
                symptoms.delay_ms = symptoms.delay_ms.max(calls.delay().as_millis() as u64);
                symptoms.waited_ms = symptoms.waited_ms.max(calls.waited().as_millis() as u64);
                symptoms.load += calls.load();

                let longest = calls.longest_wait().as_millis() as u64;
                symptoms.longest_wait_ms = symptoms.longest_wait_ms.max(Some(longest));
            }

            // Bytes that were written half a minute ago may still be on their way to the disk, but a
            // sync that has ended leaves no work behind. So only recent syncs explain a delay.
            symptoms.load += state.syncs.recent_calls_per_second() * SYNC_BYTES;
            symptoms
        })
    }

    /// Checks the disk from the time when there is another broker to take over.
    pub(super) fn start(self, metadata: MetadataView, registration: Registration) {
        let runtime = self.runtime.clone();
        runtime.spawn(Lane::Data, "disk-probe", async move {
            metadata.until(|snapshot| snapshot.active.len() > 1).await;

            let mut is_idle = false;
            while !self.directory.has_failed() && !registration.is_stopping() {
                let is_full = self.check(is_idle).await;
                self.state.with(|state| state.is_full = is_full).await;

                let before = self.work.syncs.last_progress();
                self.runtime.sleep(INTERVAL).await;
                is_idle = self.work.syncs.last_progress() == before;
            }
        });
    }

    /// Probes the disk if it `is_idle`. Returns whether it is full.
    async fn check(&self, is_idle: bool) -> bool {
        let reserve = self.directory.points().reserve();
        if is_idle {
            // A frozen file system already blocks the opening of a file, which no disk meters.
            let _call = self.work.writes.begin(0);
            match reserve.probe().await {
                Ok(()) => {}
                Err(error) if is_no_space(&error) => return true,
                // These say nothing about the disk.
                Err(error) if is_out_of_descriptors(&error) => {}
                Err(error) if error.kind() == ErrorKind::PermissionDenied => {}
                Err(error) => self.directory.fail(&format!("probing the disk: {error}")),
            }
        }

        // No meter shows this call. If it hung here, a disk whose other users hang while they open
        // files would never be probed again.
        let space = self.directory.disk().space();
        let space = self.runtime.timeout(INTERVAL, space).await;
        let is_nearly_full = matches!(space, Ok(Ok(space)) if space.free < RESERVE_BYTES);

        // An append can also lack an inode, or need more than the last free megabyte.
        self.directory.take_lack_of_space() || reserve.is_released() || is_nearly_full
    }
}
