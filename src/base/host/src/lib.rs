//! The production implementation of the runtime: threads, TCP sockets, files in log directories,
//! the system's clocks and randomness, and signals.
//!
//! A server starts a [`Host`]. A client in an ordinary tokio application uses [`current`].
//!
//! Beside `milena-cloud`, this is the only production crate that uses tokio's runtime, network and
//! time, and the files and threads of std. It must not contain any of Kafka's rules, because the
//! simulator never runs this code.

mod application;
mod call_queue;
mod clock;
mod confined;
mod disk;
mod entropy;
mod file;
mod host_name;
mod jobs;
mod lanes;
mod lock;
mod network;
mod objects;
mod open_files;
mod own_thread;
mod panics;
mod real_path;
mod removal;
mod signals;
mod spellings;
mod storage;
mod stream;
mod sync_group;
mod system;
mod uncached;
mod usage;

pub use application::current;
pub use confined::read_confined;
pub use lanes::{Host, HostOptions};
pub use milena_runtime::{AllowList, ForbiddenPath, PathRules, Runtime};
pub use signals::{ShutdownSignal, ShutdownSignals};
pub use usage::{Usage, UsageReader};

/// Takes `lock`, also after a panic of another thread, which an application may survive.
fn locked<T>(lock: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    lock.lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner)
}
