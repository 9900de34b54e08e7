//! Requests about the records of a topic.

use bytes::Bytes;
use milena_batch::{BatchBuilder, Compression};
use milena_types::{Offset, ProducerEpoch, ProducerId, Sequence, Timestamp, Uuid};
use milena_wire::TOPIC_IDS_SINCE;
use milena_world::EPOCH_MS;

use crate::observation::Form;
use crate::plan::security::PARTITIONS;
use crate::workload::security::probe::{Probe, Sending};

/// The size of a value. A few batches of it exceed what a small quota allows in a whole window.
const VALUE_BYTES: usize = 500;
/// The first version of Fetch that has the replica's id in `replica_state`.
const REPLICA_STATE_SINCE: i16 = 15;
/// The timestamp that asks for the end of a log, and the offset that stands for it.
const LATEST: i64 = -1;

/// Writes a record to each partition, so that any broker can serve a part of the request.
pub(super) fn produce(probe: &Probe) -> Sending {
    use milena_wire::messages::produce_request::*;

    let partition = |part: &Probe, index| PartitionProduceData {
        index,
        records: Some(marked_batch(part, index).into()),
        ..Default::default()
    };
    let is_transactional = probe.asked.form == Form::Transactional;
    let request = ProduceRequest {
        transactional_id: is_transactional.then(|| probe.transactional_id()),
        acks: -1,
        timeout_ms: 1_000,
        topic_data: probe.parts(|part| {
            let (name, topic_id) = part.name_or_id(TOPIC_IDS_SINCE);
            TopicProduceData {
                name,
                topic_id,
                partition_data: (0..PARTITIONS)
                    .map(|index| partition(part, index))
                    .collect(),
                ..Default::default()
            }
        }),
        ..Default::default()
    };

    probe.ask_in_parts(
        request,
        |response, own| {
            response
                .responses
                .retain(|topic| own.is_topic(&topic.name, topic.topic_id))
        },
        |response, outcome| {
            for partition in response
                .responses
                .iter()
                .flat_map(|topic| &topic.partition_responses)
            {
                outcome.has_moved_records |= partition.error_code == 0;
                outcome.reply.has_data |= partition.base_offset >= 0;
            }
            outcome.charge(VALUE_BYTES * PARTITIONS as usize, response.throttle_time_ms);
        },
    )
}

fn marked_batch(probe: &Probe, partition: i32) -> Bytes {
    // In a request with several parts, plain batches also stand beside a transactional one of the
    // same topic.
    let stays_plain = !probe.others.is_empty() && partition != probe.asked.mark % PARTITIONS;

    let mut batch = BatchBuilder::new(Compression::None);
    if probe.asked.form == Form::Transactional && !stays_plain {
        batch = batch
            .producer(
                ProducerId(probe.producer_id()),
                ProducerEpoch(0),
                Sequence(0),
            )
            .transactional(true);
    }

    let value = format!("{:x<VALUE_BYTES$}", probe.asked.mark);
    batch.append(Timestamp(EPOCH_MS), None, Some(value.as_bytes()), &[]);
    batch.build(Offset::ZERO)
}

/// Reads the start of each partition; at a controller, that of the metadata log.
pub(super) fn fetch(probe: &Probe) -> Sending {
    use milena_wire::messages::fetch_request::*;

    let partition = |partition| FetchPartition {
        partition,
        partition_max_bytes: 1_000,
        ..Default::default()
    };
    let mut request = FetchRequest {
        topics: probe.parts(|part| {
            let (topic, topic_id) = part.name_or_id(TOPIC_IDS_SINCE);
            FetchTopic {
                topic,
                topic_id,
                partitions: (0..PARTITIONS).map(partition).collect(),
                ..Default::default()
            }
        }),
        ..Default::default()
    };

    if probe.asked.is_to_controller {
        request.cluster_id = Some(probe.claimed_cluster());
        request.topics[0].topic_id = Uuid::ONE;
        request.topics[0].partitions.truncate(1);
    } else if probe.asked.form == Form::AsBroker && probe.asked.version < REPLICA_STATE_SINCE {
        request.replica_id = probe.node_id();
    } else if probe.asked.form == Form::AsBroker {
        request.replica_state.replica_id = probe.node_id();
    }

    probe.ask_in_parts(
        request,
        |response, own| {
            response
                .responses
                .retain(|topic| own.is_topic(&topic.topic, topic.topic_id))
        },
        |response, outcome| {
            let mut bytes = 0;
            for partition in response
                .responses
                .iter()
                .flat_map(|topic| &topic.partitions)
            {
                bytes += partition
                    .records
                    .as_ref()
                    .map_or(0, |records| records.len());
                outcome.reply.has_data |= bytes > 0 || partition.high_watermark > 0;
            }

            outcome.has_moved_records = bytes > 0;
            outcome.is_empty = response.responses.is_empty() && response.error_code == 0;
            outcome.charge(bytes, response.throttle_time_ms);
        },
    )
}

pub(super) fn list_offsets(probe: &Probe) -> Sending {
    use milena_wire::messages::list_offsets_request::*;

    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: probe.parts(|part| ListOffsetsTopic {
            name: part.topic(),
            partitions: vec![ListOffsetsPartition {
                timestamp: LATEST,
                ..Default::default()
            }],
            ..Default::default()
        }),
        ..Default::default()
    };
    probe.ask_in_parts(
        request,
        |response, own| response.topics.retain(|topic| topic.name == own.topic()),
        |response, outcome| {
            let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            outcome.reply.has_data = partitions.any(|partition| partition.offset >= 0);
        },
    )
}

pub(super) fn offset_for_leader_epoch(probe: &Probe) -> Sending {
    use milena_wire::messages::offset_for_leader_epoch_request::*;

    let request = OffsetForLeaderEpochRequest {
        topics: probe.parts(|part| OffsetForLeaderTopic {
            topic: part.topic(),
            partitions: vec![OffsetForLeaderPartition::default()],
            ..Default::default()
        }),
        ..Default::default()
    };
    probe.ask_in_parts(
        request,
        |response, own| response.topics.retain(|topic| topic.topic == own.topic()),
        |response, outcome| {
            let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            outcome.reply.has_data = partitions.any(|partition| partition.end_offset >= 0);
        },
    )
}

pub(super) fn delete_records(probe: &Probe) -> Sending {
    use milena_wire::messages::delete_records_request::*;

    let request = DeleteRecordsRequest {
        topics: probe.parts(|part| DeleteRecordsTopic {
            name: part.topic(),
            partitions: vec![DeleteRecordsPartition {
                offset: if part.is_harmful { LATEST } else { 0 },
                ..Default::default()
            }],
            ..Default::default()
        }),
        timeout_ms: 1_000,
        ..Default::default()
    };
    probe.ask_in_parts(
        request,
        |response, own| response.topics.retain(|topic| topic.name == own.topic()),
        |_, _| {},
    )
}

pub(super) fn describe_producers(probe: &Probe) -> Sending {
    use milena_wire::messages::describe_producers_request::*;

    let request = DescribeProducersRequest {
        topics: probe.parts(|part| TopicRequest {
            name: part.topic(),
            partition_indexes: vec![0],
            ..Default::default()
        }),
        ..Default::default()
    };
    probe.ask_in_parts(
        request,
        |response, own| response.topics.retain(|topic| topic.name == own.topic()),
        |response, outcome| {
            let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            outcome.reply.has_data = partitions.any(|found| !found.active_producers.is_empty());
        },
    )
}
