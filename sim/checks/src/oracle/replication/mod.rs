//! Oracles that compare the replicas of a partition.

pub(super) mod in_sync;
pub(super) mod replicas_differ;
