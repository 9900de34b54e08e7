//! The topics of the brokers, with their logs in memory, and the requests about them.

use std::ops::RangeInclusive;

use bytes::Bytes;
use milena_batch::{Batch, BatchBuilder, Compression, ProduceRules, validate_produce};
use milena_types::{ErrorCode, LeaderEpoch, Offset, Timestamp, TopicId};
use milena_wire::messages::create_topics_request::CreateTopicsRequest;
use milena_wire::messages::create_topics_response::{CreatableTopicResult, CreateTopicsResponse};
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::fetch_response::{FetchResponse, FetchableTopicResponse, PartitionData};
use milena_wire::messages::list_offsets_request::ListOffsetsRequest;
use milena_wire::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use milena_wire::messages::metadata_request::MetadataRequest;
use milena_wire::messages::metadata_response::{
    MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use milena_wire::messages::offset_for_leader_epoch_request::OffsetForLeaderEpochRequest;
use milena_wire::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderEpochResponse, OffsetForLeaderTopicResult,
};
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::produce_response::{
    PartitionProduceResponse, ProduceResponse, TopicProduceResponse,
};
use milena_wire::{Records, Str};
use milena_world::EPOCH_MS;

use super::brokers::State;

/// A partition's log. Its leader is broker 1 or 2.
#[derive(Clone, Default)]
pub struct Log {
    pub batches: Vec<Batch>,
    pub start: i64,
    pub leader: i32,
    /// The follower to which the leader sends each consumer that has a rack.
    pub read_replica: Option<i32>,
    pub epoch: i32,
}

impl Log {
    /// Appends the numbers `values` in one batch. Each is also its record's timestamp.
    pub fn append_numbers(&mut self, values: RangeInclusive<u32>) {
        let mut builder =
            BatchBuilder::new(Compression::None).leader_epoch(LeaderEpoch(self.epoch));
        for value in values {
            let text = value.to_string();
            builder.append(Timestamp(value.into()), None, Some(text.as_bytes()), &[]);
        }

        let bytes = builder.build(Offset(self.end()));
        self.batches.push(Batch::parse(bytes).unwrap());
    }

    fn append(&mut self, bytes: Bytes) -> (ErrorCode, i64) {
        let batch = validate_produce(bytes, &ProduceRules::defaults(Timestamp(EPOCH_MS)));
        let batch = batch
            .expect("the client makes valid batches")
            .pop()
            .expect("one batch");

        let same = self.batches.iter().find(|old| {
            old.header.producer_id.is_idempotent()
                && old.header.producer_id == batch.header.producer_id
                && old.header.base_sequence == batch.header.base_sequence
        });
        if let Some(old) = same {
            return (ErrorCode::None, old.header.base_offset.get());
        }

        let end = Offset(self.end());
        let placed: Vec<u8> = batch
            .placed_at(end, LeaderEpoch(self.epoch))
            .iter()
            .flat_map(|piece| piece.to_vec())
            .collect();
        self.batches
            .push(Batch::parse(Bytes::from(placed)).unwrap());
        (ErrorCode::None, end.get())
    }

    fn end(&self) -> i64 {
        self.batches
            .last()
            .map_or(self.start, |batch| batch.header.next_offset().get())
    }

    /// The last offset of `epoch` or an older one.
    fn end_of(&self, epoch: i32) -> (i32, i64) {
        let older = self
            .batches
            .iter()
            .rev()
            .find(|batch| batch.header.partition_leader_epoch.get() <= epoch);
        older.map_or((-1, -1), |batch| {
            (
                batch.header.partition_leader_epoch.get(),
                batch.header.next_offset().get(),
            )
        })
    }
}

impl State {
    pub fn create(&mut self, topic: &str, partitions: i32) {
        self.created += 1;
        let log = |index: i32| Log {
            leader: 1 + index % 2,
            ..Log::default()
        };
        let id = TopicId::from_entropy(self.created, 7);
        self.topics
            .insert(topic.to_owned(), (id, (0..partitions).map(log).collect()));
    }

    pub fn log(&mut self, topic: &str, partition: i32) -> &mut Log {
        &mut self.topics.get_mut(topic).unwrap().1[partition as usize]
    }

    pub(super) fn log_of(&self, id: TopicId, partition: i32) -> Option<&Log> {
        self.topics
            .values()
            .find(|(known, _)| *known == id)?
            .1
            .get(partition as usize)
    }

    pub(super) fn name_of(&self, id: TopicId) -> Option<String> {
        self.topics
            .iter()
            .find(|(_, (known, _))| *known == id)
            .map(|(name, _)| name.clone())
    }

    pub(super) fn metadata(&self, request: &MetadataRequest) -> MetadataResponse {
        let broker = |node_id| MetadataResponseBroker {
            node_id,
            host: Str::from("node"),
            port: 9000 + node_id,
            ..Default::default()
        };
        let partition = |(index, log): (usize, &Log)| MetadataResponsePartition {
            partition_index: index as i32,
            leader_id: log.leader,
            leader_epoch: log.epoch,
            ..Default::default()
        };

        let named = |name: String| {
            let found = self.topics.get(&name);
            MetadataResponseTopic {
                name: Some(name.into()),
                topic_id: found.map_or(TopicId::ZERO, |(id, _)| *id),
                error_code: if found.is_some() { 0 } else { 3 },
                partitions: found
                    .iter()
                    .flat_map(|(_, logs)| logs.iter().enumerate().map(partition))
                    .collect(),
                ..Default::default()
            }
        };

        let names: Vec<String> = match &request.topics {
            None => self.topics.keys().cloned().collect(),
            Some(asked) => asked
                .iter()
                .map(|topic| topic.name.as_ref().unwrap().to_string())
                .collect(),
        };
        let topics = names.into_iter().map(named).collect();
        MetadataResponse {
            brokers: vec![broker(1), broker(2)],
            topics,
            ..Default::default()
        }
    }

    /// One partition with news, like a broker whose response is full.
    pub(super) fn fetch(&self, node: i32, request: &FetchRequest) -> Option<FetchResponse> {
        for topic in &request.topics {
            for one in &topic.partitions {
                let named = self.topics.get(&*topic.topic);
                let id = named.map_or(topic.topic_id, |(id, _)| *id);
                let log = self.log_of(id, one.partition);
                let follower = log.and_then(|log| log.read_replica);
                let redirect = follower.filter(|id| *id != node && !request.rack_id.is_empty());

                let error = match log {
                    None => ErrorCode::UnknownTopicId,
                    Some(log) if log.leader != node && follower != Some(node) => {
                        ErrorCode::NotLeaderOrFollower
                    }
                    Some(log) if !(log.start..=log.end()).contains(&one.fetch_offset) => {
                        ErrorCode::OffsetOutOfRange
                    }
                    Some(log) if log.end() == one.fetch_offset => continue,
                    Some(_) => ErrorCode::None,
                };

                let after = log.iter().flat_map(|log| &log.batches);
                let after =
                    after.filter(|batch| batch.header.next_offset().get() > one.fetch_offset);
                let bytes: Vec<u8> = after
                    .take(2)
                    .flat_map(|batch| batch.bytes.to_vec())
                    .collect();

                let data = PartitionData {
                    partition_index: one.partition,
                    error_code: error.code(),
                    high_watermark: log.map_or(-1, Log::end),
                    preferred_read_replica: redirect.unwrap_or(-1),
                    records: Some(Records::from(Bytes::from(
                        if error.is_error() || redirect.is_some() {
                            Vec::new()
                        } else {
                            bytes
                        },
                    ))),
                    ..Default::default()
                };

                let topic_id = topic.topic_id;
                let topic = FetchableTopicResponse {
                    topic: topic.topic.clone(),
                    topic_id,
                    partitions: vec![data],
                    ..Default::default()
                };
                return Some(FetchResponse {
                    responses: vec![topic],
                    ..Default::default()
                });
            }
        }

        None
    }

    pub(super) fn list_offsets(
        &mut self,
        node: i32,
        request: &ListOffsetsRequest,
        fault: Option<ErrorCode>,
    ) -> ListOffsetsResponse {
        let mut topics = Vec::new();
        for topic in &request.topics {
            let mut partitions = Vec::new();
            for one in &topic.partitions {
                let log = self.log(&topic.name, one.partition_index);
                let offset = match one.timestamp {
                    -1 => log.end(),
                    -2 => log.start,
                    // the timestamp of a record is its value, and each test appends the values in
                    // order
                    at => log
                        .batches
                        .iter()
                        .map(|batch| &batch.header)
                        .find(|header| header.max_timestamp.get() >= at)
                        .map_or(-1, |header| {
                            header.base_offset.get() + (at - header.base_timestamp.get()).max(0)
                        }),
                };

                let error_code = if log.leader == node {
                    fault.map_or(0, ErrorCode::code)
                } else {
                    ErrorCode::NotLeaderOrFollower.code()
                };

                let partition_index = one.partition_index;
                let leader_epoch = log.epoch;
                partitions.push(ListOffsetsPartitionResponse {
                    partition_index,
                    error_code,
                    offset,
                    leader_epoch,
                    ..Default::default()
                });
            }

            let name = topic.name.clone();
            topics.push(ListOffsetsTopicResponse {
                name,
                partitions,
                ..Default::default()
            });
        }

        ListOffsetsResponse {
            topics,
            ..Default::default()
        }
    }

    pub(super) fn epochs(
        &mut self,
        request: &OffsetForLeaderEpochRequest,
    ) -> OffsetForLeaderEpochResponse {
        let mut topics = Vec::new();
        for topic in &request.topics {
            let mut partitions = Vec::new();
            for one in &topic.partitions {
                let (leader_epoch, end_offset) = self
                    .log(&topic.topic, one.partition)
                    .end_of(one.leader_epoch);
                let partition = one.partition;
                partitions.push(EpochEndOffset {
                    partition,
                    leader_epoch,
                    end_offset,
                    ..Default::default()
                });
            }

            let topic = topic.topic.clone();
            topics.push(OffsetForLeaderTopicResult {
                topic,
                partitions,
                ..Default::default()
            });
        }

        OffsetForLeaderEpochResponse {
            topics,
            ..Default::default()
        }
    }

    pub(super) fn produce(
        &mut self,
        node: i32,
        request: &ProduceRequest,
        fault: Option<ErrorCode>,
    ) -> ProduceResponse {
        let mut responses = Vec::new();
        for topic in &request.topic_data {
            let mut partition_responses = Vec::new();
            for partition in &topic.partition_data {
                let name = self.name_of(topic.topic_id).unwrap();
                let log = self.log(&name, partition.index);
                let bytes = partition.records.clone().unwrap().into_bytes().unwrap();
                let (code, base_offset) = match fault {
                    Some(code) => (code, -1),
                    None if node != log.leader => (ErrorCode::NotLeaderOrFollower, -1),
                    None => log.append(bytes),
                };
                partition_responses.push(PartitionProduceResponse {
                    index: partition.index,
                    error_code: code.code(),
                    base_offset,
                    ..Default::default()
                });
            }

            let topic_id = topic.topic_id;
            responses.push(TopicProduceResponse {
                topic_id,
                partition_responses,
                ..Default::default()
            });
        }

        ProduceResponse {
            responses,
            ..Default::default()
        }
    }

    pub(super) fn create_topics(&mut self, request: &CreateTopicsRequest) -> CreateTopicsResponse {
        let mut topics = Vec::new();
        for topic in &request.topics {
            let exists = self.topics.contains_key(&*topic.name);
            if !exists {
                self.create(&topic.name, topic.num_partitions);
            }

            topics.push(CreatableTopicResult {
                name: topic.name.clone(),
                topic_id: self.topics[&*topic.name].0,
                error_code: if exists {
                    ErrorCode::TopicAlreadyExists.code()
                } else {
                    0
                },
                ..Default::default()
            });
        }

        CreateTopicsResponse {
            topics,
            ..Default::default()
        }
    }
}
