//! Asks another broker where its partitions end, for the lag of the groups that this one
//! coordinates.

use milena_types::{ErrorCode, LeaderEpoch, NodeId, Offset, PartitionIndex, TopicName};
use milena_wire::Str;
use milena_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};

use crate::coordinators::broker_connections::{BrokerConnections, NoAnswer};

/// The replica id of a ListOffsets request that comes from neither a follower nor a consumer.
pub(crate) const DEBUGGING_REPLICA: i32 = -2;

/// The timestamp that asks for the high watermark.
const LATEST: i64 = -1;

/// The topic, the index and the end of a partition.
pub(crate) type EndOffset = (Str, PartitionIndex, Offset);

/// The ends of the partitions of `topics` that `leader` leads. Those with an error are left out.
pub(crate) async fn ask(
    connections: &BrokerConnections,
    leader: NodeId,
    topics: &[(TopicName, Vec<PartitionIndex>)],
) -> Result<Vec<EndOffset>, NoAnswer> {
    let mut request = ListOffsetsRequest {
        replica_id: DEBUGGING_REPLICA,
        ..Default::default()
    };
    for (name, partitions) in topics {
        let queries = partitions.iter().map(|index| ListOffsetsPartition {
            partition_index: index.get(),
            current_leader_epoch: LeaderEpoch::UNKNOWN.get(),
            timestamp: LATEST,
            ..Default::default()
        });
        request.topics.push(ListOffsetsTopic {
            name: Str::copy_from(name.as_str()),
            partitions: queries.collect(),
            ..Default::default()
        });
    }

    let response = connections.call(leader, &request).await?;

    let mut ends = Vec::new();
    for topic in response.topics {
        for answer in topic.partitions {
            if answer.error_code == ErrorCode::None.code() && answer.offset >= 0 {
                let index = PartitionIndex(answer.partition_index);
                ends.push((topic.name.clone(), index, Offset(answer.offset)));
            }
        }
    }
    Ok(ends)
}
