//! The metadata that this broker shows its clients and its own tasks. It must never go back to
//! older metadata. It is also where tasks ask and wait for logs that are not open yet.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use milena_config::{RunningConfig, Settings, TopicConfig};
use milena_metadata::{Image, Partition as RegisteredPartition};
use milena_probe::{always, audit, sometimes};
use milena_runtime::{Runtime, Shared, Signal};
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
    published: Arc<Signal>,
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
    Delete(Hosted),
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
        };

        MetadataView {
            snapshot: runtime.shared(Arc::new(empty)),
            published: Arc::new(Signal::new()),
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

    /// Whether the newest snapshot has any client quota. Every request asks, so this takes no lock.
    #[inline]
    pub(crate) fn has_quotas(&self) -> bool {
        self.has_quotas.load(Ordering::Relaxed)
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
                self.has_quotas
                    .store(!next.image.client_quotas().is_empty(), Ordering::Relaxed);
                self.is_opening
                    .store(!next.opening.is_empty(), Ordering::Relaxed);
                std::mem::replace(snapshot, next)
            })
            .await;
        self.published.raise();

        // Freeing a large snapshot takes milliseconds, and every request needs the lock.
        drop(previous);
    }

    /// Waits until a snapshot is published that meets `condition`.
    pub(crate) async fn until(&self, mut condition: impl FnMut(&Snapshot) -> bool) {
        self.published
            .until(|| self.snapshot.with_now(|snapshot| condition(snapshot)))
            .await;
    }

    /// The offset of the last metadata record in the snapshot; -1 if there is none.
    pub(crate) fn offset(&self) -> Offset {
        self.snapshot
            .with_now(|snapshot| snapshot.image.next_offset().plus(-1))
    }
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
                && !snapshot.opening.contains(first)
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
