//! Counts the allocations and locks of a node's data lane, without those of its clients.

use std::future::poll_fn;
use std::sync::Arc;

use milena_meter::allocations;
use milena_metrics::Counter;
use milena_runtime::{BoxFuture, Interleave, Lane, Runtime, Task, Tasks};

/// Clones share the counts.
#[derive(Clone, Default)]
pub struct Counts {
    /// They include what the simulated network and disk allocate in calls of the node.
    pub allocations: Counter,
    /// The accesses to `Shared` values.
    pub locks: Counter,
}

impl Counts {
    /// The same runtime, which adds to these counts.
    pub fn watch(&self, runtime: Runtime) -> Runtime {
        let tasks = Arc::new(Counting {
            tasks: runtime.tasks.clone(),
            locks_of_all_lanes: Counter::default(),
            counts: self.clone(),
        });
        Runtime {
            tasks: tasks.clone(),
            interleave: Some(tasks),
            ..runtime
        }
    }
}

struct Counting {
    tasks: Arc<dyn Tasks>,
    locks_of_all_lanes: Counter,
    counts: Counts,
}

impl Tasks for Counting {
    fn spawn(&self, lane: Lane, name: &'static str, mut future: BoxFuture<'static, ()>) -> Task {
        if lane == Lane::Control {
            return self.tasks.spawn(lane, name, future);
        }

        let counts = self.counts.clone();
        let locks = self.locks_of_all_lanes.clone();
        let counted = poll_fn(move |cx| {
            let allocations_before = allocations();
            let locks_before = locks.get();
            let polled = future.as_mut().poll(cx);
            counts
                .allocations
                .inc_by((allocations() - allocations_before) as u64);
            counts.locks.inc_by(locks.get() - locks_before);
            polled
        });
        self.tasks.spawn(lane, name, Box::pin(counted))
    }

    fn blocking(&self, job: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        self.tasks.blocking(job)
    }

    fn yield_now(&self) -> BoxFuture<'static, ()> {
        self.tasks.yield_now()
    }

    fn parallelism(&self) -> usize {
        self.tasks.parallelism()
    }
}

impl Interleave for Counting {
    fn before_entry(&self) -> Option<BoxFuture<'static, ()>> {
        None
    }

    fn before_lock(&self) {
        self.locks_of_all_lanes.inc();
    }
}
