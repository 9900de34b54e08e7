//! Describes brokers: their registrations, their log directories, and their view of the cluster.

use std::collections::BTreeMap;

use milena_runtime::BoxFuture;
use milena_types::internal_topics::CLUSTER_METADATA;
use milena_types::{ErrorCode, NodeId, PartitionIndex, TopicName, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::describe_cluster_request::DescribeClusterRequest;
use milena_wire::messages::describe_log_dirs_request::{
    DescribableLogDirTopic, DescribeLogDirsRequest,
};
use milena_wire::messages::describe_log_dirs_response::DescribeLogDirsResult;
use milena_wire::messages::describe_quorum_request::{
    DescribeQuorumRequest, PartitionData, TopicData,
};
use milena_wire::messages::describe_quorum_response::DescribeQuorumResponse;
use milena_wire::messages::metadata_request::MetadataRequest;

use super::acls::check;
use crate::{Client, ClientError, Cluster, HostPort};

/// A broker that is registered with the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RegisteredBroker {
    /// Its node id.
    pub id: NodeId,
    /// Its address on the listener of this client.
    pub address: HostPort,
    /// Its `broker.rack`.
    pub rack: Option<String>,
    /// Whether the controller counts it as down.
    pub is_fenced: bool,
}

/// A log directory of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogDir {
    /// Its path on the broker.
    pub path: String,
    /// Whether it is in service.
    pub is_online: bool,
    /// Whether it gets no new partitions (KIP-1066).
    pub is_cordoned: bool,
    /// The size of its volume in bytes, if the broker reports it (KIP-827).
    pub total_bytes: Option<u64>,
    /// The free space of its volume in bytes, if the broker reports it.
    pub usable_bytes: Option<u64>,
    /// The size of each replica in bytes, without copies that come from another directory.
    pub replicas: BTreeMap<TopicPartition, u64>,
}

impl Client {
    /// All registered brokers, including fenced ones (KIP-1073). It needs Kafka 4.0 or newer.
    pub fn registered_brokers(&self) -> BoxFuture<'_, Result<Vec<RegisteredBroker>, ClientError>> {
        Box::pin(async move {
            const WHAT: &str = "listing brokers";

            let request = DescribeClusterRequest {
                include_fenced_brokers: true,
                ..Default::default()
            };

            self.ask_any(self.retry(WHAT), &request, |reply| {
                check(WHAT, reply.error_code, reply.error_message.as_ref())?;

                let mut brokers = Vec::new();
                for broker in &reply.brokers {
                    let Ok(port) = u16::try_from(broker.port) else {
                        continue;
                    };
                    let host = broker.host.to_string();
                    brokers.push(RegisteredBroker {
                        id: NodeId(broker.broker_id),
                        address: HostPort { host, port },
                        rack: broker.rack.as_ref().map(Str::to_string),
                        is_fenced: broker.is_fenced,
                    });
                }

                brokers.sort_by_key(|broker| broker.id);
                Ok(brokers)
            })
            .await
        })
    }

    /// The log directories of `broker`, with its replicas of `partitions` (`None`: of all). The
    /// broker is asked once.
    pub fn log_dirs<'a>(
        &'a self,
        broker: NodeId,
        partitions: Option<&'a [TopicPartition]>,
    ) -> BoxFuture<'a, Result<Vec<LogDir>, ClientError>> {
        Box::pin(async move {
            let request = DescribeLogDirsRequest {
                topics: partitions.map(by_topic),
                ..Default::default()
            };

            self.describe_cluster().await?;
            let reply = self.connection(broker).await?.call(&request).await?;
            let what = format!("describing the log directories of broker {broker}");
            check(&what, reply.error_code, None)?;

            Ok(reply.results.iter().map(log_dir).collect())
        })
    }

    /// The state of the controllers' quorum, as any broker answers it. The broker is asked once,
    /// and the errors in its answer are not checked.
    pub async fn describe_quorum(&self) -> Result<DescribeQuorumResponse, ClientError> {
        let topic = TopicData {
            topic_name: Str::from(CLUSTER_METADATA),
            partitions: vec![PartitionData::default()],
            ..Default::default()
        };
        let request = DescribeQuorumRequest {
            topics: vec![topic],
            ..Default::default()
        };
        Ok(self.any_connection().await?.call(&request).await?)
    }

    /// Like [`Client::list_topics`], as `broker` knows them. Brokers learn of a change one after
    /// the other, so their answers can differ. The broker is asked once.
    pub async fn list_topics_at(&self, broker: NodeId) -> Result<Cluster, ClientError> {
        let request = MetadataRequest {
            topics: None,
            allow_auto_topic_creation: false,
            ..Default::default()
        };

        self.describe_cluster().await?;
        let reply = self.connection(broker).await?.call(&request).await?;
        check("asking for metadata", reply.error_code, None)?;

        let mut cluster = Cluster::default();
        if let Some((topic, code)) = cluster.learn(&reply).pop_first() {
            let what = format!("describing topic {topic}");
            return Err(ClientError::api(what, code.code()));
        }
        Ok(cluster)
    }
}

fn by_topic(partitions: &[TopicPartition]) -> Vec<DescribableLogDirTopic> {
    let mut indexes: BTreeMap<&TopicName, Vec<i32>> = BTreeMap::new();
    for TopicPartition { topic, partition } in partitions {
        indexes.entry(topic).or_default().push(partition.get());
    }

    let topics = indexes
        .into_iter()
        .map(|(topic, partitions)| DescribableLogDirTopic {
            topic: Str::from(topic),
            partitions,
            ..Default::default()
        });
    topics.collect()
}

fn log_dir(result: &DescribeLogDirsResult) -> LogDir {
    let mut replicas = BTreeMap::new();
    for topic in &result.topics {
        let Ok(name) = TopicName::new(&topic.name) else {
            continue;
        };

        for replica in &topic.partitions {
            if replica.is_future_key {
                continue;
            }
            let partition = TopicPartition {
                topic: name.clone(),
                partition: PartitionIndex(replica.partition_index),
            };
            let bytes = u64::try_from(replica.partition_size).unwrap_or(0);
            replicas.insert(partition, bytes);
        }
    }

    LogDir {
        path: result.log_dir.to_string(),
        is_online: result.error_code == ErrorCode::None.code(),
        is_cordoned: result.is_cordoned,
        total_bytes: u64::try_from(result.total_bytes).ok(),
        usable_bytes: u64::try_from(result.usable_bytes).ok(),
        replicas,
    }
}
