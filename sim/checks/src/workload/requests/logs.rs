//! The requests that write, read and cut the log of one partition.

use bytes::Bytes;
use milena_types::TopicId;
use milena_wire::Str;
use milena_wire::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use milena_wire::messages::fetch_response::{FetchResponse, PartitionData};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_wire::messages::produce_response::{PartitionProduceResponse, ProduceResponse};

use crate::plan::PlanPartition;

/// A partition, as a client knows it. Its topic may have been deleted since. The version of a request
/// decides whether the name or the id is sent.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Partition {
    pub(crate) topic: Str,
    pub(crate) topic_id: TopicId,
    pub(crate) index: i32,
}

impl From<PlanPartition> for Partition {
    fn from(tp: PlanPartition) -> Partition {
        Partition::by_name(tp.topic_name(), tp.index().get())
    }
}

impl Partition {
    pub(crate) fn by_name(topic: impl Into<Str>, index: i32) -> Partition {
        Partition {
            topic: topic.into(),
            topic_id: TopicId::ZERO,
            index,
        }
    }

    pub(crate) fn by_id(topic_id: TopicId, index: i32) -> Partition {
        Partition {
            topic: Str::new(),
            topic_id,
            index,
        }
    }

    /// Writes with `acks=all`. Each batch is an entry of its own.
    pub(crate) fn produce(&self, batches: &[Bytes], timeout_ms: i32) -> ProduceRequest {
        let entry = |batch: &Bytes| PartitionProduceData {
            index: self.index,
            records: Some(batch.clone().into()),
            ..Default::default()
        };
        ProduceRequest {
            acks: -1,
            timeout_ms,
            topic_data: vec![TopicProduceData {
                name: self.topic.clone(),
                topic_id: self.topic_id,
                partition_data: batches.iter().map(entry).collect(),
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    pub(crate) fn fetch(&self, from: i64, max_bytes: i32) -> FetchRequest {
        FetchRequest {
            topics: vec![FetchTopic {
                topic: self.topic.clone(),
                topic_id: self.topic_id,
                partitions: vec![FetchPartition {
                    partition: self.index,
                    fetch_offset: from,
                    partition_max_bytes: max_bytes,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    pub(crate) fn delete_records(&self, below: i64, timeout_ms: i32) -> DeleteRecordsRequest {
        DeleteRecordsRequest {
            topics: vec![DeleteRecordsTopic {
                name: self.topic.clone(),
                partitions: vec![DeleteRecordsPartition {
                    partition_index: self.index,
                    offset: below,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            timeout_ms,
            ..Default::default()
        }
    }
}

/// The answer to the last entry of [`Partition::produce`].
pub(crate) fn produced(mut response: ProduceResponse) -> Option<PartitionProduceResponse> {
    response.responses.pop()?.partition_responses.pop()
}

/// The answer to [`Partition::fetch`].
pub(crate) fn fetched(mut response: FetchResponse) -> Option<PartitionData> {
    response.responses.pop()?.partitions.pop()
}
