//! Applies committed metadata to this node. Steps for new records:
//! 1. apply them to the image;
//! 2. queue the logs that must be created or deleted (`log_changes.rs`);
//! 3. tell each partition its settings and its leader;
//! 4. start and stop the coordinators;
//! 5. publish the new snapshot. By then the partitions behave as it says.
//!
//! Only the first update waits for disks. If a later one did, one disk that hangs, or one large new
//! topic, would keep all partitions from learning their leaders. For logs in use an update waits
//! only briefly (`partition/metadata_changes.rs`). It never publishes a part of a metadata
//! transaction.

mod log_changes;
mod log_workers;

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_config::{InvalidConfig, RunningConfig, Settings, TopicConfig};
use milena_metadata::{ConfigResource, Image, Partition as RegisteredPartition, Topic, dynamic};
use milena_metalog::{MetaEvent, MetaLog};
use milena_probe::{always, sometimes};
use milena_replica::{ActiveBrokers, Event, Leadership};
use milena_runtime::sync::{Mutex, Notify};
use milena_runtime::{Lane, Runtime, select};
use milena_types::{HighWatermark, Offset, Timestamp, TopicId, TopicIdPartition, TopicPartition};
use milena_wire::metadata_record::MetadataRecord;

use crate::broker_config::BrokerConfig;
use crate::coordinators::Coordinators;
use crate::log_directories::LogDirectories;
use crate::metadata_view::MetadataView;
use crate::partition::Partition;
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

/// The metadata that was read from the log and is not published yet.
#[derive(Default)]
struct Unpublished {
    image: Image,
    /// The topics that may have changed.
    changed: BTreeSet<TopicId>,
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

        loop {
            select! {
                event = subscription.next() => match event {
                    Some(MetaEvent::Committed {
                        base_offset, last_offset, records, append_time, ..
                    }) => {
                        new.apply(base_offset, &records);
                        new.image.skip_to(last_offset.next());
                        if !records.is_empty() {
                            self.offer_snapshot(metalog, &new.image, append_time);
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
                // Logs that a disk error kept from opening are tried again: their topics count as
                // changed.
                () = self.runtime.sleep_until(reopening.next()), if history_end.is_some() => {
                    let topics = self.remove_offline().await;
                    reopening.reached(self.runtime.now().monotonic, !topics.is_empty());
                    if topics.is_empty() {
                        continue;
                    }
                    new.changed.extend(topics);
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

            let changed = std::mem::take(&mut new.changed);
            self.publish(
                &new.image,
                metalog.kraft_version(),
                changed.clone(),
                deferred,
            )
            .await;
            workers
                .as_ref()
                .expect("the first update starts them")
                .start_ready();

            if self.has_logs_to_retry(&changed).await {
                reopening.failed(self.runtime.now().monotonic);
            }
        }
    }

    /// Offers `image` to the metadata log if a snapshot is due.
    fn offer_snapshot(&self, metalog: &MetaLog, image: &Image, append_time: Timestamp) {
        // A controller offers its own state.
        if self.config.server.roles.controller || image.in_transaction() {
            return;
        }

        if metalog.is_snapshot_due() {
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

    /// Whether an error of the disk has kept a log of one of `topics` from opening.
    async fn has_logs_to_retry(&self, topics: &BTreeSet<TopicId>) -> bool {
        if topics.is_empty() {
            return false;
        }

        let snapshot = self.metadata.snapshot().await;
        for topic in topics
            .iter()
            .filter_map(|id| snapshot.image.topic_by_id(*id))
        {
            for index in topic.partitions.keys() {
                let id = TopicIdPartition {
                    topic_id: topic.id,
                    partition: *index,
                };
                if let Some(Hosted::Offline { can_retry: true }) = snapshot.hosted.get(&id) {
                    return true;
                }
            }
        }
        false
    }

    /// Removes the partitions that had an error of the disk from the snapshot, so that they are
    /// opened again. Returns their topics.
    async fn remove_offline(&self) -> BTreeSet<TopicId> {
        let _updating = self.phase.lock().await;
        let snapshot = self.metadata.snapshot().await;
        let can_retry = |hosted: &Hosted| matches!(hosted, Hosted::Offline { can_retry: true });
        let topics: BTreeSet<TopicId> = snapshot
            .hosted
            .iter()
            .filter(|(_, hosted)| can_retry(hosted))
            .map(|(id, _)| id.topic_id)
            .collect();

        if !topics.is_empty() {
            sometimes!("a partition out of service was tried again");
            let mut next = (*snapshot).clone();
            next.hosted.retain(|_, hosted| !can_retry(hosted));
            self.metadata.publish(next).await;
        }

        topics
    }

    /// Makes this node behave as `image` says, and then shows it to clients. Only the first update
    /// has `deferred`.
    async fn publish(
        &self,
        image: &Image,
        kraft_version: i16,
        changed: BTreeSet<TopicId>,
        deferred: Option<DeferredLogs>,
    ) {
        let phase = self.phase.lock().await;
        if *phase != Phase::Running {
            return;
        }

        let current = (*self.metadata.snapshot().await).clone();
        let mut next = Snapshot {
            image: image.clone(),
            kraft_version,
            ..current
        };
        apply_active_brokers(image, &mut next).await;

        let server = &self.config.server;
        let before = self.metadata.snapshot().await;
        next.config = running_config::after(server, &before, image);
        next.group_settings = running_config::of_groups(&before, image, &next.config);
        let config = next.config.clone();
        let settings = &config.settings;
        self.configure(&config).await;

        // Replicas are removed before any log is queued, since a new log may need the name of a
        // removed one.
        let mut leaving = Vec::new();
        // Topics without settings of their own share one value.
        let mut inherited = None;
        for id in &changed {
            if let Some(earlier) = before.image.topic_by_id(*id) {
                leaving.extend(self.leaving_replicas(earlier, &next));
            }

            match image.topic_by_id(*id) {
                Some(topic) => {
                    let make =
                        || Arc::new(self.topic_settings(topic, image, &before.image, settings));
                    let in_effect = if image.topic_overrides(topic.name.as_str()).is_empty() {
                        inherited.get_or_insert_with(make).clone()
                    } else {
                        make()
                    };
                    next.settings.insert(*id, in_effect);

                    let node = server.node_id;
                    let damaged =
                        replica_repair::give_up_damaged(node, &self.directories, topic, &mut next);
                    leaving.extend(damaged.await);
                }
                None => drop(next.settings.remove(id)),
            }
        }

        let mut busy = Vec::new();
        for (name, id) in leaving {
            busy.extend(self.remove_replica(name, id, &before, &mut next).await);
        }

        match deferred {
            Some(deferred) => self.open_at_start(&changed, &deferred, &mut next).await,
            None => self.queue_missing(&changed, &before, &mut next),
        }

        for topic in changed.iter().filter_map(|id| image.topic_by_id(*id)) {
            busy.extend(self.apply_to_partitions(topic, &next).await);
        }
        until_applied(&self.runtime, &busy).await;

        let mut deleted = Vec::new();
        for id in &changed {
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
        for topic in changed.iter().filter_map(|id| image.topic_by_id(*id)) {
            self.reports.check(topic, &published);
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

    /// Tells the partitions of `topic` on this node their settings and their leader. Returns those
    /// that were busy and apply the change later.
    async fn apply_to_partitions(&self, topic: &Topic, next: &Snapshot) -> Vec<Arc<Partition>> {
        let mut busy = Vec::new();
        for index in topic.partitions.keys() {
            let id = TopicIdPartition {
                topic_id: topic.id,
                partition: *index,
            };

            if let Some(Hosted::Online(partition)) = next.hosted.get(&id)
                && self.apply_to_partition(partition, next).await
            {
                busy.push(partition.clone());
            }
        }

        busy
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
            partition.state.with(|state| state.repair.follows()).await;
        }

        let change = MetadataChange {
            settings: self.opening.settings.with(settings, id.partition),
            gate: next.image.gate(id.topic_id, id.partition),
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

    /// The replicas of the topic `earlier` that must leave this node with `next`: the topic was
    /// deleted, or the partition moved to other brokers, which have all committed records
    /// (KIP-455). Their logs are deleted before another topic can have their name (L18).
    fn leaving_replicas(
        &self,
        earlier: &Topic,
        next: &Snapshot,
    ) -> Vec<(TopicPartition, TopicIdPartition)> {
        let mut leaving = Vec::new();
        for index in earlier.partitions.keys() {
            let id = TopicIdPartition {
                topic_id: earlier.id,
                partition: *index,
            };
            if !next.has_replica(id) {
                continue;
            }

            let name = TopicPartition {
                topic: earlier.name.clone(),
                partition: *index,
            };
            match next.image.partition(earlier.id, *index) {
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

impl Unpublished {
    fn apply(&mut self, base_offset: Offset, records: &[MetadataRecord]) {
        for (position, record) in (0..).zip(records) {
            self.image.apply(record, base_offset.plus(position));
            match record {
                MetadataRecord::Topic(topic) => {
                    self.changed.insert(topic.topic_id);
                }
                MetadataRecord::Partition(partition) => {
                    self.changed.insert(partition.topic_id);
                }
                MetadataRecord::PartitionChange(change) => {
                    self.changed.insert(change.topic_id);
                }
                MetadataRecord::RemoveTopic(topic) => {
                    self.changed.insert(topic.topic_id);
                }
                MetadataRecord::Config(config) if config.resource_type == ConfigResource::TOPIC => {
                    let topic = self.image.topic(&config.resource_name);
                    self.changed.extend(topic.map(|topic| topic.id));
                }
                MetadataRecord::Config(config) if config.resource_type == ConfigResource::COPY => {
                    self.changed
                        .extend(config.resource_name.parse::<TopicId>().ok());
                }
                // a setting of brokers, or the phase of a mirror, can apply to all topics
                MetadataRecord::Config(_) => self.all_changed(),
                // it changes partition epochs, which leaders must know
                MetadataRecord::ClearElr(_) => self.all_changed(),
                _ => {}
            }
        }
    }

    fn restore(&mut self, records: &[MetadataRecord], end: Offset) {
        let was_behind = self.image.next_offset() > Offset::ZERO;
        sometimes!(
            "a broker that was behind went on from a snapshot",
            was_behind
        );

        // Both the topics that are gone and those that are new have changed.
        self.all_changed();
        self.image = Image::restore(records, end);
        self.all_changed();
    }

    /// The changed topics that do not exist any more.
    fn deleted(&self) -> BTreeSet<TopicId> {
        let changed = self.changed.iter().copied();
        changed
            .filter(|id| self.image.topic_by_id(*id).is_none())
            .collect()
    }

    fn all_changed(&mut self) {
        self.changed
            .extend(self.image.topics().map(|topic| topic.id));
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
