//! Applies committed metadata to this node. Steps for new records:
//! 1. apply them to the image;
//! 2. queue the logs that must be created or deleted (`log_changes.rs`);
//! 3. tell each changed partition its settings and its leader;
//! 4. start and stop the coordinators;
//! 5. publish the new snapshot. By then the partitions behave as it says.
//!
//! Only the first update waits for disks. If a later one did, one disk that hangs, or one large new
//! topic, would keep all partitions from learning their leaders. For logs in use an update waits
//! only briefly (`partition/metadata_changes.rs`). It never publishes a part of a metadata
//! transaction.

mod log_changes;
mod log_workers;
mod snapshot_delay;
mod unpublished;

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_config::{InvalidConfig, RunningConfig, Settings, TopicConfig};
use milena_metadata::{Image, Partition as RegisteredPartition, Topic, dynamic};
use milena_metalog::{MetaEvent, MetaLog};
use milena_probe::{always, sometimes};
use milena_replica::{ActiveBrokers, Event, Leadership};
use milena_runtime::sync::{Mutex, Notify};
use milena_runtime::{Lane, Runtime, select};
use milena_types::{HighWatermark, Offset, Timestamp, TopicId, TopicIdPartition, TopicPartition};

use crate::broker_config::BrokerConfig;
use crate::coordinators::Coordinators;
use crate::log_directories::LogDirectories;
use crate::metadata_updates::snapshot_delay::SnapshotDelay;
use crate::metadata_updates::unpublished::Unpublished;
use crate::metadata_view::MetadataView;
use crate::partition::Partition;
use crate::partition::copying::CopyRules;
use crate::partition::metadata_changes::{MetadataChange, until_applied};
use crate::placement::assignments::DirectoryReports;
use crate::placement::deferred_logs::DeferredLogs;
use crate::placement::log_opening::LogOpening;
use crate::placement::reopen_schedule::ReopenSchedule;
use crate::placement::replica_moves::ReplicaMoves;
use crate::registration::Registration;
use crate::replication::fetchers::Fetchers;
use crate::replication::replica_repair;
use crate::replication_throttles::Throttles;
use crate::running_config;
use crate::snapshot::{Hosted, Snapshot};
use crate::tier::own_topics::keep_own_records;

/// Applies committed metadata.
pub(crate) struct MetadataUpdates {
    pub(crate) runtime: Runtime,
    pub(crate) config: Arc<BrokerConfig>,
    pub(crate) directories: LogDirectories,
    pub(crate) metadata: MetadataView,
    pub(crate) registration: Registration,
    pub(crate) throttles: Throttles,
    pub(crate) opening: Arc<LogOpening>,
    pub(crate) fetchers: Fetchers,
    pub(crate) moves: Arc<ReplicaMoves>,
    pub(crate) reports: Arc<DirectoryReports>,
    pub(crate) coordinators: Arc<Coordinators>,
    /// Locked while a snapshot is made and published.
    pub(crate) phase: Mutex<Phase>,
    /// Notified when an error of the disk has kept a queued log from opening.
    pub(crate) open_failed: Notify,
}

/// How far a stop of the broker has come.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    Running,
    /// No more metadata is applied, but the queued logs are still created and deleted.
    Draining,
    /// The logs are being closed, and nothing is published any more.
    Closed,
}

impl MetadataUpdates {
    /// Follows the metadata log from its beginning.
    ///
    /// Everything that was committed before this start is applied at once. Partitions must not
    /// become leader and follower in every past epoch, because their logs are newer than that.
    pub(crate) fn start(self: &Arc<MetadataUpdates>, metalog: &MetaLog) {
        let updates = self.clone();
        let metalog = metalog.clone();
        self.runtime
            .spawn(Lane::Data, "metadata-updates", async move {
                updates.follow(&metalog).await
            });
    }

    async fn follow(self: &Arc<MetadataUpdates>, metalog: &MetaLog) {
        let mut subscription = metalog.subscribe(Offset::ZERO);
        let mut new = Unpublished::default();
        // The offset up to which the log must be read before anything is published.
        let mut history_end = None;
        let mut workers = None;
        let mut reopening = ReopenSchedule::new(self.runtime.now().monotonic);
        let mut snapshot_delay = SnapshotDelay::default();
        // The time of the newest record, if the image has changed since the last update.
        let mut appended_at = None;

        loop {
            select! {
                event = subscription.next() => match event {
                    Some(MetaEvent::Committed {
                        base_offset, last_offset, records, append_time, ..
                    }) => {
                        new.apply(base_offset, &records);
                        new.image.skip_to(last_offset.next());
                        if !records.is_empty() {
                            appended_at = Some(append_time);
                        }
                    }
                    Some(MetaEvent::Snapshot { id, records, .. }) => new.restore(&records, id.end),
                    Some(MetaEvent::Leadership(_)) => continue,
                    // The metadata log has stopped, and reports the reason itself.
                    None => return,
                },
                () = self.open_failed.notified() => {
                    reopening.failed(self.runtime.now().monotonic);
                    continue;
                }
                // Logs that a disk error kept from opening are tried again: they count as changed.
                () = self.runtime.sleep_until(reopening.next()), if history_end.is_some() => {
                    let offline = self.remove_offline().await;
                    reopening.reached(self.runtime.now().monotonic, !offline.is_empty());
                    if offline.is_empty() {
                        continue;
                    }
                    new.partitions.extend(offline);
                }
            }

            // The history ends at the high watermark that the leader reported, not at the end of
            // the local log: all of it must be known before a log is taken for a stray one.
            let high_watermark = metalog
                .known_high_watermark()
                .map(HighWatermark::offset)
                .expect("committed records are below the high watermark");

            // The history includes this registration, whose offset is the broker epoch, and so all
            // partitions that moved to other brokers before it.
            let registered = Offset(self.registration.epoch().get()).next();
            let end = *history_end.get_or_insert(high_watermark.max(registered));
            if new.image.next_offset() < end || new.image.in_transaction() {
                continue;
            }

            let mut deferred = None;
            if workers.is_none() {
                let (started, logs) = self.prepare_directories(&new.image, new.deleted()).await;
                workers = Some(started);
                deferred = Some(logs);
            }

            let changed = self
                .publish(&mut new, metalog.kraft_version(), deferred)
                .await;
            workers
                .as_ref()
                .expect("the first update starts them")
                .start_ready();

            if let Some(append_time) = appended_at.take() {
                self.offer_snapshot(metalog, &new.image, append_time, &mut snapshot_delay)
                    .await;
            }

            if self.has_logs_to_retry(&changed).await {
                reopening.failed(self.runtime.now().monotonic);
            }
        }
    }

    /// Offers the published `image` to the metadata log if a snapshot is due.
    async fn offer_snapshot(
        &self,
        metalog: &MetaLog,
        image: &Image,
        append_time: Timestamp,
        delay: &mut SnapshotDelay,
    ) {
        // A broker that stops deletes no more logs.
        if !metalog.is_snapshot_due() || *self.phase.lock().await != Phase::Running {
            *delay = SnapshotDelay::default();
            return;
        }

        let has_deletions = self
            .metadata
            .log_queue()
            .with(|queue| queue.has_deletions())
            .await;
        sometimes!(
            "a snapshot of the metadata was due while logs were deleted",
            has_deletions
        );
        if delay.allows(has_deletions, self.runtime.now().monotonic) {
            let state = image.clone();
            metalog.offer_snapshot(state.next_offset(), append_time, move || state.to_records());
        }
    }

    /// Waits for an update that is under way, and prevents further ones. Then waits for the logs
    /// that are being created or deleted: the next start would keep an undeleted one as a stray.
    pub(crate) async fn close(&self) {
        *self.phase.lock().await = Phase::Draining;
        self.metadata
            .until_log_queue(|queue| !queue.has_changes())
            .await;
        *self.phase.lock().await = Phase::Closed;
    }

    /// Whether an error of the disk has kept the log of one of `partitions` from opening.
    async fn has_logs_to_retry(&self, partitions: &BTreeSet<TopicIdPartition>) -> bool {
        let snapshot = self.metadata.snapshot().await;
        partitions
            .iter()
            .filter_map(|id| snapshot.hosted.get(id))
            .any(can_retry)
    }

    /// Removes the partitions that had an error of the disk from the snapshot, so that they are
    /// opened again, and returns them.
    async fn remove_offline(&self) -> Vec<TopicIdPartition> {
        let _updating = self.phase.lock().await;
        let snapshot = self.metadata.snapshot().await;
        let mut next = (*snapshot).clone();
        let mut offline = Vec::new();
        for (id, hosted) in &snapshot.hosted {
            if can_retry(hosted) {
                next.hosted.remove(id);
                offline.push(*id);
            }
        }

        if !offline.is_empty() {
            sometimes!("a partition out of service was tried again");
            self.metadata.publish(next).await;
        }
        offline
    }

    /// Makes this node behave as `new` says, and then shows it to clients. Only the first update
    /// has `deferred`. Returns the partitions that have changed.
    async fn publish(
        &self,
        new: &mut Unpublished,
        kraft_version: i16,
        deferred: Option<DeferredLogs>,
    ) -> BTreeSet<TopicIdPartition> {
        let phase = self.phase.lock().await;
        if *phase != Phase::Running {
            return BTreeSet::new();
        }

        let server = &self.config.server;
        let before = self.metadata.snapshot().await;
        let config = running_config::after(server, &before, &new.image);
        if !Arc::ptr_eq(&config, &before.config) {
            let producers = &self.opening.services.producer_memory;
            producers.resize(config.producer_entries_max);

            // Topics inherit from the settings of the broker.
            new.note_all_topics();
        }

        let image = &new.image;
        let topics = std::mem::take(&mut new.topics);
        let mut next = Snapshot {
            image: image.clone(),
            kraft_version,
            group_settings: running_config::of_groups(&before, image, &config),
            config,
            fetch_rules_end: new.fetch_rules_end,
            ..(*before).clone()
        };
        apply_active_brokers(image, &mut next).await;
        self.configure(&next.config).await;
        self.update_settings(&topics, &before, &mut next);

        let mut changed = next.changed_partitions(&before);
        changed.append(&mut new.partitions);
        reset_topic_hashes(&self.runtime, &changed, &before, &mut next);

        // Replicas are removed before any log is queued, since a new log may need the name of a
        // removed one.
        let mut leaving = self.leaving_replicas(&changed, &before, &next);
        let damaged =
            replica_repair::give_up_damaged(server.node_id, &self.directories, &changed, &mut next);
        leaving.extend(damaged.await);

        let mut busy = Vec::new();
        for (name, id) in leaving {
            busy.extend(self.remove_replica(name, id, &before, &mut next).await);
        }

        match deferred {
            Some(deferred) => self.open_at_start(&changed, &deferred, &mut next).await,
            None => self.queue_missing(&changed, &before, &mut next),
        }

        for id in &changed {
            if let Some(partition) = next.open_partition(*id)
                && self.apply_to_partition(partition, &next).await
            {
                busy.push(partition.clone());
            }
        }
        until_applied(&self.runtime, &busy).await;

        let mut deleted = Vec::new();
        for id in &topics {
            if image.topic_by_id(*id).is_none()
                && let Some(topic) = before.image.topic_by_id(*id)
            {
                deleted.push((topic.name.clone(), *id));
            }
        }
        self.coordinators.apply(&next, &deleted).await;

        always!(
            next.settings.len() == image.topic_count(),
            "every topic of the image has settings"
        );
        self.metadata.publish(next).await;

        let published = self.metadata.snapshot().await;
        for id in &changed {
            self.reports.check_partition(*id, &published);
        }
        changed
    }

    /// Gives `topics` the settings that are in effect in `next`.
    fn update_settings(&self, topics: &BTreeSet<TopicId>, before: &Snapshot, next: &mut Snapshot) {
        let image = &next.image;
        let defaults = &next.config.settings;

        // Topics without settings of their own share one value.
        let mut inherited = None;
        for id in topics {
            let Some(topic) = image.topic_by_id(*id) else {
                next.settings.remove(id);
                continue;
            };

            let make = || Arc::new(self.topic_settings(topic, image, &before.image, defaults));
            let in_effect = if image.topic_overrides(topic.name.as_str()).is_empty() {
                inherited.get_or_insert_with(make).clone()
            } else {
                make()
            };
            next.settings.insert(*id, in_effect);
        }
    }

    /// Passes the dynamic settings to the parts that do not read them from a snapshot. Partitions
    /// get theirs afterwards, since every change of a setting counts as a change of all topics.
    async fn configure(&self, config: &RunningConfig) {
        self.throttles.configure(&config.settings).await;
        self.directories
            .cordon(config.settings.value("cordoned.log.dirs").list());
        self.opening.settings.configure(config);
    }

    /// Tells `partition` its settings and its leader. Returns true if it was busy and applies the
    /// change later.
    async fn apply_to_partition(&self, partition: &Arc<Partition>, next: &Snapshot) -> bool {
        let id = partition.id;
        let registered = next
            .image
            .partition(id.topic_id, id.partition)
            .expect("a hosted partition is in the image");
        let settings = next
            .settings
            .get(&id.topic_id)
            .expect("every topic of the image has settings");

        let event = self.leadership_event(registered);
        self.fetchers.assign(partition, next).await;
        if matches!(event, Event::Follow { .. }) {
            partition.note_following().await;
        }

        let change = MetadataChange {
            settings: self.opening.settings.with(settings, id.partition),
            copy: CopyRules::of(&next.image, id),
            elr: registered.elr.clone(),
            event,
        };
        partition.apply_or_defer(change).await
    }

    fn leadership_event(&self, registered: &RegisteredPartition) -> Event {
        if registered.leader == Some(self.registration.node_id) {
            Event::BecomeLeader(Leadership {
                leader_epoch: registered.leader_epoch,
                partition_epoch: registered.partition_epoch,
                replicas: registered.replicas.clone(),
                isr: registered.isr.clone(),
            })
        } else {
            Event::Follow {
                leader_epoch: registered.leader_epoch,
                leader: registered.leader,
            }
        }
    }

    /// The settings in effect for `topic`: its own, and `settings` of this node for the others.
    /// Logs those that are ignored if they are new since the image `before`.
    fn topic_settings(
        &self,
        topic: &Topic,
        image: &Image,
        before: &Image,
        settings: &Settings,
    ) -> TopicConfig {
        let name = topic.name.as_str();
        let own = image.topic_overrides(name);
        let defaults = dynamic(image, self.registration.node_id);
        let mut stored = TopicConfig::stored(settings, defaults, own);
        keep_own_records(name, &mut stored);

        let is_known =
            before.topic_by_id(topic.id).is_some() && before.topic_overrides(name) == own;
        if is_known {
            return stored.config;
        }

        for problem in &stored.problems {
            match problem {
                InvalidConfig::UnknownKey(key) => {
                    tracing::info!(topic = %name, %key, "an unknown topic setting is ignored");
                }
                problem => {
                    tracing::warn!(
                        topic = %name,
                        %problem,
                        "a topic setting cannot be applied unchanged"
                    )
                }
            }
        }

        if stored.config.deletes_nothing {
            tracing::warn!(
                topic = %name,
                "no records are deleted or compacted, because a setting for that cannot be read"
            );
        }

        stored.config
    }

    /// The replicas among `changed` that must leave this node with `next`: the topic was
    /// deleted, or the partition moved to other brokers, which have all committed records
    /// (KIP-455). Their logs are deleted before another topic can have their name (L18).
    fn leaving_replicas(
        &self,
        changed: &BTreeSet<TopicIdPartition>,
        before: &Snapshot,
        next: &Snapshot,
    ) -> Vec<(TopicPartition, TopicIdPartition)> {
        let mut leaving = Vec::new();
        for &id in changed {
            if !next.has_replica(id) {
                continue;
            }

            let earlier = before.image.topic_by_id(id.topic_id);
            let earlier = earlier.expect("a replica on this node is in the image");
            let name = TopicPartition {
                topic: earlier.name.clone(),
                partition: id.partition,
            };
            match next.image.partition(earlier.id, id.partition) {
                Some(registered) if registered.replicas.contains(&self.registration.node_id) => {
                    continue;
                }
                Some(_) => {
                    sometimes!("a partition went to other brokers");
                    tracing::info!(
                        partition = %name,
                        "the partition moved to other brokers, and is deleted here"
                    );
                }
                None => sometimes!("a partition was deleted"),
            }
            leaving.push((name, id));
        }

        leaving
    }
}

fn can_retry(hosted: &Hosted) -> bool {
    matches!(hosted, Hosted::Offline { can_retry: true })
}

/// Forgets the hashes of the topics with `changed` partitions, or all if a broker has a new rack.
fn reset_topic_hashes(
    runtime: &Runtime,
    changed: &BTreeSet<TopicIdPartition>,
    before: &Snapshot,
    next: &mut Snapshot,
) {
    let mut topics: BTreeSet<TopicId> = changed.iter().map(|id| id.topic_id).collect();
    let [old_racks, new_racks] = [&before.image, &next.image].map(|image| {
        image
            .brokers()
            .filter_map(|broker| Some((broker.id, broker.rack.as_ref()?)))
    });
    if old_racks.ne(new_racks) {
        topics.extend(next.topic_hashes.keys());
    }

    for id in topics {
        if next.image.topic_by_id(id).is_some() {
            next.topic_hashes.insert(id, runtime.shared(None));
        } else {
            next.topic_hashes.remove(&id);
        }
    }
}

/// Tells the partitions which brokers are active, if that has changed.
async fn apply_active_brokers(image: &Image, next: &mut Snapshot) {
    let active = image.brokers().filter(|broker| broker.is_active());
    let active: ActiveBrokers = active.map(|broker| (broker.id, broker.epoch)).collect();
    if active == *next.active {
        return;
    }

    next.active = Arc::new(active);
    for hosted in next.hosted.values() {
        if let Hosted::Online(partition) = hosted {
            partition.change_active_brokers(next.active.clone()).await;
        }
    }
}
