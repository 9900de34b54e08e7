//! The partitions that one fetcher follows, and which of them it must look at before its next
//! request. All others are idle: they keep their position, and cost nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_runtime::{Runtime, Shared};
use milena_types::TopicIdPartition;

use crate::fetch::changes::Changes;
use crate::log_directories::LogDirectories;
use crate::partition::Partition;
use crate::partition::fetcher_link::FetcherChanges;

/// How other tasks reach a fetcher. Clones share it.
#[derive(Clone)]
pub(crate) struct Inbox {
    pub(crate) changes: FetcherChanges,
    /// The partitions that were assigned since the fetcher looked last.
    arrivals: Shared<Vec<Arc<Partition>>>,
}

/// The partitions of one fetcher.
pub(crate) struct FollowedPartitions {
    pub(crate) inbox: Inbox,
    partitions: BTreeMap<TopicIdPartition, Arc<Partition>>,
    /// The partitions to look at even if they report no change.
    due: BTreeSet<TopicIdPartition>,
    /// The number of failed log directories when the fetcher looked last.
    failed_directories: usize,
}

impl Inbox {
    pub(crate) fn new(runtime: &Runtime) -> Inbox {
        Inbox {
            changes: Arc::new(Changes::new(runtime)),
            arrivals: runtime.shared(Vec::new()),
        }
    }

    /// Assigns `partition` to this fetcher.
    pub(crate) async fn assign(&self, partition: &Arc<Partition>) {
        let is_new = partition.assign_fetcher(&self.changes).await;
        if is_new {
            self.announce(partition).await;
        }
    }

    async fn announce(&self, partition: &Arc<Partition>) {
        self.arrivals
            .with(|arrivals| arrivals.push(partition.clone()))
            .await;
        self.changes.add(partition.id);
    }
}

impl FollowedPartitions {
    /// No partitions.
    pub(crate) fn new(inbox: Inbox) -> FollowedPartitions {
        FollowedPartitions {
            inbox,
            partitions: BTreeMap::new(),
            due: BTreeSet::new(),
            failed_directories: 0,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Takes the partitions that are new, have changed, or were passed to [`FollowedPartitions::look_again`].
    pub(crate) async fn take_due(
        &mut self,
        directories: &LogDirectories,
    ) -> BTreeSet<TopicIdPartition> {
        let mut due = self.inbox.changes.take();
        due.append(&mut self.due);

        for partition in self.inbox.arrivals.with(std::mem::take).await {
            // A replica that was replaced after another fetcher passed it on must not hide its successor.
            if partition.claim_for(&self.inbox.changes).await {
                due.insert(partition.id);
                self.partitions.insert(partition.id, partition);
            }
        }

        // An idle partition does not notice that its disk has failed. It must leave the session,
        // or its leader would go on taking it for a working replica.
        let failed_directories = directories.failed_ids().len();
        if failed_directories != self.failed_directories {
            self.failed_directories = failed_directories;
            due.extend(self.partitions.keys());
        }

        due
    }

    /// Assigns the partitions of this fetcher to `other`.
    pub(crate) async fn pass_to(&self, other: &Inbox) {
        for partition in self.partitions.values() {
            if partition
                .pass_fetcher(&self.inbox.changes, &other.changes)
                .await
            {
                other.announce(partition).await;
            }
        }
    }

    /// Makes a partition due in the next round, without waking the fetcher.
    pub(crate) fn look_again(&mut self, id: TopicIdPartition) {
        self.due.insert(id);
    }

    /// The partition `id`, if it belongs to this fetcher. Otherwise it is forgotten.
    pub(crate) async fn claim(&mut self, id: TopicIdPartition) -> Option<Arc<Partition>> {
        let partition = self.partitions.get(&id)?.clone();
        let fetcher = &self.inbox.changes;
        if partition.claim_for(fetcher).await {
            return Some(partition);
        }

        self.partitions.remove(&id);
        None
    }
}
