//! Faults that end, suspend or restrict a node: signals, power losses and a low limit of open files.

pub mod broken_invariant;
pub(super) mod few_descriptors;
pub(super) mod hang_power;
pub mod hold_task;
pub(super) mod kill;
pub(super) mod long_outage;
pub mod maintenance;
pub(super) mod pause;
pub(super) mod power;
pub mod quorum_timing;
pub mod sickness;
pub(super) mod stop;
pub(super) mod stop_power;
pub(super) mod strike;
pub(super) mod successive_failures;
pub(super) mod unregister;
