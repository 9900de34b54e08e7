//! The clocks of a node. They may drift and jump independently of other nodes.

use milena_types::{Instant, Timestamp};

use crate::BoxFuture;

/// A node's two clocks.
pub trait Clock: Send + Sync + 'static {
    /// The monotonic clock. It never goes back while the node runs. Its values have no meaning
    /// outside the node.
    fn now(&self) -> Instant;
    /// The wall clock, for timestamps of records. It may jump in both directions.
    fn wall(&self) -> Timestamp;
    /// Waits until the monotonic clock has reached `at`.
    fn sleep_until(&self, at: Instant) -> BoxFuture<'static, ()>;
}
