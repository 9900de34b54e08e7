//! Operators who move replicas and voters, and change the settings of brokers.

pub(crate) mod alter_brokers;
pub(crate) mod move_directory;
pub(crate) mod move_replica;
pub(crate) mod reassign;
pub(crate) mod voters;
