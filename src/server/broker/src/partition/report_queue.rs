//! What this node has to report to the controller about its partitions. Each partition has at most
//! one report, the newest, and one request takes along all that are waiting.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_runtime::sync::Notify;
use milena_runtime::{Runtime, Shared};
use milena_types::TopicIdPartition;

/// The most partitions in one request.
const PARTITIONS_MAX: usize = 1000;

/// Reports of one kind, by partition. Clones share the queue.
pub(crate) struct ReportQueue<T> {
    waiting: Shared<BTreeMap<TopicIdPartition, T>>,
    added: Arc<Notify>,
}

impl<T> Clone for ReportQueue<T> {
    fn clone(&self) -> ReportQueue<T> {
        ReportQueue {
            waiting: self.waiting.clone(),
            added: self.added.clone(),
        }
    }
}

impl<T: Send + 'static> ReportQueue<T> {
    /// An empty queue.
    pub(crate) fn new(runtime: &Runtime) -> ReportQueue<T> {
        ReportQueue {
            waiting: runtime.shared(BTreeMap::new()),
            added: Arc::new(Notify::new()),
        }
    }

    /// Adds `report` about `partition`, and drops an older one.
    pub(crate) fn add(&self, partition: TopicIdPartition, report: T) {
        self.waiting
            .with_now(|waiting| waiting.insert(partition, report));
        self.added.notify_one();
    }

    /// Puts reports back that did not arrive, except where a newer one is waiting.
    pub(crate) fn put_back(&self, reports: BTreeMap<TopicIdPartition, T>) {
        self.waiting.with_now(|waiting| {
            for (partition, report) in reports {
                waiting.entry(partition).or_insert(report);
            }
        });
        self.added.notify_one();
    }

    /// Waits until there is a report, and takes as many as fit into one request.
    pub(crate) async fn next(&self) -> BTreeMap<TopicIdPartition, T> {
        loop {
            let next = self.waiting.with(take_some).await;
            if !next.is_empty() {
                return next;
            }

            self.added.notified().await;
        }
    }
}

/// Removes the first [`PARTITIONS_MAX`] reports from `waiting`.
fn take_some<T>(waiting: &mut BTreeMap<TopicIdPartition, T>) -> BTreeMap<TopicIdPartition, T> {
    let Some(&first_left) = waiting.keys().nth(PARTITIONS_MAX) else {
        return std::mem::take(waiting);
    };

    let left = waiting.split_off(&first_left);
    std::mem::replace(waiting, left)
}
