//! The runtime inside an ordinary tokio application. The process belongs to the application, so
//! this installs no panic hook and no signal handlers, changes no limits and starts no threads.

use std::sync::Arc;

use milena_runtime::Runtime;
use tokio::runtime::Handle;

use crate::clock::SystemClock;
use crate::entropy::SystemEntropy;
use crate::lanes::Lanes;
use crate::network::TcpNetwork;
use crate::objects::default_stores;
use crate::storage::FileStorage;

/// A runtime over the tokio runtime of the caller, for clients in an ordinary application. It works
/// as long as that runtime. A panic in one of its tasks ends only that task.
///
/// # Panics
///
/// Panics outside a tokio runtime. The runtime needs its I/O and time drivers, as `#[tokio::main]`
/// starts them.
pub fn current() -> Runtime {
    let handle = Handle::current();
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    Runtime {
        clock: Arc::new(SystemClock::new()),
        network: Arc::new(TcpNetwork),
        storage: Arc::new(FileStorage),
        objects: default_stores(),
        tasks: Arc::new(Lanes {
            data: handle.clone(),
            control: handle,
            cores,
        }),
        entropy: Arc::new(SystemEntropy),
        interleave: None,
    }
}
