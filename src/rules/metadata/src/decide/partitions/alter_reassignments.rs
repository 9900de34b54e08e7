//! AlterPartitionReassignments (KIP-455): an operator moves replicas to other brokers, or cancels a
//! move. It must never remove the last replica with all committed records, unless the topic allows
//! unclean elections.

use std::collections::BTreeSet;

use milena_probe::sometimes;
use milena_types::{ErrorCode, NodeId, PartitionIndex};
use milena_wire::Str;
use milena_wire::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition,
};
use milena_wire::messages::alter_partition_reassignments_response::{
    AlterPartitionReassignmentsResponse, ReassignablePartitionResponse, ReassignableTopicResponse,
};
use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::metadata_record::MetadataRecord;

use super::assignment::check_assignment;
use super::partition_change::{Change, Election};
use super::reassignment::Assignment;
use crate::api_error::ApiError;
use crate::decide::Decision;
use crate::features::ELIGIBLE_LEADER_REPLICAS;
use crate::image::{Image, Partition, Topic, online_directory};
use crate::settings::Settings;

/// A request with more partitions is rejected as a whole.
const RECORDS_MAX: usize = 10_000;

/// Starts, changes or cancels each reassignment that can be, independently of the others.
pub(crate) fn alter_reassignments(
    image: &Image,
    settings: &Settings,
    request: &AlterPartitionReassignmentsRequest,
) -> (Decision, AlterPartitionReassignmentsResponse) {
    let allowed = request.allow_replication_factor_change;
    let response = AlterPartitionReassignmentsResponse {
        allow_replication_factor_change: allowed,
        error_message: None,
        ..Default::default()
    };

    if request
        .topics
        .iter()
        .map(|topic| topic.partitions.len())
        .sum::<usize>()
        > RECORDS_MAX
    {
        let message = Str::from("Excessively large number of partitions per request.");
        let error_code = ErrorCode::PolicyViolation.code();
        let error_message = Some(message);
        let rejected = AlterPartitionReassignmentsResponse {
            error_code,
            error_message,
            ..response
        };
        return (Decision::nothing(), rejected);
    }

    let mut decision = Decision::nothing();
    let mut seen = BTreeSet::new();
    let mut responses = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for requested in &topic.partitions {
            let altered = if seen.insert((topic.name.clone(), requested.partition_index)) {
                alter(image, settings, &topic.name, requested, allowed)
            } else {
                Err(ApiError::new(
                    ErrorCode::InvalidRequest,
                    "Each partition must appear at most once.",
                ))
            };
            partitions.push(answer(requested.partition_index, altered, &mut decision));
        }

        responses.push(ReassignableTopicResponse {
            name: topic.name.detached(),
            partitions,
            ..Default::default()
        });
    }

    (
        decision,
        AlterPartitionReassignmentsResponse {
            responses,
            ..response
        },
    )
}

fn answer(
    partition_index: i32,
    altered: Result<Option<PartitionChangeRecord>, ApiError>,
    decision: &mut Decision,
) -> ReassignablePartitionResponse {
    let error = match altered {
        Ok(record) => {
            decision
                .records
                .extend(record.map(MetadataRecord::PartitionChange));
            return ReassignablePartitionResponse {
                partition_index,
                error_message: None,
                ..Default::default()
            };
        }
        Err(error) => error,
    };

    ReassignablePartitionResponse {
        partition_index,
        error_code: error.code.code(),
        error_message: error.text(),
        ..Default::default()
    }
}

fn alter(
    image: &Image,
    settings: &Settings,
    name: &str,
    requested: &ReassignablePartition,
    may_resize: bool,
) -> Result<Option<PartitionChangeRecord>, ApiError> {
    let unknown = |message| ApiError::new(ErrorCode::UnknownTopicOrPartition, message);
    let topic = image
        .topic(name)
        .ok_or_else(|| unknown(format!("Unable to find a topic named {name}.")))?;
    let index = PartitionIndex(requested.partition_index);
    let partition = topic
        .partition(index)
        .ok_or_else(|| unknown(format!("Unable to find partition {name}:{index}.")))?;

    match &requested.replicas {
        None => cancel(image, settings, topic, index, partition),
        Some(target) => {
            let target: Vec<NodeId> = target.iter().copied().map(NodeId).collect();
            check_assignment(image, &target, None)?;
            check_size(partition, target.len(), may_resize)?;
            sometimes!(
                "a reassignment replaced one under way",
                partition.is_reassigning()
            );

            // replicas that were being added and are not in the new target are removed at once, if
            // enough others have their records
            let dropped: Vec<NodeId> = partition
                .adding
                .iter()
                .copied()
                .filter(|one| !target.contains(one))
                .collect();
            let (dropped, isr) = match without(image, topic, partition, &dropped) {
                Ok(isr) => (dropped, isr),
                Err(_) => (Vec::new(), partition.isr.clone()),
            };

            let assignment = Assignment::towards(image, partition, &target, &dropped);
            Ok(change(
                image,
                topic,
                index,
                partition,
                assignment,
                isr,
                Election::Online,
            ))
        }
    }
}

/// An operator may forbid changes of the replication factor (KIP-860).
fn check_size(partition: &Partition, target: usize, may_resize: bool) -> Result<(), ApiError> {
    let stays = partition
        .replicas
        .iter()
        .filter(|replica| !partition.removing.contains(replica))
        .count();
    if may_resize || stays == target {
        return Ok(());
    }

    let message = format!("The replication factor is changed from {stays} to {target}");
    Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message))
}

fn cancel(
    image: &Image,
    settings: &Settings,
    topic: &Topic,
    index: PartitionIndex,
    partition: &Partition,
) -> Result<Option<PartitionChangeRecord>, ApiError> {
    if !partition.is_reassigning() {
        let message = "No partition reassignment is in progress.";
        return Err(ApiError::new(ErrorCode::NoReassignmentInProgress, message));
    }

    let before = Assignment::before(partition);
    let impossible = |why: &str| {
        let message = format!(
            "Unable to revert partition assignment for {}:{index} because {why}.",
            topic.name
        );
        Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message))
    };

    let isr = match without(image, topic, partition, &partition.adding) {
        Ok(isr) => isr,
        Err(0) => Vec::new(),
        Err(left) => {
            sometimes!("a reassignment could not be cancelled");
            return impossible(&format!(
                "only {left} of the original replicas are in sync: try again later"
            ));
        }
    };

    let may_lead = |replica: &NodeId| {
        image.is_active(*replica) && online_directory(image, partition, *replica)
    };
    let allowed = image.unclean_leader_election(topic.name.as_str(), settings);
    let replica_ids = before.replica_ids();
    let has_all_records = replica_ids
        .iter()
        .any(|replica| partition.elr.contains(replica));
    if isr.is_empty() && !has_all_records && !(allowed && replica_ids.iter().any(may_lead)) {
        return impossible("it would require an unclean leader election");
    }

    sometimes!("a reassignment was cancelled");
    Ok(change(
        image,
        topic,
        index,
        partition,
        before,
        isr,
        Election::configured(allowed),
    ))
}

/// The ISR without `removed`, if the acknowledged records stay on enough replicas. Otherwise the
/// number of remaining members.
fn without(
    image: &Image,
    topic: &Topic,
    partition: &Partition,
    removed: &[NodeId],
) -> Result<Vec<NodeId>, usize> {
    let isr: Vec<NodeId> = partition
        .isr
        .iter()
        .copied()
        .filter(|one| !removed.contains(one))
        .collect();
    let replica_ids = partition
        .replicas
        .iter()
        .filter(|one| !removed.contains(one))
        .count();

    let enough = image
        .min_insync_replicas(topic.name.as_str())
        .min(replica_ids);
    if isr.len() == partition.isr.len() || (isr.len() >= enough && !isr.is_empty()) {
        Ok(isr)
    } else {
        Err(isr.len())
    }
}

fn change(
    image: &Image,
    topic: &Topic,
    index: PartitionIndex,
    partition: &Partition,
    assignment: Assignment,
    isr: Vec<NodeId>,
    election: Election,
) -> Option<PartitionChangeRecord> {
    let acceptable =
        |replica: NodeId| image.is_active(replica) && online_directory(image, partition, replica);
    let change = Change {
        topic: topic.id,
        index,
        partition,
        assignment,
        isr,
        unclean_shutdown: None,
        acceptable: &acceptable,
        min_insync_replicas: image.min_insync_replicas(topic.name.as_str()),
        remember_eligible: image.feature(ELIGIBLE_LEADER_REPLICAS) > 0,
        election,
        leader_recovery: partition.leader_recovery,
    };
    change.decide()
}
