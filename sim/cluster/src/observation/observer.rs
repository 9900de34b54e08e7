//! The receiver of observations. A cluster reports to it without knowing any oracle.

use milena_world::Node;

use super::{Observation, Reply};

/// Receives the observations of a run.
pub trait Observer: Send + Sync {
    /// Takes an observation made on `node`.
    fn observe(&self, node: &Node, seen: &Observation);

    /// Takes an answer of `node` to a Produce request of any client, only to count its records.
    fn count_records(&self, _node: &Node, _reply: &Reply) {}
}

impl<T: Observer> Observer for std::sync::Arc<T> {
    fn observe(&self, node: &Node, seen: &Observation) {
        T::observe(self, node, seen);
    }

    fn count_records(&self, node: &Node, reply: &Reply) {
        T::count_records(self, node, reply);
    }
}
