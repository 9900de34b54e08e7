//! A compacted topic with one partition, and an append that succeeds for only one writer at each offset.

use std::time::Duration;

use milena_batch::{BatchBuilder, Compression};
use milena_client::{
    Client, ClientError, Configured, FetchOptions, Fetched, NewTopic, OffsetSpec, TopicInfo,
};
use milena_types::{
    ErrorCode, Isolation, NodeId, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, Timestamp,
    TopicId, TopicName,
};
use milena_wire::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
use milena_wire::{Records, Str};

use crate::call::Entry;

const PARTITION: PartitionIndex = PartitionIndex(0);
/// Far above the producer ids that a controller assigns. All versions that share a topic must agree on it.
const FIRST_PRODUCER_ID: i64 = 1 << 62;
const PRODUCE_TIMEOUT_MS: i32 = 3000;
/// Batches with more records are compressed, so that a large deletion fits into one.
const UNCOMPRESSED_RECORDS_MAX: usize = 100;

/// The registry cannot keep its data in the topic until an operator acts. The message says how.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct UnusableTopic(pub(crate) String);

#[derive(Debug, thiserror::Error)]
pub(crate) enum TopicError {
    #[error(transparent)]
    Unusable(UnusableTopic),
    #[error(transparent)]
    Client(#[from] ClientError),
}

pub(crate) struct Topic {
    pub client: Client,
    pub name: TopicName,
    /// `None`: that of the offsets topic.
    pub replication_factor: Option<i16>,
}

impl Topic {
    /// Creates the topic if it is missing, and checks that it keeps its records. Returns its id and log start.
    pub async fn prepare(&self) -> Result<(TopicId, Offset), TopicError> {
        match self.client.describe_topics(std::slice::from_ref(&self.name)).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => self.create().await?,
            described => _ = described?,
        }
        let start = self.offset(OffsetSpec::Earliest).await?;
        let info = self.info().await?;
        if info.partitions.len() != 1 {
            return Err(self.unusable(format!("has {} partitions, but must have one", info.partitions.len())));
        }
        let policy = self.setting(Configured::Topic(self.name.as_str()), "cleanup.policy").await?;
        if policy.contains("delete") {
            return Err(
                self.unusable(format!("would lose data with cleanup.policy={policy}: set it to compact"))
            );
        }
        Ok((info.id, start))
    }

    pub fn unusable(&self, problem: String) -> TopicError {
        TopicError::Unusable(UnusableTopic(format!("topic {} {problem}", self.name)))
    }

    async fn create(&self) -> Result<(), ClientError> {
        // not the number of live brokers, which is too low while a cluster starts
        let factor = match self.replication_factor {
            Some(factor) => factor,
            None => {
                let broker = self.client.describe_cluster().await?.brokers.into_keys().next();
                let broker = Configured::Broker(broker.unwrap_or(NodeId::NONE));
                self.setting(broker, "offsets.topic.replication.factor").await?.parse().unwrap_or(-1)
            }
        };
        let configs = [("cleanup.policy", "compact"), ("unclean.leader.election.enable", "false")];
        let configs = configs.map(|(key, value)| (key.to_owned(), value.to_owned())).to_vec();
        let topic = NewTopic { configs, ..NewTopic::new(self.name.as_str(), 1, factor) };
        match self.client.create_topics(&[topic]).await?.pop().map(|created| created.result) {
            Some(Err(error)) if error.code() != Some(ErrorCode::TopicAlreadyExists) => Err(error),
            _ => Ok(()),
        }
    }

    async fn setting(&self, of: Configured<'_>, name: &str) -> Result<String, ClientError> {
        let found = self.client.settings(of).await?.into_iter().find(|setting| setting.name == name);
        Ok(found.and_then(|setting| setting.value).unwrap_or_default())
    }

    /// The client's cached metadata, which reads keep up to date.
    pub async fn info(&self) -> Result<TopicInfo, ClientError> {
        let info = self.client.cluster().await.topics.remove(&self.name);
        info.ok_or_else(|| self.error(ErrorCode::UnknownTopicOrPartition))
    }

    pub async fn offset(&self, spec: OffsetSpec) -> Result<Offset, ClientError> {
        Ok(self.client.list_offsets(&self.name, PARTITION, spec, Isolation::ReadUncommitted).await?.offset)
    }

    /// Committed records from `offset` on. Waits briefly if there are none.
    pub async fn read(&self, offset: Offset) -> Result<Fetched, ClientError> {
        let options = FetchOptions { max_wait: Duration::from_millis(100), ..FetchOptions::default() };
        self.client.fetch(&self.name, PARTITION, offset, &options).await
    }

    /// Tries once to append `records` as one batch at `end`. The producer id is derived from `end`, and a
    /// leader accepts the first sequence number of a producer only once. It takes a second batch for a retry
    /// and may acknowledge it, so only a read tells which batch is in the log.
    pub async fn offer(&self, end: Offset, records: &[Entry], now: Timestamp) -> Result<(), ClientError> {
        let codec =
            if records.len() > UNCOMPRESSED_RECORDS_MAX { Compression::Gzip } else { Compression::None };
        let producer = ProducerId(FIRST_PRODUCER_ID | end.get());
        let mut batch = BatchBuilder::new(codec).producer(producer, ProducerEpoch(0), Sequence(0));
        for Entry { key, value } in records {
            batch.append(now, Some(key), value.as_deref(), &[]);
        }
        let records = Some(Records::from(batch.build(Offset::ZERO)));
        let info = self.info().await?;
        let topic = TopicProduceData {
            name: Str::from(&self.name),
            topic_id: info.id,
            partition_data: vec![PartitionProduceData {
                index: PARTITION.get(),
                records,
                ..Default::default()
            }],
            ..Default::default()
        };
        let request = ProduceRequest {
            acks: -1,
            timeout_ms: PRODUCE_TIMEOUT_MS,
            topic_data: vec![topic],
            ..Default::default()
        };
        let leader = info.partitions.get(&PARTITION).map_or(NodeId::NONE, |partition| partition.leader);
        let response = self.client.connection(leader).await?.call(&request).await?;
        let answer = response.responses.first().and_then(|topic| topic.partition_responses.first());
        match answer.and_then(|answer| ErrorCode::from_wire(answer.error_code)) {
            Some(
                ErrorCode::None | ErrorCode::OutOfOrderSequenceNumber | ErrorCode::DuplicateSequenceNumber,
            ) => Ok(()),
            code => Err(self.error(code.unwrap_or(ErrorCode::UnknownServerError))),
        }
    }

    fn error(&self, code: ErrorCode) -> ClientError {
        ClientError::Api { what: format!("topic {}", self.name), code, message: None }
    }
}
