//! Removes replicas from this node: the topic was deleted, the partition moved to other brokers, or
//! the log is damaged.

use std::sync::Arc;

use milena_log::names;
use milena_types::{TopicIdPartition, TopicName};

use crate::placement::log_removal::LogRemoval;
use crate::replication::fetchers::Fetchers;
use crate::snapshot::{Hosted, Snapshot};

/// Removes replicas with their logs.
pub(crate) struct ReplicaRemoval {
    pub(crate) fetchers: Arc<Fetchers>,
    pub(crate) logs: LogRemoval,
}

impl ReplicaRemoval {
    /// Removes the replica of `id`, a partition of `topic`, from `next`, and deletes its log.
    pub(crate) async fn remove(
        &self,
        topic: &TopicName,
        id: TopicIdPartition,
        next: &mut Snapshot,
    ) {
        let Some(Hosted::Online(partition)) = next.hosted.remove(&id) else {
            let dir = names::log_dir(topic, id.partition);
            self.logs.delete_unopened(&dir, id.topic_id).await;
            return;
        };

        self.logs.directories.uncount_log(&partition.directory());
        self.fetchers.assign(&partition, None).await;
        partition.stop_leading().await;
        if let Err(reason) = partition.delete().await {
            partition.directory().fail(&reason);
        }
    }
}
