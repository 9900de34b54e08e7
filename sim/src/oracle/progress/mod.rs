//! Oracles of progress: which nodes must go on under faults, and how long clients may wait.

pub(crate) mod core;
pub(super) mod delay;
pub(crate) mod disruptions;
pub(super) mod liveness;
