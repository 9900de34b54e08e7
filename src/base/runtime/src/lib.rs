//! The interface between a node and the outside world: traits behind one handle that is cheap to
//! clone.
//!
//! `host` implements them with real sockets and files, `sim` with a simulated world. All other code
//! is compiled once for both. This crate must not contain an implementation, and all access to
//! time, network, disks, object stores, tasks and randomness must go through it.

mod clock;
mod descriptors;
mod disk;
mod entropy;
mod meter;
mod network;
mod objects;
mod off_lane;
mod per_core;
mod shared;
mod signal;
mod task;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use milena_machine::Now;
use milena_types::Instant;

pub use clock::Clock;
pub use descriptors::{before_rewording, is_out_of_descriptors, reworded};
pub use disk::{
    Disk, Entry, EntryKind, File, FileWrite, Freeing, Located, Open, Sendable, Space, Storage,
    UNCACHED_BLOCK,
};
pub use entropy::Entropy;
pub use meter::{DiskWork, Meter, MeteredCall, Reading};
pub use milena_types::{AllowList, ForbiddenPath, PathRules, SecurityProtocol};
pub use network::{Connection, ConnectionSecurity, Listener, Network, ReadHalf, WriteHalf};
pub use objects::{
    AwsIdentity, AwsKeys, ObjectBody, ObjectInfo, ObjectStore, ObjectStores, StoreError,
    StoreErrorKind, StoreLocation, StoreResult, Upload,
};
pub use off_lane::{OffLane, Slot};
pub use per_core::{Padded, PerCore};
pub use shared::{Interleave, Shared};
pub use signal::Signal;
pub use task::{Lane, Task, TaskHandle, Tasks};

/// A boxed future that can be sent between threads, so that the traits need no generics.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The deterministic part of tokio: no clocks, I/O or randomness.
pub mod sync {
    pub use tokio::sync::{
        Mutex, MutexGuard, Notify, OwnedMutexGuard, OwnedSemaphorePermit, Semaphore,
        SemaphorePermit, mpsc, oneshot,
    };
}

/// Byte streams with poll functions, and async methods for them.
pub mod io {
    pub use std::io::{Error, ErrorKind, Result};
    pub use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
}

/// Access to the outside world. Cheap to clone.
#[derive(Clone)]
pub struct Runtime {
    /// The clocks.
    pub clock: Arc<dyn Clock>,
    /// Connections to other nodes and clients.
    pub network: Arc<dyn Network>,
    /// Log directories.
    pub storage: Arc<dyn Storage>,
    /// Object stores.
    pub objects: Arc<dyn ObjectStores>,
    /// Tasks and blocking jobs.
    pub tasks: Arc<dyn Tasks>,
    /// Randomness.
    pub entropy: Arc<dyn Entropy>,
    /// Lets the simulator interleave tasks at accesses to `Shared` values; `None` in production.
    pub interleave: Option<Arc<dyn Interleave>>,
}

/// The timeout expired before the future completed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimedOut;

impl Runtime {
    /// The current time of both clocks.
    pub fn now(&self) -> Now {
        Now {
            monotonic: self.clock.now(),
            wall: self.clock.wall(),
        }
    }

    /// Starts a task. It continues if the `Task` is dropped. A panic in it ends the process (in
    /// `sim`, it fails the run).
    pub fn spawn(
        &self,
        lane: Lane,
        name: &'static str,
        future: impl Future<Output = ()> + Send + 'static,
    ) -> Task {
        self.tasks.spawn(lane, name, Box::pin(future))
    }

    /// Waits for `span` on the monotonic clock.
    pub fn sleep(&self, span: Duration) -> BoxFuture<'static, ()> {
        self.sleep_until(self.clock.now().after(span))
    }

    /// Waits until `at`. Returns at once if that time has passed.
    pub fn sleep_until(&self, at: Instant) -> BoxFuture<'static, ()> {
        self.clock.sleep_until(at)
    }

    /// Waits for `future` for at most `span`, then drops it. Use it only for futures that merely
    /// wait: one that has started a side effect must not be dropped.
    pub async fn timeout<T>(
        &self,
        span: Duration,
        future: impl Future<Output = T>,
    ) -> Result<T, TimedOut> {
        let deadline = self.sleep(span);
        crate::select! {
            value = future => Ok(value),
            () = deadline => Err(TimedOut),
        }
    }

    /// Runs a job that blocks or is CPU-intensive outside the tasks' threads, and returns its
    /// result.
    pub async fn blocking<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> T {
        let (sender, receiver) = sync::oneshot::channel();
        let job_with_reply = Box::new(move || {
            // sending fails only if the waiting task was dropped, and then the result is not
            // needed
            let _ = sender.send(job());
        });

        self.tasks.blocking(job_with_reply).await;
        receiver
            .await
            .expect("a blocking job always sends its result")
    }

    /// A value that several tasks change. The simulator can interleave tasks at each access.
    pub fn shared<T: Send>(&self, value: T) -> Shared<T> {
        Shared::new(value, self.interleave.clone())
    }

    /// A random number below `bound`, which must not be 0.
    pub fn random_below(&self, bound: u64) -> u64 {
        self.entropy.below(bound)
    }
}

/// Like `tokio::select!`, but polls the branches in order. The order of the original is random and
/// comes from process-wide state that the simulator's seed does not control.
#[macro_export]
macro_rules! select {
    ($($branches:tt)*) => {
        $crate::__private::tokio::select! { biased; $($branches)* }
    };
}

#[doc(hidden)]
pub mod __private {
    pub use tokio;
}
