//! How a sink task proves that a partition is still its own.

use milena_client::{CommittedOffset, CommittedOffsets, Committer, Offset, TopicPartition};
use milena_connect_api::{BoxFuture, Ownership, Result};

use crate::failure::Failure;

/// A partition that the task has read records from.
pub(super) struct OwnedPartition {
    pub committer: Committer,
    /// Sinks of several clusters may write to one system, with the same names of groups and topics.
    pub cluster_id: String,
    pub group: String,
    pub partition: TopicPartition,
    /// The first record that the task has read since its last commit.
    pub first_uncommitted: Offset,
}

impl Ownership for OwnedPartition {
    fn name(&self) -> String {
        format!(
            "{} of the group {} in the cluster {}",
            self.partition, self.group, self.cluster_id
        )
    }

    /// Commits the position that the group already has. The coordinator accepts that only from a
    /// present member. A heartbeat would not do: a coordinator that was replaced can still answer
    /// it, but cannot store a commit.
    fn confirm(&self) -> BoxFuture<'_, Result<()>> {
        let offset = CommittedOffset::new(self.first_uncommitted);
        let offsets = CommittedOffsets::from([(self.partition.clone(), offset)]);
        Box::pin(async move {
            self.committer
                .commit(offsets)
                .await
                .map_err(Failure::into_error)
        })
    }
}
