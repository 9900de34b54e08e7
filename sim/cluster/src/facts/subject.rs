//! What an event is about.

use milena_types::internal_topics::{
    CLUSTER_METADATA, CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE,
};
use serde::{Deserialize, Serialize};

/// What an event is about. A story follows the subjects of the event at which its run has failed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Subject {
    /// The partition with this name, such as `orders-0`.
    Partition(String),
    /// Consumer groups and their committed offsets.
    Groups,
    /// Transactions.
    Transactions,
    /// Share groups.
    Queues,
    /// The controllers and the metadata log.
    Quorum,
}

impl Subject {
    /// The part of the cluster whose state is in the partition `name`, if it is an internal one.
    pub(crate) fn stored_in(name: &str) -> Option<Subject> {
        let (topic, _) = name.rsplit_once('-')?;
        match topic {
            CONSUMER_OFFSETS => Some(Subject::Groups),
            TRANSACTION_STATE => Some(Subject::Transactions),
            SHARE_GROUP_STATE => Some(Subject::Queues),
            CLUSTER_METADATA => Some(Subject::Quorum),
            _ => None,
        }
    }
}
