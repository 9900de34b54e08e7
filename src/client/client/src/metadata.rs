//! The client's view of the cluster, built from Metadata responses. No I/O.

use std::collections::BTreeMap;

use milena_types::{
    ErrorCode, LeaderEpoch, NodeId, PartitionIndex, TopicId, TopicName, TopicPartition,
};
use milena_wire::messages::metadata_response::{MetadataResponse, MetadataResponseTopic};

use crate::{ClientError, HostPort};

/// The cluster metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cluster {
    /// Its id.
    pub cluster_id: Option<String>,
    /// The active controller, or a broker that forwards requests to it.
    pub controller: NodeId,
    /// The live brokers.
    pub brokers: BTreeMap<NodeId, HostPort>,
    /// The requested topics that exist.
    pub topics: BTreeMap<TopicName, TopicInfo>,
}

/// The metadata of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicInfo {
    /// Its id; zero if the broker does not support topic ids.
    pub id: TopicId,
    /// Whether it is an internal topic.
    pub is_internal: bool,
    /// Its partitions.
    pub partitions: BTreeMap<PartitionIndex, PartitionInfo>,
}

/// The metadata of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionInfo {
    /// Its leader; `NodeId::NONE` if there is none.
    pub leader: NodeId,
    /// Its leader epoch; -1 if the broker does not report it.
    pub leader_epoch: LeaderEpoch,
    /// The assigned replicas.
    pub replicas: Vec<NodeId>,
    /// The in-sync replicas.
    pub isr: Vec<NodeId>,
    /// The offline replicas.
    pub offline: Vec<NodeId>,
}

/// The leader of a partition, with the topic id for requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Leader {
    pub(crate) node: NodeId,
    pub(crate) epoch: LeaderEpoch,
    pub(crate) topic_id: TopicId,
}

impl Cluster {
    /// Applies a response. Returns the topics that it reports an error for.
    pub(crate) fn learn(&mut self, reply: &MetadataResponse) -> BTreeMap<TopicName, ErrorCode> {
        self.cluster_id = reply.cluster_id.as_ref().map(|id| id.to_string());
        self.controller = NodeId(reply.controller_id);

        self.brokers.clear();
        for broker in &reply.brokers {
            if let Ok(port) = u16::try_from(broker.port) {
                let host = broker.host.to_string();
                self.brokers
                    .insert(NodeId(broker.node_id), HostPort { host, port });
            }
        }

        let mut errors = BTreeMap::new();
        for topic in &reply.topics {
            let Some(Ok(name)) = topic.name.as_ref().map(|name| TopicName::new(name)) else {
                continue;
            };

            let error =
                ErrorCode::from_wire(topic.error_code).unwrap_or(ErrorCode::UnknownServerError);
            if error.is_error() {
                self.topics.remove(&name);
                errors.insert(name, error);
            } else {
                self.learn_topic(name, topic);
            }
        }

        errors
    }

    fn learn_topic(&mut self, name: TopicName, topic: &MetadataResponseTopic) {
        let known = self
            .topics
            .get(&name)
            .filter(|known| known.id == topic.topic_id);
        let nodes = |ids: &[i32]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();

        let mut partitions = BTreeMap::new();
        for partition in &topic.partitions {
            let index = PartitionIndex(partition.partition_index);
            let mut info = PartitionInfo {
                leader: NodeId(partition.leader_id),
                leader_epoch: LeaderEpoch(partition.leader_epoch),
                replicas: nodes(&partition.replica_nodes),
                isr: nodes(&partition.isr_nodes),
                offline: nodes(&partition.offline_replicas),
            };

            // A broker with old metadata must not bring back an earlier leader.
            if let Some(known) = known.and_then(|topic| topic.partitions.get(&index))
                && info.leader_epoch.get() >= 0
                && known.leader_epoch > info.leader_epoch
            {
                info = known.clone();
            }
            partitions.insert(index, info);
        }

        let info = TopicInfo {
            id: topic.topic_id,
            is_internal: topic.is_internal,
            partitions,
        };
        self.topics.insert(name, info);
    }

    /// The leader of `partition`.
    pub(crate) fn leader(&self, partition: &TopicPartition) -> Result<Leader, ClientError> {
        let error = |code: ErrorCode| {
            ClientError::api(format!("finding the leader of {partition}"), code.code())
        };

        let Some(topic) = self.topics.get(&partition.topic) else {
            return Err(error(ErrorCode::UnknownTopicOrPartition));
        };
        let Some(info) = topic.partitions.get(&partition.partition) else {
            return Err(error(ErrorCode::UnknownTopicOrPartition));
        };
        if info.leader.get() < 0 || !self.brokers.contains_key(&info.leader) {
            return Err(error(ErrorCode::LeaderNotAvailable));
        }

        Ok(Leader {
            node: info.leader,
            epoch: info.leader_epoch,
            topic_id: topic.id,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use milena_wire::messages::metadata_response::{
        MetadataResponseBroker, MetadataResponsePartition,
    };

    fn reply(
        leader: i32,
        leader_epoch: i32,
        topic_id: TopicId,
        error_code: i16,
    ) -> MetadataResponse {
        let partition = MetadataResponsePartition {
            leader_id: leader,
            leader_epoch,
            ..Default::default()
        };

        MetadataResponse {
            brokers: vec![MetadataResponseBroker {
                node_id: 1,
                host: "a".into(),
                port: 1,
                ..Default::default()
            }],
            topics: vec![MetadataResponseTopic {
                name: Some("t".into()),
                topic_id,
                error_code,
                partitions: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    #[test]
    fn an_older_leader_epoch_is_ignored_unless_the_topic_was_recreated() {
        let at = TopicPartition {
            topic: TopicName::new("t").unwrap(),
            partition: PartitionIndex(0),
        };
        let mut cluster = Cluster::default();
        cluster.learn(&reply(1, 5, TopicId::ONE, 0));
        cluster.learn(&reply(1, 4, TopicId::ONE, 0));
        assert_eq!(cluster.leader(&at).unwrap().epoch, LeaderEpoch(5));
        cluster.learn(&reply(1, 0, TopicId::from_entropy(1, 2), 0));
        assert_eq!(cluster.leader(&at).unwrap().epoch, LeaderEpoch(0));
        cluster.learn(&reply(7, 1, TopicId::from_entropy(1, 2), 0));
        assert_eq!(
            cluster.leader(&at).unwrap_err().code(),
            Some(ErrorCode::LeaderNotAvailable)
        );

        let errors = cluster.learn(&reply(1, 5, TopicId::ZERO, 3));
        assert_eq!(
            errors.values().next(),
            Some(&ErrorCode::UnknownTopicOrPartition)
        );
        assert_eq!(
            cluster.leader(&at).unwrap_err().code(),
            Some(ErrorCode::UnknownTopicOrPartition)
        );
    }
}
