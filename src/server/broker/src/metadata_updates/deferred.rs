//! Opens the logs that a start has deferred (`placement/deferred_logs.rs`), and publishes each one
//! soon after it is open.
//!
//! Until then its partition is in `Snapshot::opening`: it neither leads nor fetches, so it cannot
//! acknowledge a record or join an ISR. It learns the settings and the leader of the newest
//! snapshot in the step that publishes it. Metadata that removes it waits for that step.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use milena_log::{LogFiles, copied};
use milena_metadata::Image;
use milena_probe::{always, buggify, sometimes};
use milena_runtime::Lane;
use milena_runtime::sync::mpsc;
use milena_types::{Offset, TopicId, TopicIdPartition};

use crate::log_jobs::LOGS_AT_ONCE;
use crate::metadata_updates::MetadataUpdates;
use crate::partition::condition::Completeness;
use crate::partition::metadata_changes::until_applied;
use crate::placement::deferred_logs::{self, DeferredLogs};
use crate::placement::log_opening::ListedLog;
use crate::placement::stray_logs::StrayLogs;
use crate::snapshot::{Hosted, Snapshot};

/// The pause after opened logs were published, for each partition on this node. Publishing copies
/// the snapshot; with this pause, the copies take the same small share of a start of any size.
const PAUSE_A_PARTITION: Duration = Duration::from_micros(4);

/// How long the opening gives way to the unfencing of the broker.
const UNFENCING_WAIT: Duration = Duration::from_secs(1);

/// An opening that takes longer is logged when it ends.
const LONG_OPENING: Duration = Duration::from_secs(1);

/// The longest delay of a log where the simulator asks for one, in milliseconds.
const SIMULATED_DELAY_MS: u64 = 3_000;

/// A partition whose log was opened, or could not be.
type Opened = (TopicIdPartition, Hosted);

/// What the clean-up at the start has left to do.
struct Remaining {
    logs: DeferredLogs,
    stray_logs: StrayLogs,
}

impl MetadataUpdates {
    /// Cleans up the log directories before `image`, the first one, is published, and starts the
    /// tasks that open the deferred logs afterwards. `deleted` are the topics that are gone.
    pub(super) async fn begin_opening(self: &Arc<Self>, image: &Image, deleted: BTreeSet<TopicId>) {
        let node_id = self.registration.node_id;
        let mut listings = deferred_logs::list(&self.directories).await;
        let logs = deferred_logs::defer(&self.runtime, &mut listings, image, node_id).await;

        let stray_logs = StrayLogs {
            removal: self.removal.logs.clone(),
            node_id,
            deleted,
        };
        stray_logs.clean_up(image, listings).await;
        if logs.is_empty() {
            return;
        }

        self.metadata.defer(logs.keys().copied().collect()).await;

        let remaining = Arc::new(Remaining { logs, stray_logs });
        let (sender, opened) = mpsc::unbounded_channel();
        for _ in 0..remaining.logs.len().min(LOGS_AT_ONCE as usize) {
            let updates = self.clone();
            let remaining = remaining.clone();
            let sender = sender.clone();
            self.runtime.spawn(Lane::Data, "open-log", async move {
                updates.open_queued(&remaining, sender).await
            });
        }

        let updates = self.clone();
        self.runtime.spawn(Lane::Data, "publish-logs", async move {
            updates.publish_as_opened(opened).await
        });
    }

    /// Opens logs of the queue, one after the other, until it is empty.
    async fn open_queued(&self, remaining: &Remaining, opened: mpsc::UnboundedSender<Opened>) {
        self.metadata
            .until(|snapshot| snapshot.image.next_offset() > Offset::ZERO)
            .await;

        // Until the broker is unfenced, no open log is of use, and the elections need the
        // processors.
        let node = self.registration.node_id;
        let unfenced = self
            .metadata
            .until(|snapshot| snapshot.image.is_active(node));
        let _ = self.runtime.timeout(UNFENCING_WAIT, unfenced).await;

        while let Some(id) = self.metadata.next_to_open().await {
            if buggify!("start: a log takes long to open") {
                let delay = self.runtime.random_below(SIMULATED_DELAY_MS);
                self.runtime.sleep(Duration::from_millis(delay)).await;
            }

            let hosted = self.open_deferred(remaining, id).await;
            if opened.send((id, hosted)).is_err() {
                // the broker is stopping
                return;
            }
        }
    }

    async fn open_deferred(&self, remaining: &Remaining, id: TopicIdPartition) -> Hosted {
        // Whether a log may be replaced depends on the ISR of this moment, not that of the start.
        let snapshot = self.metadata.snapshot().await;
        let topic = snapshot.image.topic_by_id(id.topic_id);
        let topic = topic.expect("a partition is removed only after its log was opened");
        let is_new = false;
        let mut wanted = self.wanted_log(&snapshot, topic, id.partition, is_new);

        let mut directories = self.directories.all().iter();
        let directory = directories.find(|directory| directory.id() == remaining.logs[&id]);
        let directory = directory.expect("the log was listed in it");

        // Nearly every log is what its name says, and its files are read only this once.
        let dir = wanted.name.to_string();
        match LogFiles::read(directory.disk(), &dir).await {
            Ok(files)
                if files.topic_id == Some(id.topic_id) && !copied::is_marked(&files.entries) =>
            {
                wanted.must_exist = true;
                wanted.listed = Some(ListedLog {
                    directory: directory.id(),
                    files,
                });
            }
            // The check meets the same error, and reports it.
            Ok(_) | Err(_) => {
                let stray_logs = &remaining.stray_logs;
                wanted.must_exist = stray_logs
                    .check_deferred(&snapshot.image, directory, dir)
                    .await;
            }
        }
        drop(snapshot);

        let hosted = self.opening.open(wanted).await;
        if let Hosted::Online(partition) = &hosted {
            let completeness = partition.state.with_now(|state| state.completeness);
            always!(
                completeness != Completeness::LogLost,
                "{}: a lost log is known before the broker is unfenced",
                partition.name
            );
        }
        hosted
    }

    /// Publishes the logs that arrive, several in one snapshot, until all are open or the broker
    /// stops.
    async fn publish_as_opened(&self, mut arriving: mpsc::UnboundedReceiver<Opened>) {
        let began = self.runtime.clock.now();
        let mut count = 0;
        let mut opened = Vec::new();
        while arriving.recv_many(&mut opened, usize::MAX).await > 0 {
            count += opened.len();
            let Some(published) = self.publish_opened(std::mem::take(&mut opened)).await else {
                return;
            };

            if published.opening.is_empty() {
                let took = self.runtime.clock.now().since(began);
                if took >= LONG_OPENING {
                    let seconds = took.as_secs();
                    tracing::info!(logs = count, seconds, "the start has opened its last log");
                }
                return;
            }

            let partitions = published.hosted.len() + published.opening.len();
            drop(published);
            let partitions = u32::try_from(partitions).unwrap_or(u32::MAX);
            self.runtime.sleep(PAUSE_A_PARTITION * partitions).await;
        }
    }

    /// Adds the `opened` partitions to the snapshot, and returns the new one; `None` if the logs
    /// are being closed. Then they stay as a crash would leave them.
    async fn publish_opened(&self, opened: Vec<Opened>) -> Option<Arc<Snapshot>> {
        let is_closed = self.is_closed.lock().await;
        if *is_closed {
            return None;
        }

        let mut next = (*self.metadata.snapshot().await).clone();
        let mut busy = Vec::new();
        for (id, hosted) in &opened {
            let was_opening = next.opening.remove(id);
            let replaced = next.hosted.insert(*id, hosted.clone());
            always!(was_opening && replaced.is_none(), "{id:?} was opened twice");

            match hosted {
                Hosted::Online(partition) => {
                    partition.change_active_brokers(next.active.clone()).await;
                    if self.apply_to_partition(partition, &next).await {
                        busy.push(partition.clone());
                    }
                }
                Hosted::Offline { can_retry: true } => self.open_failed.notify_one(),
                Hosted::Offline { can_retry: false } => {}
            }
        }
        until_applied(&self.runtime, &busy).await;
        self.metadata.publish(next).await;

        let published = self.metadata.snapshot().await;
        for (id, _) in opened {
            self.reports.check_partition(id, &published);
        }
        Some(published)
    }

    /// Waits until the deferred logs that `image` removes from this node are open. They are then
    /// deleted like any other, and no task works in a directory that is renamed.
    pub(super) async fn open_leaving(&self, image: &Image, changed: &BTreeSet<TopicId>) {
        if changed.is_empty() || !self.metadata.is_opening() {
            return;
        }

        let node = self.registration.node_id;
        let stays = |id: &TopicIdPartition| {
            let registered = image.partition(id.topic_id, id.partition);
            registered.is_some_and(|registered| registered.replicas.contains(&node))
        };
        let snapshot = self.metadata.snapshot().await;
        let opening = snapshot.opening.iter().copied();
        let leaving: Vec<TopicIdPartition> = opening
            .filter(|id| changed.contains(&id.topic_id) && !stays(id))
            .collect();
        drop(snapshot);

        sometimes!(
            "a partition was removed before its log was open",
            !leaving.is_empty()
        );
        self.metadata.open_first(&leaving).await;
        self.metadata.until_open(&leaving).await;
    }
}
