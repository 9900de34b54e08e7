//! The logs of partitions as requests name them, and the batches that are sent to them.

use milena_batch::BatchHeader;
use milena_metadata::{Image, Topic};
use milena_types::TopicId;
use milena_wire::messages::produce_request::{ProduceRequest, TopicProduceData};
use milena_wire::messages::produce_response::{PartitionProduceResponse, ProduceResponse};
use milena_wire::{Records, Str};

/// A partition. Depending on its version, a request gives the name of the topic or its id.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct LogName {
    pub(crate) topic: Str,
    pub(crate) topic_id: TopicId,
    pub(crate) partition: i32,
}

impl LogName {
    /// Its topic, unless that was deleted.
    pub(crate) fn topic_in<'a>(&self, image: &'a Image) -> Option<&'a Topic> {
        if self.topic_id.is_zero() {
            image.topic(&self.topic)
        } else {
            image.topic_by_id(self.topic_id)
        }
    }
}

/// The first batch for a partition in a Produce request.
pub(crate) struct SentBatch {
    pub(crate) log: LogName,
    pub(crate) header: BatchHeader,
}

impl SentBatch {
    /// The part of `response` about it.
    pub(crate) fn answer_in<'a>(
        &self,
        response: &'a ProduceResponse,
    ) -> Option<&'a PartitionProduceResponse> {
        let log = &self.log;
        let mut topics = response.responses.iter();
        let topic =
            topics.find(|topic| topic.name == log.topic && topic.topic_id == log.topic_id)?;
        let mut partitions = topic.partition_responses.iter();
        partitions.find(|partition| partition.index == log.partition)
    }
}

/// The batches of `request` that have a valid header.
pub(crate) fn batches(request: &ProduceRequest) -> Vec<SentBatch> {
    let mut batches = Vec::new();
    for TopicProduceData {
        name,
        topic_id,
        partition_data,
        ..
    } in &request.topic_data
    {
        for data in partition_data {
            let bytes = data.records.clone().and_then(Records::into_bytes);
            let Ok(header) = BatchHeader::parse(&bytes.unwrap_or_default()) else {
                continue;
            };

            let log = LogName {
                topic: name.clone(),
                topic_id: *topic_id,
                partition: data.index,
            };
            batches.push(SentBatch { log, header });
        }
    }
    batches
}
