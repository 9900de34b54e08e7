//! Replaces damaged logs: once no committed record depends on a replica, its log is deleted, and a
//! new one is filled from the leader. `placement/damaged_replicas.rs` decides when a damaged
//! replica steps back.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use milena_probe::sometimes;
use milena_runtime::{Lane, Runtime};
use milena_types::{NodeId, TopicIdPartition, TopicPartition};

use crate::log_directories::LogDirectories;
use crate::metadata_view::MetadataView;
use crate::placement::assignments::DirectoryReports;
use crate::placement::damaged_replicas::can_be_deleted;
use crate::registration::Registration;
use crate::snapshot::{Hosted, Snapshot};

/// How often the log directory of each replica is compared with the metadata.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Starts a task that regularly looks for replicas whose log directory must be reported to the
/// controller (AssignReplicasToDirs). A damaged replica uses such a report to go offline, so a
/// report can become necessary without any change of the metadata.
pub(crate) fn start_checks(
    runtime: &Runtime,
    metadata: &MetadataView,
    registration: &Registration,
    reports: &Arc<DirectoryReports>,
) {
    let timer = runtime.clone();
    let metadata = metadata.clone();
    let registration = registration.clone();
    let reports = reports.clone();
    runtime.spawn(Lane::Control, "replica-repair", async move {
        while !registration.is_stopping() {
            timer.sleep(CHECK_INTERVAL).await;
            let snapshot = metadata.snapshot().await;
            for topic in snapshot.image.topics() {
                reports.check(topic, &snapshot);
            }
        }
    });
}

/// Chooses the damaged replicas among `changed` that no committed record depends on, and returns
/// those whose open logs must be deleted. They are created again, empty, and filled from the leader.
pub(crate) async fn give_up_damaged(
    node: NodeId,
    directories: &LogDirectories,
    changed: &BTreeSet<TopicIdPartition>,
    next: &mut Snapshot,
) -> Vec<(TopicPartition, TopicIdPartition)> {
    let mut damaged = Vec::new();
    for &id in changed {
        let Some(registered) = next.image.partition(id.topic_id, id.partition) else {
            continue;
        };
        let is_here = registered.replicas.contains(&node);
        if !is_here || !can_be_deleted(node, directories, registered) {
            continue;
        }

        match next.hosted.get(&id) {
            Some(Hosted::Online(partition)) => {
                if !partition
                    .begin_replacement(registered.directory_of(node))
                    .await
                {
                    continue;
                }

                sometimes!("a corrupted log was rebuilt from the other replicas");
                tracing::warn!(
                    partition = %partition.name,
                    "the log is damaged, and is created again from the other replicas"
                );
                damaged.push((partition.name.clone(), id));
            }
            // The log could not be opened. Removing its entry makes the broker try again, and this
            // time it may replace a damaged log.
            Some(Hosted::Offline { can_retry: false }) => {
                next.hosted.remove(&id);
            }
            _ => {}
        }
    }

    damaged
}
