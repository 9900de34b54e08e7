//! How a connector reports numbers of its own, such as how far it is behind the other system.

use milena_runtime::BoxFuture;

use crate::Result;

/// Measures something about a task. The worker calls it every few seconds beside the task, so its
/// numbers stay true while the task waits for Kafka, and after the task has failed.
pub trait Monitor: Send {
    /// The current numbers, each name at most once. After an error, the worker exports none until a
    /// later call succeeds. It drops a future that takes too long, and then calls again.
    fn measure(&mut self) -> BoxFuture<'_, Result<Vec<Measurement>>>;
}

/// A number that the worker exports as a gauge, with the labels `connector` and `task`.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct Measurement {
    /// The name of the metric after `milena_connect_`, such as `postgres_slot_lag_bytes`.
    pub name: &'static str,
    /// One sentence that says what it measures.
    pub help: &'static str,
    /// The number.
    pub value: f64,
}

impl Measurement {
    /// The `value` of the metric `name`.
    pub fn new(name: &'static str, help: &'static str, value: f64) -> Measurement {
        Measurement { name, help, value }
    }
}
