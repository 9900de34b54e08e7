//! Values that every request changes. If all cores changed the same one, each change would have to
//! fetch it from the cache of another core.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::{Interleave, Runtime};

/// Several values of one kind, so that threads seldom use the same. They may, and a task may change
/// its thread at any await, so no result may depend on which value it gets. Clones share the values.
#[derive(Clone)]
pub struct PerCore<T> {
    values: Arc<[T]>,
    /// In the simulator, the seed decides on which thread a task seems to run.
    interleave: Option<Arc<dyn Interleave>>,
}

/// A value that shares no cache line with others. Processors fetch lines of 64 bytes in pairs.
#[derive(Default, Debug)]
#[repr(align(128))]
pub struct Padded<T>(pub T);

static THREADS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static THREAD: usize = THREADS.fetch_add(1, Ordering::Relaxed);
}

impl<T> PerCore<T> {
    /// Makes each value with `new`.
    pub fn new(runtime: &Runtime, new: impl FnMut() -> T) -> PerCore<T> {
        let cores = runtime.tasks.parallelism().max(1);
        let count = match runtime.interleave {
            Some(_) => cores,
            // Some threads other than the workers take a number too.
            None => 2 * cores,
        };
        PerCore {
            values: std::iter::repeat_with(new).take(count).collect(),
            interleave: runtime.interleave.clone(),
        }
    }

    /// The value for the calling thread.
    pub fn here(&self) -> &T {
        let thread = match &self.interleave {
            Some(interleave) => interleave.thread(),
            None => THREAD.with(|number| *number),
        };
        &self.values[thread % self.values.len()]
    }

    /// All values.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.values.iter()
    }
}

impl<T: fmt::Debug> fmt::Debug for PerCore<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PerCore").field(&self.values).finish()
    }
}
