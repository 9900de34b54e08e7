//! Values that every request changes. If all cores changed the same one, each change would have to
//! fetch it from the cache of another core.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::Runtime;

/// Several values of one kind, so that threads seldom use the same. They may, and a task may change
/// its thread at any await, so no result may depend on which value it gets. Clones share the values.
#[derive(Clone, Debug)]
pub struct PerCore<T>(Arc<[T]>);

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
        let count = match runtime.interleave {
            // A seed must give the same run on every thread.
            Some(_) => 1,
            // Some threads other than the workers take a number too.
            None => 2 * runtime.tasks.parallelism().max(1),
        };
        PerCore(std::iter::repeat_with(new).take(count).collect())
    }

    /// The value for the calling thread.
    pub fn here(&self) -> &T {
        &self.0[THREAD.with(|number| number % self.0.len())]
    }

    /// All values.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.iter()
    }
}
