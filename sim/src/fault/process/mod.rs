//! Faults that end or suspend a node: signals and power losses, at any time or at a chosen moment.

pub(super) mod hang_power;
pub(super) mod kill;
pub(super) mod long_outage;
pub(super) mod pause;
pub(super) mod power;
pub(crate) mod quorum_timing;
pub(super) mod stop;
pub(super) mod stop_power;
pub(super) mod successive_failures;
