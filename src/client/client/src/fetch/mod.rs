//! Reads partitions without a group.

pub(crate) mod partition_reader;
pub(crate) mod session_fetch;
pub(crate) mod session_reader;
