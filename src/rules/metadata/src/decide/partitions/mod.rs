//! The replicas, the ISR and the leader of each partition.

pub(super) mod alter_partition;
pub(super) mod alter_reassignments;
pub(super) mod assign_directories;
pub(super) mod assignment;
pub(super) mod balance;
pub(super) mod compare_logs;
pub(super) mod elect_leaders;
pub(super) mod leadership;
pub(super) mod list_reassignments;
mod partition_change;
mod reassignment;
pub(super) mod sideline;
pub(super) mod unclean_election;
