//! AssignReplicasToDirs (KIP-858): a broker reports in which of its log directories its replicas
//! are. A replica in an offline directory must never lead or be in the ISR.

use std::collections::BTreeSet;

use milena_probe::sometimes;
use milena_types::{BrokerEpoch, DirectoryId, ErrorCode, NodeId, PartitionIndex, TopicId};
use milena_wire::messages::assign_replicas_to_dirs_request::{
    AssignReplicasToDirsRequest, DirectoryData as Requested,
};
use milena_wire::messages::assign_replicas_to_dirs_response::{
    AssignReplicasToDirsResponse, DirectoryData, PartitionData, TopicData,
};
use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::metadata_record::MetadataRecord;

use super::partition_change::{Change, Election};
use super::reassignment::Assignment;
use crate::decide::{Decision, check_broker_epoch};
use crate::features::ELIGIBLE_LEADER_REPLICAS;
use crate::image::{Broker, Image, Partition, directory, is_online, online_directory};
use crate::settings::Settings;

/// Stores the directory of each replica, independently of the others.
pub(crate) fn assign_directories(
    image: &Image,
    settings: &Settings,
    request: &AssignReplicasToDirsRequest,
) -> (Decision, AssignReplicasToDirsResponse) {
    let error_response = |code: ErrorCode| {
        let error_code = code.code();
        (
            Decision::nothing(),
            AssignReplicasToDirsResponse {
                error_code,
                ..Default::default()
            },
        )
    };
    if !image.supports_directories() {
        return error_response(ErrorCode::UnsupportedVersion);
    }

    let id = NodeId(request.broker_id);
    let broker = match check_broker_epoch(image, id, BrokerEpoch(request.broker_epoch)) {
        Ok(broker) => broker,
        Err(error) => return error_response(error.code),
    };

    let mut decision = Decision::nothing();
    let mut seen = BTreeSet::new();
    let mut answer = |topic: TopicId, index: i32, directory: DirectoryId| {
        // the image does not change within a request, so a second change of a partition would use
        // an outdated state
        let assigned = if seen.insert((topic, index)) {
            assign(
                image,
                settings,
                broker,
                (topic, PartitionIndex(index)),
                directory,
            )
        } else {
            Err(ErrorCode::InvalidRequest)
        };

        let error_code = assigned
            .as_ref()
            .err()
            .copied()
            .unwrap_or(ErrorCode::None)
            .code();
        decision
            .records
            .extend(assigned.ok().flatten().map(MetadataRecord::PartitionChange));
        PartitionData {
            partition_index: index,
            error_code,
            ..Default::default()
        }
    };

    let mut answer_all = |requested: &Requested| {
        let topics = requested.topics.iter().map(|topic| {
            let indexes = topic
                .partitions
                .iter()
                .map(|partition| partition.partition_index);
            let partitions = indexes
                .map(|index| answer(topic.topic_id, index, requested.id))
                .collect();
            TopicData {
                topic_id: topic.topic_id,
                partitions,
                ..Default::default()
            }
        });

        DirectoryData {
            id: requested.id,
            topics: topics.collect(),
            ..Default::default()
        }
    };

    let directories = request.directories.iter().map(&mut answer_all).collect();
    (
        decision,
        AssignReplicasToDirsResponse {
            directories,
            ..Default::default()
        },
    )
}

/// The record for the new directory; `None` if nothing changes.
fn assign(
    image: &Image,
    settings: &Settings,
    broker: &Broker,
    (topic, index): (TopicId, PartitionIndex),
    directory: DirectoryId,
) -> Result<Option<PartitionChangeRecord>, ErrorCode> {
    let topic = image.topic_by_id(topic).ok_or(ErrorCode::UnknownTopicId)?;
    let partition = topic
        .partition(index)
        .ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let place = partition
        .replicas
        .iter()
        .position(|replica| *replica == broker.id);
    let place = place.ok_or(ErrorCode::NotLeaderOrFollower)?;

    // an eligible replica that moved to another directory may lack records there; one whose log did
    // not open may have them all
    let before = partition.directories[place];
    let is_same = [directory, directory::withheld(directory)].contains(&before);
    let is_in_doubt = partition.elr.contains(&broker.id)
        && partition.replicas.len() > 1
        && ![directory::UNASSIGNED, directory::MIGRATING].contains(&before)
        && !is_same;
    let mut assignment = Assignment::of(partition);
    assignment.replicas[place].1 = directory;

    let directories = assignment
        .replicas
        .iter()
        .map(|(_, directory)| *directory)
        .collect();
    let after = Partition {
        directories,
        ..partition.clone()
    };
    let works = is_online(broker, directory);
    sometimes!("a replica was assigned to an offline directory", !works);

    let acceptable = |replica| {
        image.is_active(replica)
            && online_directory(image, &after, replica)
            && !(is_in_doubt && replica == broker.id)
    };

    let name = topic.name.as_str();
    let change = Change {
        topic: topic.id,
        index,
        partition,
        assignment,
        isr: partition
            .isr
            .iter()
            .copied()
            .filter(|replica| works || *replica != broker.id)
            .collect(),
        unclean_shutdown: is_in_doubt.then_some(broker.id),
        acceptable: &acceptable,
        min_insync_replicas: image.min_insync_replicas(name),
        remember_eligible: image.feature(ELIGIBLE_LEADER_REPLICAS) > 0,
        election: Election::configured(image.unclean_leader_election(name, settings)),
        leader_recovery: partition.leader_recovery,
    };
    Ok(change.decide())
}
