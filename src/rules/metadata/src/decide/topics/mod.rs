//! Creates and deletes topics, and adds partitions to them.

pub(super) mod create_partitions;
pub(super) mod create_topics;
pub(super) mod delete_topics;
