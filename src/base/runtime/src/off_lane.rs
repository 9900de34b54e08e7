//! Runs CPU-intensive jobs for clients outside the lanes, with a limited number at a time.
//! Decompressing a large batch must not delay other connections or use up all blocking threads.

use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use crate::Runtime;
use crate::sync::{Notify, OwnedSemaphorePermit, Semaphore};

/// The number of concurrent jobs: one per core, because they only compute. There are at least two,
/// so that a short job is not delayed by a long one. The maximum is a quarter of the host's
/// blocking threads, so that disk jobs always find a thread. Each job may need a zstd window of 128
/// MiB, so this also limits the memory that clients can use.
const AT_ONCE: std::ops::RangeInclusive<usize> = 2..=16;

/// Limits the number of jobs outside the lanes. Clones share the limit.
#[derive(Clone)]
pub struct OffLane {
    runtime: Runtime,
    slots: Arc<Semaphore>,
    slot_count: usize,
}

/// The permission to run one job.
pub struct Slot {
    runtime: Runtime,
    permit: OwnedSemaphorePermit,
}

impl OffLane {
    /// Creates slots according to the number of cores.
    pub fn new(runtime: &Runtime) -> OffLane {
        OffLane::with_slots(runtime, at_once(runtime.tasks.parallelism()))
    }

    /// For jobs that may be long. With more slots than cores, the system shares the cores among
    /// them.
    pub fn with_slots(runtime: &Runtime, slots: usize) -> OffLane {
        OffLane {
            runtime: runtime.clone(),
            slots: Arc::new(Semaphore::new(slots)),
            slot_count: slots,
        }
    }

    /// The number of slots that are taken, and the number of all slots.
    pub fn slots_in_use(&self) -> (usize, usize) {
        let taken = self.slot_count - self.slots.available_permits();
        (taken, self.slot_count)
    }

    /// Waits for a free slot, in the order of the calls. Allocate what the job needs only
    /// afterwards.
    pub async fn slot(&self) -> Slot {
        let permit = self
            .slots
            .clone()
            .acquire_owned()
            .await
            .expect("never closed");
        Slot {
            runtime: self.runtime.clone(),
            permit,
        }
    }

    /// Runs `job` when there is a free slot. If the future is dropped before that, the job never
    /// runs. Once started, it runs to completion.
    pub async fn run<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> T {
        self.slot().await.run(job).await
    }

    /// Runs a future that may compute for long between two waits. Each such stretch is a job; while
    /// the future waits, it has no slot. If this is dropped, `future` is dropped at its next wait.
    pub async fn drive<T: Send + 'static>(
        &self,
        future: impl Future<Output = T> + Send + 'static,
    ) -> T {
        let mut future = Box::pin(future);
        let woken = Arc::new(Woken(Notify::new()));

        loop {
            let waker = Waker::from(woken.clone());
            let stretch = move || {
                let poll = future.as_mut().poll(&mut Context::from_waker(&waker));
                (future, poll)
            };

            match self.run(stretch).await {
                (_, Poll::Ready(output)) => return output,
                (unfinished, Poll::Pending) => future = unfinished,
            }
            woken.0.notified().await;
        }
    }
}

/// Keeps a wake-up that comes while the future still runs.
struct Woken(Notify);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

impl Slot {
    /// Runs `job`. The slot is occupied until the job ends, even if the future is dropped.
    pub async fn run<T: Send + 'static>(self, job: impl FnOnce() -> T + Send + 'static) -> T {
        let Slot { runtime, permit } = self;
        let job = move || {
            let done = job();
            drop(permit);
            done
        };
        runtime.blocking(job).await
    }
}

/// The number of concurrent jobs on a machine with this many cores.
fn at_once(cores: usize) -> usize {
    cores.clamp(*AT_ONCE.start(), *AT_ONCE.end())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_concurrent_jobs_depends_on_the_cores() {
        assert_eq!([1, 2, 8, 500].map(at_once), [2, 2, 8, 16]);
    }
}
