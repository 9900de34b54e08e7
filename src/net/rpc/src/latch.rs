//! Tells the tasks of a server that they are to stop.

use std::sync::Arc;

use milena_runtime::BoxFuture;
use milena_runtime::sync::Semaphore;

/// A flag that can be set once and waited for.
#[derive(Clone, Debug)]
pub(crate) struct Latch(Arc<Semaphore>);

impl Latch {
    pub(crate) fn new() -> Latch {
        Latch(Arc::new(Semaphore::new(0)))
    }

    pub(crate) fn set(&self) {
        self.0.close();
    }

    pub(crate) fn is_set(&self) -> bool {
        self.0.is_closed()
    }

    /// Waits until the flag is set.
    pub(crate) fn wait(&self) -> BoxFuture<'static, ()> {
        let never_granted = self.0.clone().acquire_owned();
        Box::pin(async move {
            milena_probe::always!(never_granted.await.is_err(), "a latch has no permits")
        })
    }
}
