//! Drills: simulated runs in which an operator copies, loses and recovers whole clusters.
//!
//! The oracles of other runs follow one cluster that keeps its history. A drill has several
//! clusters, the *sites*, or one that loses a part of its history. So each [`Drill`] is a story with
//! checks of its own. It is an ordinary plan, which is saved, replayed and shrunk like any other.

#![recursion_limit = "256"]

mod drill;
mod fault;
mod site;
mod stage;
#[cfg(test)]
mod testing;

mod backup;
mod mirror;
mod recovery;

pub use drill::{Check, Drill, Kind, checks, kinds};
pub use stage::Watch;

/// Every drill. To add one, write its folder, and name it here and in `plan::drills`.
pub const DRILLS: &[&Drill] = &[
    // A cluster is copied.
    &mirror::DRILL,
    &backup::DRILL,
    // A cluster is lost, or its quorum.
    &recovery::DRILL,
];
