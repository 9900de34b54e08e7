//! Oracles of the records that consumers hand to their applications.

pub(super) mod invented;
pub(super) mod offsets;
