//! The partitions of a broker that acknowledge only committed records, because their leader is
//! handing over (`sickness/handovers.rs`).

use std::collections::BTreeSet;

use milena_metrics::Gauge;
use milena_runtime::{Runtime, Shared};
use milena_types::TopicIdPartition;

/// They are kept for the whole broker, since a hung disk may open a log only after its handover.
pub(crate) struct Holds {
    /// Partitions lock this while their state is locked.
    held: Shared<BTreeSet<TopicIdPartition>>,
    /// The size of `held`, which spares each produce of a healthy broker that lock.
    count: Gauge,
}

impl Holds {
    pub(crate) fn new(runtime: &Runtime) -> Holds {
        Holds {
            held: runtime.shared(BTreeSet::new()),
            count: Gauge::default(),
        }
    }

    pub(crate) fn contains(&self, id: TopicIdPartition) -> bool {
        self.count.get() > 0 && self.held.with_now(|held| held.contains(&id))
    }

    pub(crate) fn set(&self, id: TopicIdPartition, is_held: bool) {
        self.held.with_now(|held| {
            if is_held {
                held.insert(id);
            } else {
                held.remove(&id);
            }
            self.count.set(held.len() as i64);
        });
    }
}
