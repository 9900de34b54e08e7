//! Drills: simulated runs in which an operator copies, loses and recovers whole clusters.
//!
//! The oracles of other runs follow one cluster that keeps its history. A drill has several
//! clusters, the *sites*, or one that loses a part of its history. So each [`Drill`] is a story with
//! checks of its own. It is an ordinary plan, which is saved, replayed and shrunk like any other.

#![recursion_limit = "256"]

mod context;
mod drill;
mod fault;
mod kind;
mod site;
#[cfg(test)]
mod testing;

mod backup;
mod healing;
mod mirror;
mod recovery;

pub use context::{Check, Watch};
pub use drill::{Drill, checks, kinds};
pub use kind::Kind;

/// Every drill. To add one, write its folder, and name it here and in `plan::drills`.
pub const DRILLS: &[&Drill] = &[
    &mirror::DRILL,
    &backup::DRILL,
    &recovery::DRILL,
    &healing::DRILL,
];
