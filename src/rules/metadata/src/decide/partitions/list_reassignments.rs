//! ListPartitionReassignments (KIP-455): lists the partitions that are being reassigned. It changes
//! nothing.

use std::collections::BTreeSet;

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
    let mut topics = Vec::new();
    match &request.topics {
        None => {
            let names = BTreeSet::from_iter(image.reassigning.keys().map(|(name, _)| name));
            for name in names {
                let topic = image
                    .topic(name.as_str())
                    .expect("a deleted topic is not reassigned");
                topics.extend(reassignments(topic, topic.partitions.keys().copied()));
            }
        }
        Some(requested_topics) => {
            for requested in requested_topics {
                let Some(topic) = image.topic(&requested.name) else {
                    continue;
                };
                let indexes = requested.partition_indexes.iter().copied();
                topics.extend(reassignments(topic, indexes.map(PartitionIndex)));
            }
        }
    }

    ListPartitionReassignmentsResponse {
        topics,
        error_message: None,
        ..Default::default()
    }
}

/// The reassignments among these partitions of `topic`. `None` if there are none.
fn reassignments(
    topic: &Topic,
    indexes: impl Iterator<Item = PartitionIndex>,
) -> Option<OngoingTopicReassignment> {
    let mut partitions = Vec::new();
    for index in indexes {
        if let Some(partition) = topic.partition(index)
            && partition.is_reassigning()
        {
            partitions.push(partition_reassignment(index, partition));
        }
    }
    if partitions.is_empty() {
        return None;
    }

    Some(OngoingTopicReassignment {
        name: Str::from(&topic.name),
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
