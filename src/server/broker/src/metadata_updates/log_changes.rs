//! Queues the logs that the metadata adds to this node or removes from it, and publishes each new
//! one soon after it is open. Only the start waits for a disk here.
//!
//! Until its log is open, a partition is in `Snapshot::opening`: it neither leads nor fetches, so it
//! cannot acknowledge a record or join an ISR. It learns the settings and the leader of the newest
//! snapshot in the step that publishes it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use milena_metadata::{Image, Partition as RegisteredPartition};
use milena_probe::{always, sometimes};
use milena_replica::Event;
use milena_runtime::Lane;
use milena_runtime::sync::mpsc;
use milena_types::{TopicId, TopicIdPartition, TopicPartition};

use crate::log_jobs::{LOGS_AT_ONCE, LogJobs};
use crate::log_queue::{LogTask, NOT_ASKED, TaskKind};
use crate::metadata_updates::log_workers::{LogWorkers, Opened, TaskResult};
use crate::metadata_updates::{MetadataUpdates, Phase};
use crate::metadata_view::TaskInput;
use crate::partition::Partition;
use crate::partition::copying::CopyRules;
use crate::partition::metadata_changes::{MetadataChange, until_applied};
use crate::placement::damaged_replicas::can_be_deleted;
use crate::placement::deferred_logs::{self, DeferredLogs, replica_named};
use crate::placement::interrupted_moves;
use crate::placement::log_opening::WantedLog;
use crate::placement::log_placement::ReplicaMetadata;
use crate::placement::stray_logs::StrayLogs;
use crate::snapshot::{Hosted, Snapshot};

/// The pause after opened logs were published while many others are opening, so that they share
/// snapshots. Each snapshot wakes all requests that wait for a log.
const PUBLISHING_PAUSE: Duration = Duration::from_millis(2);

/// The end of the deferred logs is logged if they take longer.
const LONG_OPENING: Duration = Duration::from_secs(1);

impl MetadataUpdates {
    /// Cleans up the log directories before `image`, the first one, is published. `deleted` are the
    /// topics that are gone. Returns the workers, and the logs that the start leaves to them.
    pub(super) async fn prepare_directories(
        self: &Arc<Self>,
        image: &Image,
        deleted: BTreeSet<TopicId>,
    ) -> (Arc<LogWorkers>, DeferredLogs) {
        let node_id = self.registration.node_id;
        let mut listings = deferred_logs::list(&self.directories).await;
        interrupted_moves::resume(
            &self.moves,
            &self.directories,
            &mut listings,
            image,
            node_id,
        )
        .await;
        let deferred = deferred_logs::defer(&self.runtime, &mut listings, image, node_id).await;

        let mut leftovers = BTreeSet::new();
        for entry in listings.iter().flat_map(|listing| &listing.entries) {
            if replica_named(image, node_id, &entry.name).is_none() {
                leftovers.insert(entry.name.clone());
            }
        }

        let stray_logs = StrayLogs {
            removal: self.opening.removal.clone(),
            node_id,
            deleted,
        };
        stray_logs.clean_up(image, listings).await;

        let (sender, results) = mpsc::unbounded_channel();
        let workers = Arc::new(LogWorkers {
            runtime: self.runtime.clone(),
            metadata: self.metadata.clone(),
            opening: self.opening.clone(),
            stray_logs,
            leftovers: self.runtime.shared(leftovers),
            deferred_since: self.runtime.shared(None),
            results: sender,
        });

        let publisher = self
            .clone()
            .publish_as_ended(workers.clone(), results, deferred.len());
        self.runtime.spawn(Lane::Data, "publish-logs", publisher);
        (workers, deferred)
    }

    /// Queues the `deferred` logs of the first update, and opens the others: the controller must
    /// learn which of those are lost before it unfences this broker.
    pub(super) async fn open_at_start(
        &self,
        changed: &BTreeSet<TopicIdPartition>,
        deferred: &DeferredLogs,
        next: &mut Snapshot,
    ) {
        let node = self.registration.node_id;
        let jobs = LogJobs::new(&self.runtime, "open-log", LOGS_AT_ONCE);

        for (name, id) in self.replicas_without_log(changed, next) {
            if let Some(directory) = deferred.get(&id) {
                let task = LogTask {
                    name,
                    id,
                    kind: TaskKind::OpenDeferred,
                    directory: Some(*directory),
                    rank: NOT_ASKED,
                    input: opening_input(next, id),
                };
                self.queue_opening(task, next);
                continue;
            }

            // Every replica may have a log from an earlier run.
            let is_new = false;
            let resolve = |reported| self.directories.resolve(reported);
            let wanted = WantedLog {
                name,
                id,
                settings: next.settings[&id.topic_id].clone(),
                replica: ReplicaMetadata::of(registration(next, id), node, is_new, resolve),
                must_exist: false,
                only_in: None,
                listed: None,
            };
            let opening = self.opening.clone();
            jobs.start(async move { (id, opening.open(wanted).await) })
                .await;
        }

        for (id, hosted) in jobs.finish().await {
            add_hosted(next, id, hosted).await;
        }
    }

    /// Queues the logs that the `changed` partitions lack on this node.
    pub(super) fn queue_missing(
        &self,
        changed: &BTreeSet<TopicIdPartition>,
        before: &Snapshot,
        next: &mut Snapshot,
    ) {
        let node = self.registration.node_id;
        let missing = self.replicas_without_log(changed, next);

        // A small topic overtakes the rest of a large one that was created just before.
        let rank = missing.len();

        for (name, id) in missing {
            let mut task = LogTask {
                name,
                id,
                kind: TaskKind::Reopen,
                directory: None,
                rank,
                input: opening_input(next, id),
            };

            let earlier = before.image.partition(id.topic_id, id.partition);
            let was_here = earlier.is_some_and(|earlier| earlier.replicas.contains(&node));
            if !was_here {
                let reported = registration(next, id).directory_of(node);
                let assigned = reported.map(|reported| self.directories.resolve(reported));
                let preferred = self.directories.take_preferred(&task.name);
                let wanted = assigned.filter(|id| !id.is_reserved()).or(preferred);
                task.kind = TaskKind::Create;
                task.directory = self.directories.place(wanted).map(|placed| placed.id());
            }

            self.queue_opening(task, next);
        }
    }

    /// Removes the replica `id` from `next`, and queues the deletion of its log. Returns its
    /// partition if that is busy, and stops leading later.
    pub(super) async fn remove_replica(
        &self,
        name: TopicPartition,
        id: TopicIdPartition,
        before: &Snapshot,
        next: &mut Snapshot,
    ) -> Option<Arc<Partition>> {
        let queue = self.metadata.log_queue();
        if next.opening.remove(&id) {
            sometimes!("a partition was removed before its log was open");
            let dropped = queue.with(|queue| queue.withdraw(&name, id)).await;
            if let Some(placed) = dropped.and_then(|task| task.directory) {
                self.directories.uncount_log(self.directories.by_id(placed));
            }
            return None;
        }

        let hosted = next
            .hosted
            .get(&id)
            .expect("a replica is opening or hosted")
            .clone();
        next.hosted.remove(&id);

        let mut busy = None;
        if let Hosted::Online(partition) = &hosted {
            // The requests that wait for the partition must not wait for its turn in the queue.
            self.fetchers.release(partition).await;
            let settings = &before.settings[&id.topic_id];
            let change = MetadataChange {
                settings: self.opening.settings.with(settings, id.partition),
                copy: CopyRules::of(&before.image, id),
                elr: Vec::new(),
                event: Event::Follow {
                    leader_epoch: registration(before, id).leader_epoch,
                    leader: None,
                },
            };
            if partition.apply_or_defer(change).await {
                busy = Some(partition.clone());
            }
        }

        let deletion = self.begin_deletion(name, id, hosted, next);
        queue.with(|queue| queue.add(deletion)).await;
        busy
    }

    /// The replicas of the `changed` partitions on this node that are neither hosted nor opening.
    fn replicas_without_log(
        &self,
        changed: &BTreeSet<TopicIdPartition>,
        next: &Snapshot,
    ) -> Vec<(TopicPartition, TopicIdPartition)> {
        let mut missing = Vec::new();
        for &id in changed {
            if let Some(topic) = next.image.topic_by_id(id.topic_id)
                && let Some(registered) = topic.partition(id.partition)
                && registered.replicas.contains(&self.registration.node_id)
                && !next.has_replica(id)
            {
                let name = TopicPartition {
                    topic: topic.name.clone(),
                    partition: id.partition,
                };
                missing.push((name, id));
            }
        }
        missing
    }

    fn queue_opening(&self, task: LogTask<TaskInput>, next: &mut Snapshot) {
        next.opening.insert(task.id, ());
        self.metadata.log_queue().with_now(|queue| queue.add(task));
    }

    /// Stops counting the log of `hosted` in its directory, and returns the task that deletes it.
    fn begin_deletion(
        &self,
        name: TopicPartition,
        id: TopicIdPartition,
        hosted: Hosted,
        next: &Snapshot,
    ) -> LogTask<TaskInput> {
        let mut directory = None;
        if let Hosted::Online(partition) = &hosted {
            self.directories.uncount_log(partition.directory());
            directory = Some(partition.directory_id());
        }

        let has_moved = next.image.topic_by_id(id.topic_id).is_some();
        LogTask {
            name,
            id,
            kind: TaskKind::Delete,
            directory,
            rank: NOT_ASKED,
            input: TaskInput::Delete { hosted, has_moved },
        }
    }

    /// Publishes the results that arrive, several in one snapshot, until the broker stops. The start
    /// has deferred `deferred` logs.
    async fn publish_as_ended(
        self: Arc<Self>,
        workers: Arc<LogWorkers>,
        mut arriving: mpsc::UnboundedReceiver<TaskResult>,
        deferred: usize,
    ) {
        let began = self.runtime.clock.now();
        let mut deferred_left = deferred;
        let mut results = Vec::new();

        while arriving.recv_many(&mut results, usize::MAX).await > 0 {
            let is_deferred = |result: &&TaskResult| result.kind == TaskKind::OpenDeferred;
            let deferred_now = results.iter().filter(is_deferred).count();
            deferred_left -= deferred_now;

            let phase = self.phase.lock().await;
            if *phase == Phase::Closed {
                // These logs stay as a crash would leave them.
                return;
            }
            self.apply_results(std::mem::take(&mut results)).await;
            drop(phase);
            workers.start_ready();

            let took = self.runtime.clock.now().since(began);
            if deferred_now > 0 && deferred_left == 0 && took >= LONG_OPENING {
                let seconds = took.as_secs();
                tracing::info!(
                    logs = deferred,
                    seconds,
                    "the start has opened its last log"
                );
            }

            // A request probably waits for the last few logs.
            let opening = self.metadata.snapshot().await.opening.len();
            if opening > LOGS_AT_ONCE as usize {
                self.runtime.sleep(PUBLISHING_PAUSE).await;
            }
        }
    }

    /// Publishes the logs that are open now, and has those deleted that have left this node
    /// meanwhile. The caller has locked the phase.
    async fn apply_results(&self, results: Vec<TaskResult>) {
        let queue = self.metadata.log_queue();
        let mut complete = Vec::new();
        let mut wanted = Vec::new();
        for TaskResult {
            name, id, opened, ..
        } in results
        {
            match opened {
                Some(opened) if queue.with(|queue| queue.is_unwanted(id)).await => {
                    let snapshot = self.metadata.snapshot_now();
                    let deletion = self.begin_deletion(name, id, opened.hosted, &snapshot);
                    queue.with(|queue| queue.delete_unwanted(deletion)).await;
                }
                Some(opened) => {
                    wanted.push((id, opened));
                    complete.push(id);
                }
                None => complete.push(id),
            }
        }

        if !wanted.is_empty() {
            self.publish_opened(&wanted).await;
        }
        self.metadata.complete_tasks(&complete);
    }

    async fn publish_opened(&self, logs: &[(TopicIdPartition, Opened)]) {
        let node = self.registration.node_id;
        let mut next = (*self.metadata.snapshot().await).clone();
        let mut busy = Vec::new();

        for (id, opened) in logs {
            let was_opening = next.opening.remove(id);
            always!(was_opening, "{id:?} was opened twice");

            // The metadata that allows to replace a damaged log may have come during the opening,
            // and no further change of the topic need follow.
            let mut hosted = opened.hosted.clone();
            if let Hosted::Offline { can_retry } = &mut hosted
                && !opened.was_replaceable
            {
                *can_retry |= can_be_deleted(node, &self.directories, registration(&next, *id));
            }
            add_hosted(&mut next, *id, hosted.clone()).await;

            match hosted {
                Hosted::Online(partition) => {
                    if self.apply_to_partition(&partition, &next).await {
                        busy.push(partition);
                    }
                }
                Hosted::Offline { can_retry: true } => self.open_failed.notify_one(),
                Hosted::Offline { can_retry: false } => {}
            }
        }

        until_applied(&self.runtime, &busy).await;
        self.coordinators.apply(&next, &[]).await;
        self.metadata.publish(next).await;

        let published = self.metadata.snapshot().await;
        for (id, _) in logs {
            self.reports.check_partition(*id, &published);
        }
    }
}

async fn add_hosted(next: &mut Snapshot, id: TopicIdPartition, hosted: Hosted) {
    if let Hosted::Online(partition) = &hosted {
        partition.change_active_brokers(next.active.clone()).await;
    }

    let is_new = next.hosted.insert(id, hosted);
    always!(is_new, "{id:?} was opened twice");
}

fn opening_input(snapshot: &Snapshot, id: TopicIdPartition) -> TaskInput {
    TaskInput::Open {
        registered: Box::new(registration(snapshot, id).clone()),
        settings: snapshot.settings[&id.topic_id].clone(),
    }
}

fn registration(snapshot: &Snapshot, id: TopicIdPartition) -> &RegisteredPartition {
    let registered = snapshot.image.partition(id.topic_id, id.partition);
    registered.expect("a replica on this node is in the image")
}
