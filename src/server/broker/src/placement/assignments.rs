//! Reports the log directory of each replica to the controller where the metadata has another one
//! or none (KIP-858). When a directory fails, the controller moves leadership only of the replicas
//! that it knows to be there. A replica with an empty log must never become leader while others may
//! have its records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_machine::exponential_backoff;
use milena_metadata::{Partition as RegisteredPartition, Reply, Request, Topic, directory};
use milena_probe::sometimes;
use milena_runtime::{Lane, Runtime};
use milena_types::{DirectoryId, ErrorCode, Offset, TopicIdPartition};
use milena_wire::messages::assign_replicas_to_dirs_request::{
    AssignReplicasToDirsRequest, DirectoryData, PartitionData, TopicData,
};

use crate::controller::client::ControllerClient;
use crate::log_directories::LogDirectories;
use crate::metadata_view::MetadataView;
use crate::partition::Partition;
use crate::partition::condition::Completeness;
use crate::partition::report_queue::ReportQueue;
use crate::placement::damaged_replicas;
use crate::placement::log_placement::NOT_SERVING;
use crate::registration::Registration;
use crate::snapshot::{Hosted, Snapshot};

/// The first wait after a request that failed. It doubles with each failure.
const RETRY: Duration = Duration::from_millis(50);
/// The longest wait after a request that failed.
const RETRY_MAX: Duration = Duration::from_secs(5);

/// Reports the log directories of replicas.
pub(crate) struct DirectoryReports {
    pub(crate) runtime: Runtime,
    /// The partitions to check.
    pub(crate) queue: ReportQueue<()>,
    pub(crate) metadata: MetadataView,
    pub(crate) controller: ControllerClient,
    pub(crate) registration: Registration,
    pub(crate) directories: LogDirectories,
}

impl DirectoryReports {
    /// Queues the partitions of `topic` on this node whose directory differs from the one in
    /// `snapshot`.
    pub(crate) fn check(&self, topic: &Topic, snapshot: &Snapshot) {
        for index in topic.partitions.keys() {
            let id = TopicIdPartition {
                topic_id: topic.id,
                partition: *index,
            };
            self.check_partition(id, snapshot);
        }
    }

    /// As [`DirectoryReports::check`], for one partition.
    pub(crate) fn check_partition(&self, id: TopicIdPartition, snapshot: &Snapshot) {
        if self.directory_to_report(snapshot, id).is_some() {
            self.queue.add(id, ());
        }
    }

    /// The directory id to report for the replica `id`; `None` if the metadata has it already.
    fn directory_to_report(
        &self,
        snapshot: &Snapshot,
        id: TopicIdPartition,
    ) -> Option<DirectoryId> {
        if !snapshot.image.supports_directories() {
            return None;
        }

        let registered = snapshot
            .image
            .topic_by_id(id.topic_id)?
            .partition(id.partition)?;

        // a replica that was removed by a reassignment is about to be deleted here
        let in_metadata = registered.directory_of(self.registration.node_id)?;
        let partition = match snapshot.hosted.get(&id)? {
            Hosted::Online(partition) => partition,
            // The report lets another replica lead. Without one it is of no use.
            Hosted::Offline { .. } if registered.replicas.len() <= 1 => return None,
            Hosted::Offline { .. } => {
                let current = self.directory_of_offline(in_metadata);
                return (current != in_metadata).then_some(current);
            }
        };

        // The controller has chosen this replica although it knew of the loss, because all logs are
        // gone or an operator has asked. Stepping back would leave the partition without a leader.
        if in_metadata == directory::EMPTIED && self.leads(registered, snapshot) {
            partition.note_elected();
        }

        let node = self.registration.node_id;
        let current = if self.has_lost_log(partition, registered, snapshot) {
            directory::EMPTIED
        } else if damaged_replicas::steps_back(node, partition, registered, snapshot) {
            damaged_replicas::report(node, &self.directories, partition, registered, in_metadata)
        } else {
            partition.directory_id()
        };

        // An earlier report may still arrive, and must not be the last one.
        let last_report = partition.condition().reported_directory;
        let differs_from_last_report = last_report.is_some_and(|reported| reported != current);
        (current != in_metadata || differs_from_last_report).then_some(current)
    }

    /// The directory id to report for a replica whose log did not open. The report keeps the
    /// directory that is `in_metadata`, whether that is online or not.
    fn directory_of_offline(&self, in_metadata: DirectoryId) -> DirectoryId {
        if in_metadata.is_reserved() {
            directory::LOST
        } else if self.directories.online_ids().contains(&in_metadata) {
            directory::withheld(in_metadata)
        } else {
            in_metadata
        }
    }

    /// Whether the log that the metadata counts on was gone at the start. False for a replica that
    /// was made leader since.
    fn has_lost_log(
        &self,
        partition: &Partition,
        registered: &RegisteredPartition,
        snapshot: &Snapshot,
    ) -> bool {
        if self.leads(registered, snapshot) {
            return false;
        }

        partition.condition().completeness == Completeness::LogLost
    }

    /// Whether this process leads, and not only an earlier one.
    fn leads(&self, registered: &RegisteredPartition, snapshot: &Snapshot) -> bool {
        registered.leader == Some(self.registration.node_id) && self.is_registered_in(snapshot)
    }

    /// Whether `snapshot` contains the current registration of this broker, and not an earlier one.
    fn is_registered_in(&self, snapshot: &Snapshot) -> bool {
        let known = snapshot.image.broker(self.registration.node_id);
        known.is_some_and(|known| known.epoch == self.registration.epoch() && known.is_active())
    }

    /// Reports the logs that are gone, before the controller makes this broker a leader. Returns
    /// whether the controller knows all.
    pub(crate) async fn report_lost_logs(&self) -> bool {
        let snapshot = self.metadata.snapshot().await;
        // Before any metadata is published, it is unknown which logs should be here.
        if snapshot.image.next_offset() == Offset::ZERO {
            return false;
        }

        let mut lost = BTreeMap::new();
        for id in snapshot.hosted.keys() {
            if self.directory_to_report(&snapshot, *id) == Some(directory::EMPTIED) {
                lost.insert(*id, directory::EMPTIED);
            }
        }
        if lost.is_empty() {
            return true;
        }

        match self.send(&snapshot, &lost).await {
            Some(ErrorCode::None) => true,
            Some(ErrorCode::StaleBrokerEpoch) | None => false,
            Some(error) if error.is_retriable() => false,
            Some(error) => {
                // a controller of another implementation; retries would not help
                let error = error.name();
                tracing::warn!(
                    error,
                    "logs are missing, and the controller does not accept the report"
                );
                true
            }
        }
    }

    /// Whether the directory of the replica `id` can be reported now. If a new disk left a replica
    /// empty that was the last leader, Kafka elects it again, and the others truncate their logs.
    /// Here it is reported only after another replica was elected.
    async fn can_report(&self, snapshot: &Snapshot, id: TopicIdPartition) -> bool {
        let topic = snapshot.image.topic_by_id(id.topic_id);
        let Some(registered) = topic.and_then(|topic| topic.partition(id.partition)) else {
            return false;
        };
        let Some(partition) = snapshot.open_partition(id) else {
            return true;
        };

        let node = self.registration.node_id;
        let has_leader = match registered.leader {
            // Metadata from before the current registration may still name this node as the leader.
            // After the registration, only an operator makes this replica leader.
            Some(leader) if leader == node => self.is_registered_in(snapshot),
            leader => leader.is_some(),
        };
        let would_lead_empty = !has_leader
            && registered.replicas.len() != 1
            && self.is_emptied(partition, registered).await;
        sometimes!(
            "a replica that a new disk left empty was kept from leading",
            would_lead_empty
        );

        let in_metadata = registered
            .directory_of(node)
            .unwrap_or(directory::UNASSIGNED);
        // `resolve` changes only the id of a replica that was reported as withheld.
        let was_not_serving = NOT_SERVING.contains(&in_metadata)
            || self.directories.resolve(in_metadata) != in_metadata;

        // A replaced log is reported as serving only after it has caught up.
        let is_catching_up = partition.is_recreated
            && registered.leader != Some(node)
            && partition.condition().completeness.is_behind();
        let would_serve_early = was_not_serving && is_catching_up;

        !would_lead_empty && !would_serve_early
    }

    /// Whether `partition` is empty because its earlier directory is gone.
    async fn is_emptied(&self, partition: &Partition, registered: &RegisteredPartition) -> bool {
        let in_metadata = registered
            .directory_of(self.registration.node_id)
            .unwrap_or(directory::UNASSIGNED);
        let resolved = self.directories.resolve(in_metadata);
        let exists = self
            .directories
            .all()
            .iter()
            .any(|directory| directory.id() == resolved);

        // A reserved id names no directory, so only the log itself can tell, or the report of an earlier
        // process. A log that an operator has put back since is not empty.
        let is_gone = if in_metadata.is_reserved() {
            partition.is_recreated || in_metadata == directory::EMPTIED
        } else {
            !exists
        };
        if !is_gone {
            return false;
        }

        let log_end = partition.view().await.log_end_offset.offset();
        log_end == Offset::ZERO
    }

    /// Starts the task that sends the reports.
    pub(crate) fn start(self: &Arc<DirectoryReports>) {
        let reports = self.clone();
        self.runtime
            .spawn(Lane::Control, "assign-directories", async move {
                reports.run().await
            });
    }

    async fn run(&self) {
        let mut failures = 0;
        loop {
            let waiting = self.queue.next().await;

            // This snapshot is at least as new as the one that was checked. What cannot be reported
            // yet is checked again with the next one.
            let snapshot = self.metadata.snapshot().await;
            let mut assigned = BTreeMap::new();
            for id in waiting.into_keys() {
                if let Some(directory) = self.directory_to_report(&snapshot, id)
                    && self.can_report(&snapshot, id).await
                {
                    assigned.insert(id, directory);
                }
            }

            if assigned.is_empty() || self.send(&snapshot, &assigned).await == Some(ErrorCode::None)
            {
                failures = 0;
                continue;
            }

            sometimes!("the controller was told of directories again");
            let unsent = assigned.into_keys().map(|id| (id, ())).collect();
            self.queue.put_back(unsent);

            let backoff = exponential_backoff(RETRY, RETRY_MAX, failures);
            self.runtime.sleep(backoff).await;
            failures = failures.saturating_add(1);
        }
    }

    /// Sends a request and returns the controller's error code; `None` if there was no answer.
    /// Errors of single partitions are ignored: they mean that the metadata has changed, and the
    /// next snapshot is checked anyway. The reports are about the logs in `snapshot`, and are left
    /// out for logs that are being replaced since.
    async fn send(
        &self,
        snapshot: &Snapshot,
        assigned: &BTreeMap<TopicIdPartition, DirectoryId>,
    ) -> Option<ErrorCode> {
        let mut reported = BTreeMap::new();
        for (id, directory) in assigned {
            let is_being_replaced = match snapshot.hosted.get(id) {
                Some(Hosted::Online(partition)) => {
                    let may_report = partition.begin_report(*directory).await;
                    !may_report
                }
                _ => false,
            };
            sometimes!(
                "a log that was being discarded was not reported",
                is_being_replaced
            );
            if !is_being_replaced {
                reported.insert(*id, *directory);
            }
        }

        if reported.is_empty() {
            return Some(ErrorCode::None);
        }

        let request = Request::AssignDirectories(self.request(&reported));
        let committed = self.controller.send(request).await.ok()?;
        let Reply::AssignDirectories(reply) = committed.reply else {
            return None;
        };

        Some(ErrorCode::from_wire(reply.error_code).unwrap_or(ErrorCode::UnknownServerError))
    }

    fn request(
        &self,
        assigned: &BTreeMap<TopicIdPartition, DirectoryId>,
    ) -> AssignReplicasToDirsRequest {
        let mut directories: BTreeMap<DirectoryId, Vec<TopicData>> = BTreeMap::new();
        for (id, directory) in assigned {
            let topics = directories.entry(*directory).or_default();
            let partition = PartitionData {
                partition_index: id.partition.get(),
                ..Default::default()
            };

            match topics.last_mut() {
                Some(last) if last.topic_id == id.topic_id => last.partitions.push(partition),
                _ => topics.push(TopicData {
                    topic_id: id.topic_id,
                    partitions: vec![partition],
                    ..Default::default()
                }),
            }
        }

        let directories = directories.into_iter().map(|(id, topics)| DirectoryData {
            id,
            topics,
            ..Default::default()
        });
        AssignReplicasToDirsRequest {
            broker_id: self.registration.node_id.get(),
            broker_epoch: self.registration.epoch().get(),
            directories: directories.collect(),
            ..Default::default()
        }
    }
}
