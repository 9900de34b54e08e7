//! A private request of Milena: when was the next record at each of some offsets written? It travels
//! in a tagged field of ListOffsets. Any other Kafka ignores that field, and so tells no times.

use bytes::Bytes;
use milena_types::{Offset, PartitionIndex, Timestamp};

use crate::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use crate::messages::list_offsets_response::ListOffsetsResponse;
use crate::{Str, TaggedField, UnknownTags};

/// The field has a number of 64 bits for each partition of the request, in their order.
const TAG: u32 = 0x4d14;

/// The timestamp that costs another Kafka least: it asks for the end of the log.
const LATEST: i64 = -1;
const NO_RECORD: i64 = -1;
const UNKNOWN: i64 = -2;

/// A place in a log. A request can name several in one partition.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Position {
    /// The topic.
    pub topic: Str,
    /// The partition.
    pub partition: PartitionIndex,
    /// The offset.
    pub offset: Offset,
}

/// The first committed record at or after a [`Position`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NextRecord {
    /// It has this timestamp.
    At(Timestamp),
    /// There is none. Transaction markers are no records.
    Nothing,
    /// The broker could not tell in time, or the record has no timestamp.
    Unknown,
}

impl NextRecord {
    /// For how many milliseconds a reader has left it waiting. That is 0 without a record, and for one
    /// with a timestamp in the future.
    pub fn age_ms(self, now: Timestamp) -> Option<u64> {
        match self {
            NextRecord::At(time) => Some(now.get().saturating_sub(time.get()).max(0) as u64),
            NextRecord::Nothing => Some(0),
            NextRecord::Unknown => None,
        }
    }
}

/// The request for `positions`.
pub fn request(positions: &[Position]) -> ListOffsetsRequest {
    let mut topics = Vec::new();
    for of_topic in positions.chunk_by(|left, right| left.topic == right.topic) {
        let partitions = of_topic.iter().map(|position| ListOffsetsPartition {
            partition_index: position.partition.get(),
            timestamp: LATEST,
            ..Default::default()
        });
        topics.push(ListOffsetsTopic {
            name: of_topic[0].topic.clone(),
            partitions: partitions.collect(),
            ..Default::default()
        });
    }

    ListOffsetsRequest {
        replica_id: -1,
        topics,
        unknown_tagged_fields: tags_of(positions.iter().map(|position| position.offset.get())),
        ..Default::default()
    }
}

/// What `request` asks for. `None` if it is an ordinary ListOffsets.
pub fn positions(request: &ListOffsetsRequest) -> Option<Vec<Position>> {
    let mut offsets = numbers_in(&request.unknown_tagged_fields)?;
    let mut positions = Vec::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            positions.push(Position {
                topic: topic.name.clone(),
                partition: PartitionIndex(partition.partition_index),
                offset: Offset(offsets.next()?),
            });
        }
    }
    Some(positions)
}

/// The response with a record for each position of the request.
pub fn response(records: &[NextRecord]) -> ListOffsetsResponse {
    let numbers = records.iter().map(|record| match record {
        NextRecord::At(time) if time.get() >= 0 => time.get(),
        NextRecord::Nothing => NO_RECORD,
        NextRecord::At(_) | NextRecord::Unknown => UNKNOWN,
    });
    ListOffsetsResponse {
        unknown_tagged_fields: tags_of(numbers),
        ..Default::default()
    }
}

/// The records in `response`, in the order of the request. `None` if the broker does not know the
/// request.
pub fn records(response: &ListOffsetsResponse) -> Option<Vec<NextRecord>> {
    let records = numbers_in(&response.unknown_tagged_fields)?.map(|number| match number {
        0.. => NextRecord::At(Timestamp(number)),
        NO_RECORD => NextRecord::Nothing,
        _ => NextRecord::Unknown,
    });
    Some(records.collect())
}

fn tags_of(numbers: impl Iterator<Item = i64>) -> UnknownTags {
    let data = Bytes::from_iter(numbers.flat_map(i64::to_be_bytes));
    UnknownTags::from(vec![TaggedField { tag: TAG, data }])
}

fn numbers_in(tags: &UnknownTags) -> Option<impl Iterator<Item = i64>> {
    let field = tags.iter().find(|field| field.tag == TAG)?;
    let (numbers, _) = field.data.as_chunks();
    Some(numbers.iter().copied().map(i64::from_be_bytes))
}
