//! ListPartitionReassignments (KIP-455): lists the partitions that are being reassigned. It changes
//! nothing.

use milena_types::PartitionIndex;
use milena_wire::Str;
use milena_wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use milena_wire::messages::list_partition_reassignments_response::{
    ListPartitionReassignmentsResponse, OngoingPartitionReassignment, OngoingTopicReassignment,
};

use crate::image::{Image, Partition, Topic, ids};

/// Lists the requested partitions or all. Partitions without a reassignment are omitted.
pub(crate) fn list_reassignments(
    image: &Image,
    request: &ListPartitionReassignmentsRequest,
) -> ListPartitionReassignmentsResponse {
    let topics = match &request.topics {
        None => image
            .topics()
            .filter_map(|topic| reassignments(topic, topic.partitions.keys().copied()))
            .collect(),
        Some(requested) => requested
            .iter()
            .filter_map(|one| {
                let indexes = one.partition_indexes.iter().copied().map(PartitionIndex);
                reassignments(image.topic(&one.name)?, indexes)
            })
            .collect(),
    };

    ListPartitionReassignmentsResponse {
        topics,
        error_message: None,
        ..Default::default()
    }
}

fn reassignments(
    topic: &Topic,
    indexes: impl Iterator<Item = PartitionIndex>,
) -> Option<OngoingTopicReassignment> {
    let ongoing = indexes.filter_map(|index| {
        let partition = topic
            .partition(index)
            .filter(|partition| partition.is_reassigning())?;
        Some(partition_reassignment(index, partition))
    });
    let partitions: Vec<OngoingPartitionReassignment> = ongoing.collect();
    let name = Str::from(&topic.name);
    (!partitions.is_empty()).then(|| OngoingTopicReassignment {
        name,
        partitions,
        ..Default::default()
    })
}

fn partition_reassignment(
    index: PartitionIndex,
    partition: &Partition,
) -> OngoingPartitionReassignment {
    OngoingPartitionReassignment {
        partition_index: index.get(),
        replicas: ids(&partition.replicas),
        adding_replicas: ids(&partition.adding),
        removing_replicas: ids(&partition.removing),
        ..Default::default()
    }
}
