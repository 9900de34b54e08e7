//! Removes replicas from this node: the topic was deleted, the partition moved to other brokers, or
//! the log is damaged.

use std::sync::Arc;

use milena_log::names;
use milena_runtime::Runtime;
use milena_types::{TopicIdPartition, TopicName};

use crate::log_jobs::LogJobs;
use crate::placement::log_removal::LogRemoval;
use crate::replication::fetchers::Fetchers;
use crate::snapshot::{Hosted, Snapshot};

/// How many logs are deleted at the same time. Each deletion waits until the recovery points of all
/// logs are written without its own, and those that wait together share one write.
const DELETIONS_AT_ONCE: u32 = 1024;

/// Removes replicas with their logs.
#[derive(Clone)]
pub(crate) struct ReplicaRemoval {
    pub(crate) runtime: Runtime,
    pub(crate) fetchers: Arc<Fetchers>,
    pub(crate) logs: LogRemoval,
}

impl ReplicaRemoval {
    /// Removes `replicas`, each with the name of its topic, from `next`, and deletes their logs.
    pub(crate) async fn remove(
        &self,
        replicas: Vec<(TopicName, TopicIdPartition)>,
        next: &mut Snapshot,
    ) {
        let deletions = LogJobs::new(&self.runtime, "delete-log", DELETIONS_AT_ONCE);
        for (topic, id) in replicas {
            let hosted = next.hosted.remove(&id);
            let removal = self.clone();
            deletions
                .start(async move { removal.delete(&topic, id, hosted).await })
                .await;
        }
        deletions.finish().await;
    }

    async fn delete(&self, topic: &TopicName, id: TopicIdPartition, hosted: Option<Hosted>) {
        let Some(Hosted::Online(partition)) = hosted else {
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
