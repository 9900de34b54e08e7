//! Oracles of progress: which nodes must go on under faults, how long clients may wait, and that
//! counters only grow.

pub(crate) mod core;
pub(super) mod counters;
pub(super) mod delay;
pub(crate) mod disruptions;
pub(super) mod liveness;
pub(crate) mod starvation;
pub(crate) mod turns;
