//! The metadata that this broker shows its clients and its own tasks. It must never go back to
//! older metadata. It is also where tasks ask and wait for logs that are not open yet.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use milena_config::{RunningConfig, Settings, TopicConfig};
use milena_metadata::{Image, Partition as RegisteredPartition, Sidelined};
use milena_probe::{always, audit, sometimes};
use milena_runtime::sync::Semaphore;
use milena_runtime::{Padded, PerCore, Runtime, Shared, Signal};
use milena_types::{Offset, TopicIdPartition};

use crate::log_queue::LogQueue;
use crate::snapshot::{Hosted, Snapshot};

/// How long a request waits for logs that are not open yet. Later requests of its connection
/// wait with it.
pub(crate) const OPENING_WAIT: Duration = Duration::from_millis(500);

/// The newest published snapshot. Clones share it.
#[derive(Clone)]
pub(crate) struct MetadataView {
    snapshot: Shared<Arc<Snapshot>>,
    /// Copies of it, made on demand. They change only while `snapshot` is locked.
    copies: PerCore<Shared<Padded<Option<Arc<Snapshot>>>>>,
    published: Arc<Signal>,
    /// The partitions that tasks wait for. The next change of one closes its semaphore.
    watched: Shared<BTreeMap<TopicIdPartition, Arc<Semaphore>>>,
    /// The sick replicas of the cluster, from the last answer to a heartbeat.
    sidelined: Shared<Vec<Sidelined>>,
    /// Whether the controller has confirmed that this broker cannot store newer metadata.
    is_stuck: Shared<bool>,
    has_quotas: Arc<AtomicBool>,
    is_opening: Arc<AtomicBool>,
    log_queue: Shared<LogQueue<TaskInput>>,
    runtime: Runtime,
}

/// What a task of the log queue works with.
#[derive(Clone)]
pub(crate) enum TaskInput {
    /// The metadata of a partition whose log is opened, from when it was queued.
    Open {
        registered: Box<RegisteredPartition>,
        settings: Arc<TopicConfig>,
    },
    /// A partition that was removed from the snapshot.
    Delete {
        hosted: Hosted,
        /// Whether the partition goes on elsewhere. Otherwise its topic was deleted.
        has_moved: bool,
    },
}

impl MetadataView {
    /// A view without topics and brokers, of a broker with `settings`.
    pub(crate) fn new(runtime: &Runtime, settings: &Settings) -> MetadataView {
        let empty = Snapshot {
            image: Image::new(),
            kraft_version: 0,
            config: Arc::new(RunningConfig::new(settings.clone())),
            active: Default::default(),
            hosted: Default::default(),
            opening: Default::default(),
            settings: Default::default(),
            group_settings: Default::default(),
            topic_hashes: Default::default(),
            fetch_rules_end: Offset::ZERO,
        };

        MetadataView {
            snapshot: runtime.shared(Arc::new(empty)),
            copies: PerCore::new(runtime, || runtime.shared(Padded(None))),
            published: Arc::new(Signal::new()),
            watched: runtime.shared(BTreeMap::new()),
            sidelined: runtime.shared(Vec::new()),
            is_stuck: runtime.shared(false),
            has_quotas: Arc::default(),
            is_opening: Arc::default(),
            log_queue: runtime.shared(LogQueue::new()),
            runtime: runtime.clone(),
        }
    }

    /// The newest snapshot.
    pub(crate) async fn snapshot(&self) -> Arc<Snapshot> {
        self.snapshot.with(|snapshot| snapshot.clone()).await
    }

    /// As [`MetadataView::snapshot`], for callers that cannot await.
    pub(crate) fn snapshot_now(&self) -> Arc<Snapshot> {
        self.snapshot.with_now(|snapshot| snapshot.clone())
    }

    /// As [`MetadataView::snapshot`], for produces and fetches. Neither the lock nor the reference
    /// count is shared with other cores.
    pub(crate) async fn snapshot_of_core(&self) -> Arc<Snapshot> {
        let copy = self.copies.here();
        match copy.with(|copy| copy.0.clone()).await {
            Some(snapshot) => snapshot,
            None => self.snapshot.with(|newest| keep_copy(newest, copy)).await,
        }
    }

    /// Whether the newest snapshot has any client quota. Every request asks, so this takes no lock.
    #[inline]
    pub(crate) fn has_quotas(&self) -> bool {
        self.has_quotas.load(Ordering::Relaxed)
    }

    /// What the controller keeps out of ISRs.
    pub(crate) fn sidelined(&self) -> Vec<Sidelined> {
        self.sidelined.with_now(|all| all.clone())
    }

    /// Whether the snapshot is out of date and will stay so, while most brokers have a current one.
    pub(crate) fn is_stuck(&self) -> bool {
        self.is_stuck.with_now(|is_stuck| *is_stuck)
    }

    /// Replaces both. After a change, the conditions of [`MetadataView::until`] are checked again.
    pub(crate) fn publish_sickness(&self, sidelined: Vec<Sidelined>, is_stuck: bool) {
        if sidelined != self.sidelined() || is_stuck != self.is_stuck() {
            self.sidelined.with_now(|known| *known = sidelined);
            self.is_stuck.with_now(|known| *known = is_stuck);
            self.published.raise();
        }
    }

    /// Replaces the snapshot.
    pub(crate) async fn publish(&self, next: Snapshot) {
        audit!(&next.image, "broker");

        let next = Arc::new(next);
        let previous = self
            .snapshot
            .with(|snapshot| {
                always!(
                    next.image.next_offset() >= snapshot.image.next_offset(),
                    "C8: the metadata that handlers see never goes back"
                );
                self.drop_copies();
                self.has_quotas
                    .store(!next.image.client_quotas().is_empty(), Ordering::Relaxed);
                self.is_opening
                    .store(!next.opening.is_empty(), Ordering::Relaxed);
                std::mem::replace(snapshot, next.clone())
            })
            .await;
        self.published.raise();
        self.wake_watchers(&previous, &next);
    }

    fn drop_copies(&self) {
        for copy in self.copies.iter() {
            copy.with_now(|copy| copy.0.take());
        }
    }

    fn wake_watchers(&self, previous: &Snapshot, next: &Snapshot) {
        if self.watched.with_now(|watched| watched.is_empty()) {
            return;
        }

        let changed = if next.has_same_rules(previous) {
            next.changed_partitions(previous)
        } else {
            self.watched
                .with_now(|watched| watched.keys().copied().collect())
        };
        for id in changed {
            if let Some(change) = self.watched.with_now(|watched| watched.remove(&id)) {
                change.close();
            }
        }
    }

    /// Waits until a snapshot is published that meets `condition`.
    pub(crate) async fn until(&self, mut condition: impl FnMut(&Snapshot) -> bool) {
        self.published
            .until(|| self.snapshot.with_now(|snapshot| condition(snapshot)))
            .await;
    }

    /// As [`MetadataView::until`], for a task that each partition has. Changes of other partitions
    /// do not wake it.
    pub(crate) async fn until_for(
        &self,
        id: TopicIdPartition,
        condition: impl Fn(&Snapshot) -> bool,
    ) {
        let is_met = || self.snapshot.with_now(|snapshot| condition(snapshot));
        while !is_met() {
            let change = self
                .watched
                .with(|watched| {
                    let entry = watched.entry(id);
                    entry.or_insert_with(|| Arc::new(Semaphore::new(0))).clone()
                })
                .await;

            // A snapshot may have been published just before the entry was made.
            if !is_met() {
                let _closed = change.acquire().await;
            }
        }
    }

    /// The offset of the last metadata record in the snapshot; -1 if there is none.
    pub(crate) fn offset(&self) -> Offset {
        self.snapshot
            .with_now(|snapshot| snapshot.image.next_offset().plus(-1))
    }
}

fn keep_copy(newest: &Snapshot, copy: &Shared<Padded<Option<Arc<Snapshot>>>>) -> Arc<Snapshot> {
    copy.with_now(|copy| copy.0.insert(Arc::new(newest.clone())).clone())
}

/// The logs that are opened, created and deleted while the broker serves.
impl MetadataView {
    /// Whether the newest snapshot has a log that is not open yet. Every request asks, so this
    /// takes no lock.
    #[inline]
    pub(crate) fn is_opening(&self) -> bool {
        self.is_opening.load(Ordering::Relaxed)
    }

    /// The work on logs that is not complete.
    pub(crate) fn log_queue(&self) -> &Shared<LogQueue<TaskInput>> {
        &self.log_queue
    }

    /// Removes the tasks of `partitions` from the queue, after their results were published.
    pub(crate) fn complete_tasks(&self, partitions: &[TopicIdPartition]) {
        for id in partitions {
            self.log_queue.with_now(|queue| queue.remove(*id));
        }
        self.published.raise();
    }

    /// Waits until the log queue meets `condition`.
    pub(crate) async fn until_log_queue(&self, condition: impl Fn(&LogQueue<TaskInput>) -> bool) {
        self.published
            .until(|| self.log_queue.with_now(|queue| condition(queue)))
            .await;
    }

    /// Waits until each log of `partitions` is open, or has failed to open.
    pub(crate) async fn until_open(&self, mut partitions: &[TopicIdPartition]) {
        self.until(|snapshot| {
            while let [first, rest @ ..] = partitions
                && !snapshot.opening.contains_key(first)
            {
                partitions = rest;
            }
            partitions.is_empty()
        })
        .await;
    }

    /// Has the logs of `partitions` opened next, and waits for them, but not longer than `wait`.
    pub(crate) async fn wait_for_logs(&self, partitions: &[TopicIdPartition], wait: Duration) {
        if partitions.is_empty() {
            return;
        }

        self.log_queue.with(|queue| queue.ask(partitions)).await;
        let waited = self
            .runtime
            .timeout(wait, self.until_open(partitions))
            .await;
        sometimes!("a request waited until its log was open", waited.is_ok());
        sometimes!("a request met a log that was not open yet", waited.is_err());
    }

    /// Waits until all logs are open, or have failed to open.
    pub(crate) async fn until_all_open(&self) {
        self.until(|snapshot| snapshot.opening.is_empty()).await;
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::pin::pin;
    use std::task::{Context, Waker};

    use milena_types::{PartitionIndex, TopicId};

    use super::*;
    use crate::batch_validation::jobs;

    #[test]
    fn the_task_of_a_partition_sleeps_through_changes_of_others() {
        let (runtime, _) = jobs::runtime();
        let (settings, _) = Settings::from(Vec::new()).unwrap();
        let view = MetadataView::new(&runtime, &settings);
        let id = |index| TopicIdPartition {
            topic_id: TopicId::ZERO,
            partition: PartitionIndex(index),
        };
        let host = |index| {
            let mut next = (*view.snapshot_now()).clone();
            next.hosted
                .insert(id(index), Hosted::Offline { can_retry: false });
            jobs::finish(view.publish(next));
        };

        let looks = Cell::new(0);
        let mut waiting = pin!(view.until_for(id(0), |snapshot| {
            looks.set(looks.get() + 1);
            snapshot.has_replica(id(0))
        }));
        let mut cx = Context::from_waker(Waker::noop());
        for other in 1..100 {
            assert!(waiting.as_mut().poll(&mut cx).is_pending());
            host(other);
        }
        assert_eq!(looks.get(), 2);

        host(0);
        assert!(waiting.poll(&mut cx).is_ready());
    }
}
