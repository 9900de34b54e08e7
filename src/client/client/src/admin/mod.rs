//! Administration of brokers, topics, settings, replicas, ACLs and users.

pub(crate) mod acls;
pub(crate) mod brokers;
pub(crate) mod configs;
pub(crate) mod partition_offsets;
pub(crate) mod reassign;
pub(crate) mod topics;
#[cfg(feature = "security")]
pub(crate) mod users;
