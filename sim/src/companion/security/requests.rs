//! The requests of users, on one connection. They name topics by name, and all partitions at once,
//! so that any broker can serve some of them.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_batch::{BatchBuilder, Compression};
use milena_rpc::{FetchSession, RpcClient, RpcError};
use milena_types::{ErrorCode, Offset, Timestamp};
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_wire::{Str, TOPIC_IDS_SINCE};
use milena_world::EPOCH_MS;

use super::model::{self, ALTER_CONFIGS, Need, READ, TOPIC, WRITE};
use super::{GROUP, PARTITIONS, TOPICS};

/// The last version of OffsetCommit with topic names.
const COMMIT_BY_NAME: i16 = 9;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Work {
    Produce,
    Fetch,
    Commit,
    /// The controller decides on this one.
    Configure,
}

impl Work {
    pub(super) const ALL: [Work; 4] = [Work::Produce, Work::Fetch, Work::Commit, Work::Configure];

    pub(super) fn needs(self, topic: &'static str) -> Vec<Need> {
        match self {
            Work::Produce => vec![(WRITE, TOPIC, topic)],
            Work::Fetch => vec![(READ, TOPIC, topic)],
            Work::Commit => vec![(READ, model::GROUP, GROUP), (READ, TOPIC, topic)],
            Work::Configure => vec![(ALTER_CONFIGS, TOPIC, topic)],
        }
    }
}

/// A response.
pub(super) struct Outcome {
    /// The topic and the error code of each partition or resource.
    pub(super) codes: Vec<(&'static str, i16)>,
    /// The records that were sent or received.
    pub(super) bytes: usize,
    pub(super) throttle: Duration,
}

impl Outcome {
    fn new(codes: Vec<(&'static str, i16)>, bytes: usize, throttle_ms: i32) -> Outcome {
        let throttle =
            Duration::from_millis(u64::try_from(throttle_ms).expect("a time is not negative"));
        Outcome {
            codes,
            bytes,
            throttle,
        }
    }
}

pub(super) struct Requests {
    connection: RpcClient,
    /// A session must not keep a partition readable whose ACL is gone.
    session: FetchSession<(&'static str, i32), i64>,
    positions: BTreeMap<(&'static str, i32), i64>,
}

impl Requests {
    pub(super) fn new(connection: RpcClient) -> Requests {
        let partitions = TOPICS
            .into_iter()
            .flat_map(|topic| (0..PARTITIONS).map(move |index| (topic, index)));
        Requests {
            connection,
            session: FetchSession::default(),
            positions: partitions.map(|partition| (partition, 0)).collect(),
        }
    }

    /// Writes a record of `size` bytes to each partition.
    pub(super) async fn produce(
        &self,
        topic: &'static str,
        size: usize,
    ) -> Result<Outcome, RpcError> {
        let mut batch = BatchBuilder::new(Compression::None);
        batch.append(Timestamp(EPOCH_MS), None, Some(&vec![b'x'; size]), &[]);
        let batch = batch.build(Offset::ZERO);

        let partition = |index| PartitionProduceData {
            index,
            records: Some(batch.clone().into()),
            ..Default::default()
        };
        let partition_data = (0..PARTITIONS).map(partition).collect();
        let topic_data = vec![TopicProduceData {
            name: topic.into(),
            partition_data,
            ..Default::default()
        }];
        let request = ProduceRequest {
            acks: -1,
            timeout_ms: 1_000,
            topic_data,
            ..Default::default()
        };

        let response = self
            .connection
            .call_at(TOPIC_IDS_SINCE - 1, &request)
            .await?;
        let partitions = response
            .responses
            .iter()
            .flat_map(|topic| &topic.partition_responses);
        let codes = partitions
            .map(|partition| (topic, partition.error_code))
            .collect();
        Ok(Outcome::new(
            codes,
            batch.len() * PARTITIONS as usize,
            response.throttle_time_ms,
        ))
    }

    /// Reads all topics: first from their start, then from their end.
    pub(super) async fn fetch(&mut self) -> Result<Outcome, RpcError> {
        let positions = self.positions.clone().into_iter().collect();
        let changes = self.session.next_request(positions);

        let mut topics: Vec<FetchTopic> = Vec::new();
        for &((topic, partition), fetch_offset) in &changes.wanted {
            let partition = FetchPartition {
                partition,
                fetch_offset,
                partition_max_bytes: 1_000,
                ..Default::default()
            };
            match topics.last_mut() {
                Some(last) if last.topic.as_str() == topic => last.partitions.push(partition),
                _ => topics.push(FetchTopic {
                    topic: topic.into(),
                    partitions: vec![partition],
                    ..Default::default()
                }),
            }
        }

        let request = FetchRequest {
            max_wait_ms: 300,
            min_bytes: 1,
            session_id: changes.id,
            session_epoch: changes.epoch,
            topics,
            ..Default::default()
        };

        let response = self
            .connection
            .call_at(TOPIC_IDS_SINCE - 1, &request)
            .await?;
        let error = ErrorCode::from_wire(response.error_code).expect("a known code");
        self.session.handle_response(response.session_id, error);

        let mut codes = Vec::new();
        let mut bytes = 0;
        for answers in &response.responses {
            let topic = TOPICS
                .into_iter()
                .find(|name| *name == answers.topic.as_str())
                .expect("it was asked for");

            for partition in &answers.partitions {
                let len = partition
                    .records
                    .as_ref()
                    .map_or(0, |records| records.len());

                if len > 0 {
                    self.positions
                        .insert((topic, partition.partition_index), partition.high_watermark);
                }

                bytes += len;
                codes.push((topic, partition.error_code));
            }
        }

        Ok(Outcome::new(codes, bytes, response.throttle_time_ms))
    }

    pub(super) async fn commit(&self, topic: &'static str) -> Result<Outcome, RpcError> {
        let committed_offset = self.positions[&(topic, 0)];
        let partitions = vec![OffsetCommitRequestPartition {
            committed_offset,
            ..Default::default()
        }];
        let topics = vec![OffsetCommitRequestTopic {
            name: topic.into(),
            partitions,
            ..Default::default()
        }];
        let request = OffsetCommitRequest {
            group_id: GROUP.into(),
            topics,
            ..Default::default()
        };

        let response = self.connection.call_at(COMMIT_BY_NAME, &request).await?;
        let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        let codes = partitions
            .map(|partition| (topic, partition.error_code))
            .collect();
        Ok(Outcome::new(codes, 0, response.throttle_time_ms))
    }

    /// Sets a key without effect. A new `value` makes the controller write a record, so a deposed
    /// one cannot answer.
    pub(super) async fn configure(
        &self,
        topic: &'static str,
        value: u64,
    ) -> Result<Outcome, RpcError> {
        let value = Some(Str::from(value.to_string()));
        let configs = vec![AlterableConfig {
            name: "delete.retention.ms".into(),
            value,
            ..Default::default()
        }];
        let resource = AlterConfigsResource {
            resource_type: TOPIC,
            resource_name: topic.into(),
            configs,
            ..Default::default()
        };
        let request = IncrementalAlterConfigsRequest {
            resources: vec![resource],
            ..Default::default()
        };

        let response = self.connection.call(&request).await?;
        let codes = response
            .responses
            .iter()
            .map(|resource| (topic, resource.error_code))
            .collect();
        Ok(Outcome::new(codes, 0, response.throttle_time_ms))
    }
}
