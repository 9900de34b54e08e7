//! The partitions that one fetcher follows.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_runtime::sync::Notify;
use milena_runtime::{Runtime, Shared};
use milena_types::TopicIdPartition;

use crate::partition::Partition;

/// The partitions of one fetcher.
pub(crate) struct FollowedPartitions {
    partitions: Shared<BTreeMap<TopicIdPartition, Arc<Partition>>>,
    /// Notified when there may be something new to fetch.
    pub(crate) changed: Arc<Notify>,
}

impl FollowedPartitions {
    /// No partitions.
    pub(crate) fn new(runtime: &Runtime) -> FollowedPartitions {
        FollowedPartitions {
            partitions: runtime.shared(BTreeMap::new()),
            changed: Arc::new(Notify::new()),
        }
    }

    /// All partitions, in order of their ids.
    pub(crate) async fn all(&self) -> Vec<Arc<Partition>> {
        self.partitions
            .with(|partitions| partitions.values().cloned().collect())
            .await
    }

    /// Whether `partition` is one of them.
    pub(crate) async fn contains(&self, partition: TopicIdPartition) -> bool {
        self.partitions
            .with(|partitions| partitions.contains_key(&partition))
            .await
    }

    /// Adds `partition`. Returns whether it was there already.
    pub(crate) async fn insert(&self, partition: &Arc<Partition>) -> bool {
        let added = self
            .partitions
            .with(|partitions| partitions.insert(partition.id, partition.clone()));
        added.await.is_some()
    }

    /// Removes `partition`.
    pub(crate) async fn remove(&self, partition: TopicIdPartition) {
        self.partitions
            .with(|partitions| partitions.remove(&partition))
            .await;
    }
}
