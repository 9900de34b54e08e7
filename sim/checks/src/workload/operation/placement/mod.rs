//! Operators who move replicas and voters, and change the settings of brokers.

pub(super) mod alter_brokers;
pub(super) mod move_directory;
pub(super) mod reassign;
pub(super) mod voters;
