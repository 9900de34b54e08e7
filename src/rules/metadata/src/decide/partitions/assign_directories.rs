//! AssignReplicasToDirs (KIP-858): a broker reports in which of its log directories its replicas
//! are. A replica in an offline directory must never lead or be in the ISR.

use std::collections::BTreeSet;

use milena_probe::sometimes;
use milena_types::{BrokerEpoch, DirectoryId, ErrorCode, NodeId, PartitionIndex, TopicId};
use milena_wire::messages::assign_replicas_to_dirs_request::AssignReplicasToDirsRequest;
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
        let response = AssignReplicasToDirsResponse {
            error_code: code.code(),
            ..Default::default()
        };
        (Decision::nothing(), response)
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
    let mut directories = Vec::new();
    for directory in &request.directories {
        let mut topics = Vec::new();
        for topic in &directory.topics {
            let mut partitions = Vec::new();
            for partition in &topic.partitions {
                // The image does not change within a request, so a second change of a partition
                // would use an outdated state.
                let index = PartitionIndex(partition.partition_index);
                let assigned = if seen.insert((topic.topic_id, index)) {
                    assign(image, settings, broker, topic.topic_id, index, directory.id)
                } else {
                    Err(ErrorCode::InvalidRequest)
                };

                let code = match assigned {
                    Ok(record) => {
                        decision
                            .records
                            .extend(record.map(MetadataRecord::PartitionChange));
                        ErrorCode::None
                    }
                    Err(code) => code,
                };
                partitions.push(PartitionData {
                    partition_index: index.get(),
                    error_code: code.code(),
                    ..Default::default()
                });
            }

            topics.push(TopicData {
                topic_id: topic.topic_id,
                partitions,
                ..Default::default()
            });
        }

        directories.push(DirectoryData {
            id: directory.id,
            topics,
            ..Default::default()
        });
    }

    let response = AssignReplicasToDirsResponse {
        directories,
        ..Default::default()
    };
    (decision, response)
}

/// The record for the new directory; `None` if nothing changes.
fn assign(
    image: &Image,
    settings: &Settings,
    broker: &Broker,
    topic: TopicId,
    index: PartitionIndex,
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

    // An eligible replica that moved to another directory may lack records there. One whose log did
    // not open may have them all.
    let before = partition.directories[place];
    let was_unknown = [directory::UNASSIGNED, directory::MIGRATING].contains(&before);
    let is_same = [directory, directory::withheld(directory)].contains(&before);
    let has_moved = !was_unknown && !is_same;
    let is_in_doubt =
        has_moved && partition.elr.contains(&broker.id) && partition.replicas.len() > 1;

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

    let is_directory_online = is_online(broker, directory);
    sometimes!(
        "a replica was assigned to an offline directory",
        !is_directory_online
    );
    let mut isr = partition.isr.clone();
    if !is_directory_online {
        isr.retain(|replica| *replica != broker.id);
    }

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
        isr,
        unclean_shutdown: is_in_doubt.then_some(broker.id),
        acceptable: &acceptable,
        min_insync_replicas: image.min_insync_replicas(name),
        remember_eligible: image.feature(ELIGIBLE_LEADER_REPLICAS) > 0,
        election: Election::configured(image.unclean_leader_election(name, settings)),
        leader_recovery: partition.leader_recovery,
    };
    Ok(change.decide())
}
