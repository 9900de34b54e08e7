//! State of fetches between and during requests: sessions, and the purgatory in which requests
//! wait.

pub(crate) mod ahead_tags;
pub(crate) mod changes;
pub(crate) mod purgatory;
pub(crate) mod review;
pub(crate) mod session_partitions;
pub(crate) mod sessions;
pub(crate) mod topic_reader;
pub(crate) mod waiters;
