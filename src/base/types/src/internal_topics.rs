//! The names of the topics that the cluster itself uses.

/// The topic of the metadata log.
pub const CLUSTER_METADATA: &str = "__cluster_metadata";
/// Groups and their committed offsets.
pub const CONSUMER_OFFSETS: &str = "__consumer_offsets";
/// Transactional ids and their transactions.
pub const TRANSACTION_STATE: &str = "__transaction_state";
/// The progress of share groups.
pub const SHARE_GROUP_STATE: &str = "__share_group_state";

/// Whether `name` is the topic of a coordinator. Metadata responses mark these, and clients cannot
/// write to them.
pub fn is_internal(name: &str) -> bool {
    matches!(
        name,
        CONSUMER_OFFSETS | TRANSACTION_STATE | SHARE_GROUP_STATE
    )
}
