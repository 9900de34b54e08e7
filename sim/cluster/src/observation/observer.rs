//! The receiver of observations. A cluster reports to it without knowing any oracle.

use milena_world::Node;

use super::Observation;

/// Receives the observations of a run.
pub trait Observer: Send + Sync {
    /// Takes an observation made on `node`.
    fn observe(&self, node: &Node, seen: &Observation);
}

impl<T: Observer> Observer for std::sync::Arc<T> {
    fn observe(&self, node: &Node, seen: &Observation) {
        T::observe(self, node, seen);
    }
}
