//! What this process uses of the machine, from the system and from tokio. A number that the
//! system does not tell is `None`.

use std::time::{Duration, SystemTime};

use rustix::process::{Resource, getrlimit};
use tokio::runtime::Handle;

use crate::system;

/// Reads the [`Usage`] of the process of a [`crate::Host`].
#[derive(Clone)]
pub struct UsageReader {
    pub(crate) data_lane: Handle,
    pub(crate) started: SystemTime,
}

/// The resources of a process at one moment.
#[derive(Clone, Copy, Debug)]
pub struct Usage {
    /// When the host was started, since 1970.
    pub started: Duration,
    /// The time of all threads on a CPU, in user and in kernel mode.
    pub cpu_time: Option<Duration>,
    /// How long a worker of the data lane has been busy, on average. That includes the quick
    /// syncs that it has run.
    pub worker_busy_time: Duration,
    /// The resident memory.
    pub resident_bytes: Option<u64>,
    /// The size of the address space.
    pub virtual_bytes: Option<u64>,
    /// The number of threads.
    pub threads: Option<u64>,
    /// The number of open files and sockets.
    pub open_descriptors: Option<u64>,
    /// The limit for them.
    pub max_descriptors: Option<u64>,
    /// The bytes that were read from disks, and not from the page cache.
    pub disk_read_bytes: Option<u64>,
    /// The bytes that were sent to disks.
    pub disk_write_bytes: Option<u64>,
}

impl UsageReader {
    /// The usage now. It waits for no disk.
    pub fn read(&self) -> Usage {
        let process = system::current().usage();
        let started = self.started.duration_since(SystemTime::UNIX_EPOCH);
        Usage {
            started: started.unwrap_or_default(),
            cpu_time: process.cpu_time,
            worker_busy_time: self.worker_busy_time(),
            resident_bytes: process.resident_bytes,
            virtual_bytes: process.virtual_bytes,
            threads: process.threads,
            open_descriptors: process.open_descriptors,
            max_descriptors: getrlimit(Resource::Nofile).current,
            disk_read_bytes: process.disk_read_bytes,
            disk_write_bytes: process.disk_write_bytes,
        }
    }

    fn worker_busy_time(&self) -> Duration {
        let metrics = self.data_lane.metrics();
        let workers = metrics.num_workers();
        let total: Duration = (0..workers)
            .map(|worker| metrics.worker_total_busy_duration(worker))
            .sum();
        total / u32::try_from(workers).unwrap_or(u32::MAX)
    }
}
