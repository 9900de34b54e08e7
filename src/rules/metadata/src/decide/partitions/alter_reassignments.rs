//! AlterPartitionReassignments (KIP-455): an operator moves replicas to other brokers, or cancels a
//! move. It must never remove the last replica with all committed records, unless the topic allows
//! unclean elections.

use std::collections::BTreeMap;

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
    let may_resize = request.allow_replication_factor_change;
    let response = AlterPartitionReassignmentsResponse {
        allow_replication_factor_change: may_resize,
        error_message: None,
        ..Default::default()
    };

    let count: usize = request
        .topics
        .iter()
        .map(|topic| topic.partitions.len())
        .sum();
    if count > RECORDS_MAX {
        let message = Str::from("Excessively large number of partitions per request.");
        let rejected = AlterPartitionReassignmentsResponse {
            error_code: ErrorCode::PolicyViolation.code(),
            error_message: Some(message),
            ..response
        };
        return (Decision::nothing(), rejected);
    }

    // Each entry is decided on the state before the request, so of two changes of a partition only
    // the last one is written.
    let mut changes = BTreeMap::new();
    let mut responses = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for requested in &topic.partitions {
            let error = match alter(image, settings, &topic.name, requested, may_resize) {
                Ok(record) => {
                    if let Some(record) = record {
                        changes.insert((topic.name.as_str(), record.partition_id), record);
                    }
                    None
                }
                Err(error) => Some(error),
            };
            partitions.push(ReassignablePartitionResponse {
                partition_index: requested.partition_index,
                error_code: ApiError::code_of(error.as_ref()),
                error_message: error.as_ref().and_then(ApiError::text),
                ..Default::default()
            });
        }

        responses.push(ReassignableTopicResponse {
            name: topic.name.detached(),
            partitions,
            ..Default::default()
        });
    }

    let response = AlterPartitionReassignmentsResponse {
        responses,
        ..response
    };
    let records = changes.into_values().map(MetadataRecord::PartitionChange);
    (Decision::of(records.collect()), response)
}

/// The record that starts, changes or cancels one reassignment. `None` if nothing changes.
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

    let Some(target) = &requested.replicas else {
        return cancel(image, settings, topic, index, partition);
    };

    let target: Vec<NodeId> = target.iter().copied().map(NodeId).collect();
    check_assignment(image, &target, &partition.replicas, None)?;
    check_size(partition, target.len(), may_resize)?;
    sometimes!(
        "a reassignment replaced one under way",
        partition.is_reassigning()
    );

    // Replicas that were being added and are not in the new target are removed at once, if enough
    // others have their records. While the ISR is empty, an eligible replica or the last leader may
    // have the only copy.
    let may_have_only_copy = |replica: &NodeId| {
        partition.isr.is_empty()
            && (partition.elr.contains(replica) || partition.last_known_elr.contains(replica))
    };
    let dropped: Vec<NodeId> = partition
        .adding
        .iter()
        .copied()
        .filter(|replica| !target.contains(replica) && !may_have_only_copy(replica))
        .collect();
    let (dropped, isr) = match isr_without(image, topic, partition, &dropped) {
        Some(isr) => (dropped, isr),
        None => (Vec::new(), partition.isr.clone()),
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
    let mut isr = partition.isr.clone();
    isr.retain(|replica| !partition.adding.contains(replica));

    let may_lead = |replica: &NodeId| {
        image.is_active(*replica) && online_directory(image, partition, *replica)
    };
    let allows_unclean = image.unclean_leader_election(topic.name.as_str(), settings);
    let replica_ids = before.replica_ids();
    let unconfirmed = partition.unconfirmed();
    let has_all_records = replica_ids
        .iter()
        .filter(|replica| image.broker(**replica).is_some())
        .any(|replica| partition.elr.contains(replica) && !unconfirmed.contains(replica));
    let can_elect_uncleanly = allows_unclean && replica_ids.iter().any(may_lead);
    if isr.is_empty() && !has_all_records && !can_elect_uncleanly {
        let message = format!(
            "Unable to revert partition assignment for {}:{index} because it would require an \
             unclean leader election.",
            topic.name
        );
        return Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message));
    }

    sometimes!("a reassignment was cancelled");
    Ok(change(
        image,
        topic,
        index,
        partition,
        before,
        isr,
        Election::configured(allows_unclean),
    ))
}

/// The ISR without `removed`, if the acknowledged records stay on enough replicas.
fn isr_without(
    image: &Image,
    topic: &Topic,
    partition: &Partition,
    removed: &[NodeId],
) -> Option<Vec<NodeId>> {
    let stays = |replica: &NodeId| !removed.contains(replica);
    let isr: Vec<NodeId> = partition.isr.iter().copied().filter(stays).collect();
    let replicas = partition.replicas.iter().copied().filter(stays).count();

    let min_isr = image.min_insync_replicas(topic.name.as_str()).min(replicas);
    let is_unchanged = isr.len() == partition.isr.len();
    let has_enough = !isr.is_empty() && isr.len() >= min_isr;
    (is_unchanged || has_enough).then_some(isr)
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
