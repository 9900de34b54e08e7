//! The oracles of the metadata log, without a plan.

use std::sync::{Arc, Mutex, PoisonError};

use milena_world::World;

use crate::observation::Observation;
use crate::oracle::{Oracle, Rule, of_metadata};

type List = Vec<(Rule, Box<dyn Oracle>)>;

/// The oracles with their state. Clones share it.
#[derive(Clone)]
pub(super) struct Oracles(Arc<Mutex<List>>);

impl Oracles {
    /// The oracles before any observation.
    pub(super) fn new() -> Oracles {
        Oracles(Arc::new(Mutex::new(of_metadata())))
    }

    /// Passes an observation to the oracles. The run fails if a rule is broken.
    pub(super) fn observe(&self, world: &World, seen: &Observation) {
        let mut oracles = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for (rule, oracle) in oracles.iter_mut() {
            // these oracles do not use the time
            if let Err(broken) = oracle.observe(seen, 0) {
                world.fail(rule.id, broken);
            }
        }
    }
}
