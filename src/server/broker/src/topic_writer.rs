//! Writes the broker's own batches to a topic, as a producer with `acks=all` does: dead letters, and
//! the metadata of tiered storage.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_metadata::Topic;
use milena_replica::Acks;
use milena_runtime::{OffLane, Runtime};
use milena_types::{ErrorCode, NodeId, PartitionIndex};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};

use crate::batch_validation::Validators;
use crate::broker_config::BrokerConfig;
use crate::coordinators::broker_connections::{BrokerConnections, NoAnswer};
use crate::metadata_view::MetadataView;
use crate::partition::refused::Refused;
use crate::schema_validation::SchemaValidation;
use crate::work_budget::WorkBudget;

/// How long the leader of the partition waits for its followers.
const TIMEOUT_MS: u16 = 10_000;

/// Appends to partitions on this broker, and sends requests to other brokers.
pub(crate) struct TopicWriter {
    runtime: Runtime,
    node_id: NodeId,
    metadata: MetadataView,
    validators: Validators,
    schemas: Arc<SchemaValidation>,
    connections: BrokerConnections,
}

impl TopicWriter {
    /// No connections yet. `purpose` is the last part of their client id.
    pub(crate) fn new(
        runtime: &Runtime,
        metadata: &MetadataView,
        config: &Arc<BrokerConfig>,
        off_lane: &OffLane,
        schemas: &Arc<SchemaValidation>,
        purpose: &'static str,
    ) -> TopicWriter {
        TopicWriter {
            runtime: runtime.clone(),
            node_id: config.server.node_id,
            metadata: metadata.clone(),
            validators: Validators::new(runtime, off_lane),
            schemas: schemas.clone(),
            connections: BrokerConnections::new(runtime, metadata, config, purpose),
        }
    }

    /// Commits `batches` in partition `source` of `topic`, modulo the number of its partitions.
    /// Fails with a sentence for the operator.
    pub(crate) async fn send(
        &self,
        topic: &Topic,
        source: PartitionIndex,
        batches: Vec<Bytes>,
    ) -> Result<(), String> {
        let partition_count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        let index = source.get() % partition_count.max(1);
        let name = &topic.name;
        let partition = topic.partition(PartitionIndex(index));
        let leader = partition.and_then(|partition| partition.leader);
        let leader = leader.ok_or_else(|| format!("{name}-{index} has no leader"))?;

        for batch in batches {
            // A single secured node has no login with which it could connect to itself.
            let code = if leader == self.node_id {
                let appended = self.append(topic, index, batch).await;
                appended.unwrap_or_else(|refused| refused.code)
            } else {
                let answered = self.request(leader, topic, index, batch).await;
                answered.map_err(|error| format!("broker {leader} did not answer: {error}"))?
            };

            if code != ErrorCode::None {
                return Err(format!("{name}-{index} refused them with {}", code.name()));
            }
        }
        Ok(())
    }

    async fn append(&self, topic: &Topic, index: i32, batch: Bytes) -> Result<ErrorCode, Refused> {
        let clock = &self.runtime.clock;
        let deadline = clock.now().after(Duration::from_millis(TIMEOUT_MS.into()));
        let (partition, settings) = self.metadata.snapshot().await.partition_of(topic, index)?;

        let allows_zstd = true;
        let rules = settings.produce_rules(clock.wall(), allows_zstd);
        let mut budget = WorkBudget::new();
        let batches = self.validators.validate(batch, rules, &mut budget).await?;
        let name = topic.name.as_str();
        self.schemas.check(name, &settings, &batches).await?;

        let appended = partition.append(batches, Acks::All, None, None).await?;
        let acknowledged = partition.until_acknowledged(appended.wait, deadline).await;
        Ok(acknowledged.unwrap_or(ErrorCode::RequestTimedOut))
    }

    async fn request(
        &self,
        leader: NodeId,
        topic: &Topic,
        index: i32,
        batch: Bytes,
    ) -> Result<ErrorCode, NoAnswer> {
        let data = PartitionProduceData {
            index,
            records: Some(batch.into()),
            ..Default::default()
        };
        let request = ProduceRequest {
            acks: -1,
            timeout_ms: TIMEOUT_MS.into(),
            topic_data: vec![TopicProduceData {
                name: (&topic.name).into(),
                topic_id: topic.id,
                partition_data: vec![data],
                ..Default::default()
            }],
            ..Default::default()
        };

        let response = self.connections.call(leader, &request).await?;
        let answer = response.responses.first();
        let answer = answer.and_then(|topic| topic.partition_responses.first());
        let code = answer.and_then(|answer| ErrorCode::from_wire(answer.error_code));
        Ok(code.unwrap_or(ErrorCode::UnknownServerError))
    }
}
