//! A compacted topic with one partition, and an append that succeeds for only one writer at each
//! offset.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_batch::{BatchBuilder, Compression};
use milena_client::state_topic::{
    CopyWatch, Standing, StateTopic, ensure_topic, replication_factor,
};
use milena_client::{Client, ClientError, Fetched, OffsetSpec, TopicInfo};
use milena_types::{
    ErrorCode, Isolation, NodeId, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence,
    Timestamp, TopicId, TopicName,
};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_wire::{Records, Str};

use crate::call::Entry;

const PARTITION: PartitionIndex = PartitionIndex(0);
/// Far above the producer ids that a controller assigns. All versions that share a topic must agree
/// on it.
const FIRST_PRODUCER_ID: i64 = 1 << 62;
const READ_WAIT: Duration = Duration::from_millis(100);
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
    topic: StateTopic,
    /// With `None`, the topic gets the replication factor of the offsets topic.
    replication_factor: Option<i16>,
}

impl Topic {
    pub fn new(client: &Client, name: TopicName, replication_factor: Option<i16>) -> Topic {
        let topic = StateTopic {
            client: client.clone(),
            name,
            isolation: Isolation::ReadUncommitted,
        };
        Topic {
            topic,
            replication_factor,
        }
    }

    pub fn name(&self) -> &TopicName {
        &self.topic.name
    }

    /// Creates the topic if it is missing, and checks that it keeps its records. Returns its id and
    /// log start.
    pub async fn prepare(&self) -> Result<(TopicId, Offset), TopicError> {
        if self.topic.find().await?.is_none() {
            let factor = replication_factor(&self.topic.client, self.replication_factor).await?;
            let configs = BTreeMap::from([("cleanup.policy".to_owned(), "compact".to_owned())]);
            let definition = self.topic.definition(1, factor, configs);
            ensure_topic(&self.topic.client, definition).await?;
        }

        let start = self.offset(OffsetSpec::Earliest).await?;
        let info = self.info().await?;
        if info.partitions.len() != 1 {
            return Err(self.unusable(format!(
                "has {} partitions, but must have one",
                info.partitions.len()
            )));
        }
        if let Some(problem) = self.topic.compaction_problem().await? {
            return Err(TopicError::Unusable(UnusableTopic(problem)));
        }
        Ok((info.id, start))
    }

    /// The id and the log start of the topic, if a mirror has made it.
    pub async fn as_copy(&self) -> Result<Option<(TopicId, Offset)>, ClientError> {
        let mut watch = CopyWatch::new(&self.topic.client, vec![self.name().clone()]);
        if watch.look().await? == Standing::Unchanged {
            return Ok(None);
        }
        let id = self.topic.describe().await?.id;
        Ok(Some((id, self.offset(OffsetSpec::Earliest).await?)))
    }

    pub fn unusable(&self, problem: String) -> TopicError {
        TopicError::Unusable(UnusableTopic(format!("topic {} {problem}", self.name())))
    }

    /// The client's cached metadata, which reads keep up to date.
    pub async fn info(&self) -> Result<TopicInfo, ClientError> {
        let info = self.topic.client.cluster().await.topics.remove(self.name());
        info.ok_or_else(|| self.error(ErrorCode::UnknownTopicOrPartition))
    }

    pub async fn offset(&self, spec: OffsetSpec) -> Result<Offset, ClientError> {
        self.topic.offset(PARTITION, spec).await
    }

    /// Committed records from `offset` on. Waits briefly if there are none.
    pub async fn read(&self, offset: Offset) -> Result<Fetched, ClientError> {
        self.topic.read(PARTITION, offset, READ_WAIT).await
    }

    /// Tries once to append `records` as one batch at `end`. The producer id is derived from `end`,
    /// and a leader accepts the first sequence number of a producer only once. It takes a second
    /// batch for a retry and may acknowledge it, so only a read tells which batch is in the log.
    pub async fn offer(
        &self,
        end: Offset,
        records: &[Entry],
        now: Timestamp,
    ) -> Result<(), ClientError> {
        let codec = if records.len() > UNCOMPRESSED_RECORDS_MAX {
            Compression::Gzip
        } else {
            Compression::None
        };
        let producer = ProducerId(FIRST_PRODUCER_ID | end.get());
        let mut batch = BatchBuilder::new(codec).producer(producer, ProducerEpoch(0), Sequence(0));
        for Entry { key, value } in records {
            batch.append(now, Some(key), value.as_deref(), &[]);
        }

        let records = Some(Records::from(batch.build(Offset::ZERO)));
        let info = self.info().await?;
        let topic = TopicProduceData {
            name: Str::from(self.name()),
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
        let leader = info
            .partitions
            .get(&PARTITION)
            .map_or(NodeId::NONE, |partition| partition.leader);

        let response = self
            .topic
            .client
            .connection(leader)
            .await?
            .call(&request)
            .await?;

        let answer = response
            .responses
            .first()
            .and_then(|topic| topic.partition_responses.first());

        // A sequence error means that a batch for `end` is there already. The read tells whose it
        // is.
        match answer.and_then(|answer| ErrorCode::from_wire(answer.error_code)) {
            Some(
                ErrorCode::None
                | ErrorCode::OutOfOrderSequenceNumber
                | ErrorCode::DuplicateSequenceNumber,
            ) => Ok(()),
            code => Err(self.error(code.unwrap_or(ErrorCode::UnknownServerError))),
        }
    }

    fn error(&self, code: ErrorCode) -> ClientError {
        ClientError::Api {
            what: format!("topic {}", self.name()),
            code,
            message: None,
        }
    }
}
