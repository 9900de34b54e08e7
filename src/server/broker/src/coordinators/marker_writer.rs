//! Writes the markers that end transactions in partitions of this broker.

use std::sync::Arc;

use milena_group::{Request, Transaction};
use milena_log::producers::NewMarker;
use milena_probe::sometimes;
use milena_replica::AckWait;
use milena_runtime::{Runtime, select};
use milena_types::internal_topics::CONSUMER_OFFSETS;
use milena_types::{ErrorCode, Instant, TopicIdPartition, TopicPartition};

use crate::coordinators::group_rules::GroupRules;
use crate::coordinators::topic_coordinators::TopicCoordinators;
use crate::fetch::purgatory::Expired;
use crate::metadata_view::{MetadataView, OPENING_WAIT};
use crate::partition::Partition;
use crate::partition::refused::Refused;
use crate::partition::transactions::OffsetsMarker;

/// How far the write of a marker has come.
enum Progress {
    /// The group coordinator has answered.
    Done(ErrorCode),
    /// The marker is in the log, and waits to be committed.
    Appended(AckWait),
}

/// Writes markers.
#[derive(Clone)]
pub(crate) struct MarkerWriter {
    runtime: Runtime,
    metadata: MetadataView,
    groups: Arc<TopicCoordinators<GroupRules>>,
}

impl MarkerWriter {
    pub(crate) fn new(
        runtime: &Runtime,
        metadata: &MetadataView,
        groups: &Arc<TopicCoordinators<GroupRules>>,
    ) -> MarkerWriter {
        MarkerWriter {
            runtime: runtime.clone(),
            metadata: metadata.clone(),
            groups: groups.clone(),
        }
    }

    /// Writes a marker, and waits until `deadline` that it is committed. A marker that is repeated
    /// after a timeout is not written again.
    pub(crate) async fn write(
        &self,
        partition: &TopicPartition,
        marker: &NewMarker,
        deadline: Instant,
    ) -> ErrorCode {
        if self.metadata.is_opening() {
            self.wait_for_log(partition).await;
        }

        let found = self
            .metadata
            .snapshot()
            .await
            .by_name(partition.topic.as_str(), partition.partition.0);
        let partition = match found {
            Ok((partition, _)) => partition,
            Err(code) => return code,
        };

        let progress = if partition.name.topic.as_str() == CONSUMER_OFFSETS {
            self.end_offsets(&partition, marker, deadline).await
        } else {
            partition
                .append_marker(marker)
                .await
                .map(Progress::Appended)
        };

        let code = match progress {
            Ok(Progress::Done(code)) => code,
            Ok(Progress::Appended(wait)) => {
                match partition.until_acknowledged(wait, deadline).await {
                    Ok(code) => code,
                    Err(Expired) => {
                        sometimes!("a marker was not committed in time");
                        ErrorCode::RequestTimedOut
                    }
                }
            }
            Err(refused) => {
                tracing::debug!(
                    partition = %partition.name,
                    code = refused.code.name(),
                    "a marker was refused"
                );
                refused.code
            }
        };

        if code != ErrorCode::RequestTimedOut {
            partition
                .awaited_markers
                .with(|all| all.end(marker.producer_id))
                .await;
        }
        code
    }

    /// Waits a moment if the log of `partition` is not open yet.
    async fn wait_for_log(&self, partition: &TopicPartition) {
        let snapshot = self.metadata.snapshot().await;
        let Some(topic) = snapshot.image.topic(partition.topic.as_str()) else {
            return;
        };

        let id = TopicIdPartition {
            topic_id: topic.id,
            partition: partition.partition,
        };
        if snapshot.opening.contains_key(&id) {
            self.metadata.wait_for_logs(&[id], OPENING_WAIT).await;
        }
    }

    /// Lets the group coordinator of `partition` end the transaction. Returns its answer, or the
    /// condition for the acknowledgement of a marker that is in the log already.
    async fn end_offsets(
        &self,
        partition: &Partition,
        new: &NewMarker,
        deadline: Instant,
    ) -> Result<Progress, Refused> {
        let coordinator = self.groups.of_partition(partition.name.partition).await;
        let coordinator = coordinator.ok_or(ErrorCode::NotLeaderOrFollower)?;

        let request = Request::EndTransaction {
            transaction: Transaction {
                producer_id: new.producer_id,
                producer_epoch: new.epoch,
            },
            is_committed: new.marker.committed,
            coordinator_epoch: new.marker.coordinator_epoch,
        };

        let send = || coordinator.call(request);
        let answer = match partition.end_offsets(new, send).await? {
            OffsetsMarker::Sent(answer) => answer,
            OffsetsMarker::Written(wait) => return Ok(Progress::Appended(wait)),
        };

        let late = self.runtime.sleep_until(deadline);
        let answer = select! {
            answer = answer => answer,
            () = late => Err(ErrorCode::RequestTimedOut),
        };

        let code = match answer {
            Ok(_) => ErrorCode::None,
            // Kafka's transaction coordinators do not expect the codes of a group coordinator that
            // is not ready
            Err(
                ErrorCode::CoordinatorNotAvailable
                | ErrorCode::CoordinatorLoadInProgress
                | ErrorCode::NotCoordinator,
            ) => ErrorCode::NotLeaderOrFollower,
            Err(code) => code,
        };
        Ok(Progress::Done(code))
    }

    /// The time at which `wait` will have passed.
    pub(crate) fn deadline(&self, wait: std::time::Duration) -> Instant {
        self.runtime.clock.now().after(wait)
    }
}
