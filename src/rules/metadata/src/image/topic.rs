//! A topic and its partitions. The id, not the name, identifies a topic (KIP-516).

use milena_security::SharedMap;
use milena_types::{PartitionIndex, TopicId, TopicIdPartition, TopicName};

use super::Partition;

/// A topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Topic {
    /// The topic id.
    pub id: TopicId,
    /// The name.
    pub name: TopicName,
    /// The partitions. Their indexes start at 0 and have no gaps after the batch that creates them.
    pub partitions: SharedMap<PartitionIndex, Partition>,
}

impl Topic {
    /// A partition by its index.
    pub fn partition(&self, index: PartitionIndex) -> Option<&Partition> {
        self.partitions.get(&index)
    }

    /// The ids of all partitions.
    pub fn partition_ids(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.partitions.keys().map(|index| TopicIdPartition {
            topic_id: self.id,
            partition: *index,
        })
    }

    /// The number of replicas of the first partition, which Kafka uses as the topic's replication
    /// factor.
    pub fn replication_factor(&self) -> usize {
        self.partitions
            .values()
            .next()
            .map_or(0, |partition| partition.replicas.len())
    }
}
