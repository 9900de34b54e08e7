//! Asks the controller for the ISR changes that leaders on this node want (AlterPartition), with
//! one request at a time. Every partition gets an answer, because without one it asks for no
//! further change.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_metadata::{Reply, Request};
use milena_probe::{always, sometimes};
use milena_replica::{Alteration, Altered};
use milena_runtime::{Lane, Runtime};
use milena_types::{
    BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, PartitionEpoch, PartitionIndex, TopicIdPartition,
};
use milena_wire::messages::alter_partition_request::{
    AlterPartitionRequest, BrokerState, PartitionData, TopicData,
};
use milena_wire::messages::alter_partition_response::{
    AlterPartitionResponse, PartitionData as PartitionAltered,
};

use crate::controller::client::ControllerClient;
use crate::metadata_view::MetadataView;
use crate::partition::report_queue::ReportQueue;
use crate::registration::Registration;
use crate::snapshot::Snapshot;

/// The wait after a request with errors, most of which are temporary.
const RETRY: Duration = Duration::from_millis(50);

/// How long a leader waits for the metadata with a smaller ISR. Afterwards the request counts as
/// failed.
const METADATA_TIMEOUT: Duration = Duration::from_secs(1);

type Changes = BTreeMap<TopicIdPartition, Alteration>;
type Outcome = Result<Altered, ErrorCode>;
type Outcomes = BTreeMap<TopicIdPartition, Outcome>;

/// Sends the ISR changes.
pub(crate) struct IsrChanges {
    pub(crate) runtime: Runtime,
    /// The changes that leaders want.
    pub(crate) queue: ReportQueue<Alteration>,
    pub(crate) metadata: MetadataView,
    pub(crate) controller: ControllerClient,
    pub(crate) registration: Registration,
}

impl IsrChanges {
    /// Starts the task.
    pub(crate) fn start(self) {
        self.runtime
            .clone()
            .spawn(Lane::Control, "alter-partition", async move {
                loop {
                    let changes = self.queue.next().await;
                    let has_errors = self.send(changes).await;
                    if has_errors {
                        self.runtime.sleep(RETRY).await;
                    }
                }
            });
    }

    /// Sends `changes` and tells the partitions the result. Returns whether any of them failed.
    async fn send(&self, changes: Changes) -> bool {
        let request = self.request(&changes);
        let before = self.metadata.snapshot().await;
        let shrinks_isr = changes
            .iter()
            .any(|(id, change)| shrinks(&before, id, change));
        let answered = self.alter_partitions(request, shrinks_isr).await;

        let snapshot = self.metadata.snapshot().await;
        let mut has_errors = false;
        for (id, change) in changes {
            let outcome = match &answered {
                Ok(outcomes) => outcomes
                    .get(&id)
                    .cloned()
                    .unwrap_or(Err(ErrorCode::UnknownServerError)),
                Err(code) => Err(*code),
            };
            has_errors |= outcome.is_err();

            if let Some(partition) = snapshot.open_partition(id) {
                if outcome.is_err() {
                    partition.services.counters.failed_isr_updates.inc();
                }

                tracing::debug!(
                    partition = %partition.name,
                    isr = ?change.isr,
                    ?outcome,
                    "alter partition"
                );
                partition
                    .isr_change_answered(change.partition_epoch, outcome)
                    .await;
            }
        }

        has_errors
    }

    /// Sends `request` to the controller. Fails if the request as a whole has failed.
    async fn alter_partitions(
        &self,
        request: AlterPartitionRequest,
        shrinks_isr: bool,
    ) -> Result<Outcomes, ErrorCode> {
        // The controller compares the size of the ISR with its own `min.insync.replicas`. The
        // leader must know that value before it continues with a smaller ISR, so it waits for the
        // metadata that contains the change.
        let timeout = if shrinks_isr {
            METADATA_TIMEOUT
        } else {
            Duration::ZERO
        };

        let request = Request::AlterPartition(request);
        let Ok(changed) = self.controller.change(None, request, timeout).await else {
            sometimes!("an alteration found no controller");
            return Err(ErrorCode::NetworkException);
        };
        if shrinks_isr && !changed.is_in_metadata {
            return Err(ErrorCode::NetworkException);
        }

        match changed.reply {
            Reply::AlterPartition(response) => outcomes(&response),
            _ => Err(ErrorCode::UnknownServerError),
        }
    }

    fn request(&self, changes: &Changes) -> AlterPartitionRequest {
        let mut topics: Vec<TopicData> = Vec::new();
        for (id, change) in changes {
            let state = |(node, epoch): &(NodeId, BrokerEpoch)| BrokerState {
                broker_id: node.get(),
                broker_epoch: epoch.get(),
                ..Default::default()
            };

            let data = PartitionData {
                partition_index: id.partition.get(),
                leader_epoch: change.leader_epoch.get(),
                partition_epoch: change.partition_epoch.get(),
                new_isr_with_epochs: change.isr.iter().map(state).collect(),
                // after an unclean election this leader has nothing to recover before it serves
                // (KIP-704)
                leader_recovery_state: 0,
                ..Default::default()
            };

            match topics.last_mut() {
                Some(last) if last.topic_id == id.topic_id => last.partitions.push(data),
                _ => topics.push(TopicData {
                    topic_id: id.topic_id,
                    partitions: vec![data],
                    ..Default::default()
                }),
            }
        }

        always!(topics.iter().all(|topic| !topic.partitions.is_empty()));
        AlterPartitionRequest {
            broker_id: self.registration.node_id.get(),
            broker_epoch: self.registration.epoch().get(),
            topics,
            ..Default::default()
        }
    }
}

/// Whether a change makes the ISR smaller than in the metadata.
fn shrinks(snapshot: &Snapshot, id: &TopicIdPartition, wanted: &Alteration) -> bool {
    let topic = snapshot.image.topic_by_id(id.topic_id);
    topic
        .and_then(|topic| topic.partition(id.partition))
        .is_none_or(|known| known.isr.len() > wanted.isr.len())
}

fn outcomes(response: &AlterPartitionResponse) -> Result<Outcomes, ErrorCode> {
    check(response.error_code)?;

    let mut outcomes = BTreeMap::new();
    for topic in &response.topics {
        for partition in &topic.partitions {
            let id = TopicIdPartition {
                topic_id: topic.topic_id,
                partition: PartitionIndex(partition.partition_index),
            };
            outcomes.insert(id, outcome(partition));
        }
    }
    Ok(outcomes)
}

fn outcome(partition: &PartitionAltered) -> Outcome {
    check(partition.error_code)?;
    Ok(Altered {
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        partition_epoch: PartitionEpoch(partition.partition_epoch),
        isr: partition.isr.iter().copied().map(NodeId).collect(),
    })
}

fn check(code: i16) -> Result<(), ErrorCode> {
    match ErrorCode::from_wire(code) {
        Some(ErrorCode::None) => Ok(()),
        Some(code) => Err(code),
        None => Err(ErrorCode::UnknownServerError),
    }
}
