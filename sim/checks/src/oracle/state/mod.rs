//! The state that components derive from logs, and their fences.
//!
//! A component shows its state with `audit!`. The oracles here replay what leaders have appended
//! (`written`) by rules of their own, and compare both results as digests. All replicas are compared
//! with the same replay, and so with each other. To check a fence, an oracle sends a request with an
//! old epoch to a copy of the state, so that a broken fence shows before any client needs it.

pub(super) mod contained;
pub(super) mod controller_fences;
#[cfg(test)]
pub(super) mod examples;
pub(super) mod group_state;
pub(super) mod log_state;
pub(super) mod metadata_replay;
mod producers;
pub(super) mod registry_state;
pub(super) mod replay;
pub(super) mod replica_fences;
pub(super) mod share_state;
pub(super) mod store_state;
#[cfg(feature = "streams")]
mod stores;
pub(super) mod tier_metadata;
pub(super) mod transaction_state;
pub(super) mod written;

use std::any::Any;

use milena_machine::Now;
use milena_types::{Instant, Timestamp};
use milena_world::Node;

use written::Written;

/// In [`Rule::observes`](super::Rule::observes): the oracle gets each [`Audit`].
pub(super) const AUDIT: &str = "Audit";

/// What a component shows with `audit!`.
pub struct Audit<'a> {
    pub(super) node: &'a Node,
    pub(super) state: &'a dyn Any,
    pub(super) step: &'a dyn Any,
    pub(super) written: &'a Written,
}

/// The result of an audit; `None` if the oracle has checked nothing.
pub type Verdict = Option<Result<(), String>>;

impl<'a> Audit<'a> {
    /// The state and the step, if they have these types.
    pub(super) fn of<State: Any, Step: Any>(&self) -> Option<(&'a State, &'a Step)> {
        Some((self.state.downcast_ref()?, self.step.downcast_ref()?))
    }
}

/// The time of a request that tests a fence.
fn any_time() -> Now {
    Now {
        monotonic: Instant::default(),
        wall: Timestamp(0),
    }
}

/// Fails if the epoch or offset `what` goes back.
fn never_falls<T: PartialOrd + std::fmt::Display>(
    what: &str,
    before: T,
    after: T,
) -> Result<(), String> {
    if after < before {
        return Err(format!("{what} falls from {before} to {after}"));
    }
    Ok(())
}
