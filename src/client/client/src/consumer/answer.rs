//! What the tasks of the driver report to it.

use std::collections::BTreeSet;

use milena_rpc::RpcClient;
use milena_types::TopicName;

use super::membership::Event;
use crate::{ClientError, ConsumerError};

/// What the driver's tasks report.
pub(super) enum Answer {
    Event(Event),
    /// The coordinator has answered JoinGroup on this connection, which is used for SyncGroup too.
    Joined(Event, Option<RpcClient>),
    /// All topics that the subscription matches; `None` after an error.
    Listed(Option<BTreeSet<TopicName>>),
    /// The metadata of the watched topics was refreshed.
    Refreshed,
    /// The records of revoked partitions are committed.
    Released,
    Committed,
    /// No broker could be reached since the consumer was created.
    Unreachable(ClientError),
    /// The last commit before the consumer leaves.
    LastCommit(Result<(), ConsumerError>),
    Left,
}
