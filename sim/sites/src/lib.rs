//! Drills: simulated runs in which an operator copies, loses and recovers whole clusters.
//!
//! Each [`Drill`] is a story about one or two clusters, the *sites*. They are the clusters of all
//! other runs, with the same faults and oracles, and the story adds checks of its own. A drill is a
//! plan, which is saved, replayed and shrunk like any other.
//!
//! [`Precautions`] brings the same commands to the cluster of an ordinary plan.

#![recursion_limit = "256"]

mod context;
mod drill;
mod kind;
mod ledger;
mod precautions;
mod rounds;
mod site;
#[cfg(test)]
mod testing;

mod backup;
mod healing;
mod mirror;
mod recovery;

pub use context::{Check, Starter, Watch};
pub use drill::{Drill, checks, kinds};
pub use kind::Kind;
pub use precautions::Precautions;

/// Every drill. To add one, write its folder, and name it here and in `plan::drills`.
pub const DRILLS: &[&Drill] = TABLE;

// Without the static, each crate that names the constant would compile all code behind it again.
static TABLE: &[&Drill] = &[
    &mirror::DRILL,
    &backup::DRILL,
    &recovery::DRILL,
    &healing::DRILL,
];
