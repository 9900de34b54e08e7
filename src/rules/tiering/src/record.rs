//! The records of `__remote_log_metadata`, in Kafka's format. The facts that Kafka does not
//! record are in tagged fields, which its classes skip.

use bytes::Bytes;
use milena_types::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, Timestamp, TopicIdPartition, TopicName, Uuid,
};
use milena_wire::messages::remote_log_segment_metadata_record as segment_record;
use milena_wire::messages::remote_log_segment_metadata_update_record as update_record;
use milena_wire::remote_log_record::RemoteLogRecord;
use milena_wire::{DecodeError, Str, TaggedField, UnknownTags};

use crate::segment::{RemoteSegment, SegmentId, SegmentState, Source};

/// The topic with the metadata of all segments in the store.
pub const METADATA_TOPIC: &str = "__remote_log_metadata";

/// [`RemoteSegment::metadata_offset`]: eight bytes.
const METADATA_OFFSET_TAG: u32 = 10_000;
/// [`RemoteSegment::source`]: the topic's id, then its name.
const SOURCE_TAG: u32 = 10_001;
/// [`Change::only_if_unfinished`]: no content.
const IF_UNFINISHED_TAG: u32 = 10_002;
/// [`RemoteSegment::store`]: sixteen bytes.
const STORE_TAG: u32 = 10_010;

/// A record of [`METADATA_TOPIC`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Record {
    /// A new segment.
    Segment(RemoteSegment),
    /// A segment has a new state.
    Change(Change),
}

/// A change of a segment's state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Change {
    /// The segment.
    pub id: SegmentId,
    /// Its new state.
    pub state: SegmentState,
    /// The broker that changed it.
    pub broker: NodeId,
    /// When it did.
    pub event_time: Timestamp,
    /// Whether the change does not apply to a segment whose copy has finished.
    pub only_if_unfinished: bool,
}

/// A record cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum BadRecord {
    /// It does not have Kafka's format.
    #[error(transparent)]
    Format(#[from] DecodeError),
    /// It is of a kind that brokers do not write.
    #[error("a {0} is not expected in this topic")]
    Kind(&'static str),
    /// A field has an impossible value.
    #[error("the field `{0}` is not valid")]
    Field(&'static str),
}

/// The partition of [`METADATA_TOPIC`] that has the records of `partition`, as in Kafka.
pub fn metadata_partition(partition: TopicIdPartition, count: i32) -> PartitionIndex {
    // Java's `Objects.hash` of the id's low half, its high half and the index
    let id = u128::from_be_bytes(partition.topic_id.0);
    let hash_of_long = |half: u64| (half ^ (half >> 32)) as i32;
    let fields = [
        hash_of_long(id as u64),
        hash_of_long((id >> 64) as u64),
        partition.partition.get(),
    ];

    let mut hash = 1i32;
    for field in fields {
        hash = hash.wrapping_mul(31).wrapping_add(field);
    }

    PartitionIndex((milena_batch::murmur2(&hash.to_be_bytes()) & i32::MAX) % count)
}

impl Record {
    /// The segment that the record is about.
    pub fn id(&self) -> &SegmentId {
        match self {
            Record::Segment(segment) => &segment.id,
            Record::Change(change) => &change.id,
        }
    }

    /// The value of the record. Its key is null.
    pub fn encode(&self) -> Bytes {
        let record = match self {
            Record::Segment(segment) => RemoteLogRecord::from(segment_to_wire(segment)),
            Record::Change(change) => RemoteLogRecord::from(change_to_wire(change)),
        };
        record.encode_at(0).expect("version 0 has every field")
    }

    /// Reads the value of a record.
    pub fn decode(value: Bytes) -> Result<Record, BadRecord> {
        match RemoteLogRecord::decode(value)? {
            RemoteLogRecord::LogSegmentMetadata(record) => {
                segment_from_wire(&record).map(Record::Segment)
            }
            RemoteLogRecord::LogSegmentMetadataUpdate(record) => {
                change_from_wire(&record).map(Record::Change)
            }
            other => Err(BadRecord::Kind(other.name())),
        }
    }
}

fn segment_to_wire(segment: &RemoteSegment) -> segment_record::RemoteLogSegmentMetadataRecord {
    let mut tags = vec![TaggedField {
        tag: METADATA_OFFSET_TAG,
        data: Bytes::copy_from_slice(&segment.metadata_offset.get().to_be_bytes()),
    }];
    if let Some(source) = &segment.source {
        let data = [&source.topic_id.0, source.topic.as_str().as_bytes()].concat();
        tags.push(TaggedField {
            tag: SOURCE_TAG,
            data: data.into(),
        });
    }
    if let Some(store) = segment.store {
        tags.push(TaggedField {
            tag: STORE_TAG,
            data: Bytes::copy_from_slice(&store.0),
        });
    }

    let mut epochs = Vec::new();
    for (epoch, start) in &segment.epochs {
        epochs.push(segment_record::SegmentLeaderEpochEntry {
            leader_epoch: epoch.get(),
            offset: start.get(),
            ..Default::default()
        });
    }

    segment_record::RemoteLogSegmentMetadataRecord {
        remote_log_segment_id: segment_record::RemoteLogSegmentIdEntry {
            topic_id_partition: segment_record::TopicIdPartitionEntry {
                name: Str::from(&segment.id.topic),
                id: segment.id.topic_id,
                partition: segment.id.partition.get(),
                ..Default::default()
            },
            id: segment.id.id,
            ..Default::default()
        },
        start_offset: segment.start.get(),
        end_offset: segment.last_offset().get(),
        broker_id: segment.broker.get(),
        max_timestamp_ms: segment.max_timestamp.get(),
        event_timestamp_ms: segment.event_time.get(),
        segment_leader_epochs: epochs,
        segment_size_in_bytes: i32::try_from(segment.size).unwrap_or(i32::MAX),
        custom_metadata: segment.custom_metadata.clone(),
        remote_log_segment_state: segment.state as i8,
        txn_index_empty: !segment.has_aborted,
        unknown_tagged_fields: UnknownTags::from(tags),
    }
}

fn change_to_wire(change: &Change) -> update_record::RemoteLogSegmentMetadataUpdateRecord {
    let mut tags = Vec::new();
    if change.only_if_unfinished {
        tags.push(TaggedField {
            tag: IF_UNFINISHED_TAG,
            data: Bytes::new(),
        });
    }

    update_record::RemoteLogSegmentMetadataUpdateRecord {
        remote_log_segment_id: update_record::RemoteLogSegmentIdEntry {
            topic_id_partition: update_record::TopicIdPartitionEntry {
                name: Str::from(&change.id.topic),
                id: change.id.topic_id,
                partition: change.id.partition.get(),
                ..Default::default()
            },
            id: change.id.id,
            ..Default::default()
        },
        broker_id: change.broker.get(),
        event_timestamp_ms: change.event_time.get(),
        custom_metadata: None,
        remote_log_segment_state: change.state as i8,
        unknown_tagged_fields: UnknownTags::from(tags),
    }
}

fn segment_from_wire(
    record: &segment_record::RemoteLogSegmentMetadataRecord,
) -> Result<RemoteSegment, BadRecord> {
    let offsets = record.start_offset..i64::MAX;
    if record.start_offset < 0 || !offsets.contains(&record.end_offset) {
        return Err(BadRecord::Field("EndOffset"));
    }

    let mut epochs = Vec::new();
    for entry in &record.segment_leader_epochs {
        epochs.push((LeaderEpoch(entry.leader_epoch), Offset(entry.offset)));
    }
    epochs.sort_unstable();

    let tags = &record.unknown_tagged_fields;
    let metadata_offset = match tagged(tags, METADATA_OFFSET_TAG).map(<[u8; 8]>::try_from) {
        None => Offset::ZERO,
        Some(Ok(bytes)) => Offset(i64::from_be_bytes(bytes)),
        Some(Err(_)) => return Err(BadRecord::Field("metadata offset")),
    };
    let source = match tagged(tags, SOURCE_TAG) {
        None => None,
        Some(bytes) => Some(source_of(bytes).ok_or(BadRecord::Field("source"))?),
    };
    let store = match tagged(tags, STORE_TAG).map(<[u8; 16]>::try_from) {
        None => None,
        Some(Ok(bytes)) => Some(Uuid(bytes)),
        Some(Err(_)) => return Err(BadRecord::Field("store")),
    };

    let size = u32::try_from(record.segment_size_in_bytes);
    let id = &record.remote_log_segment_id;
    let partition = &id.topic_id_partition;
    Ok(RemoteSegment {
        id: SegmentId {
            topic: topic_of(&partition.name)?,
            topic_id: partition.id,
            partition: PartitionIndex(partition.partition),
            id: id.id,
        },
        start: Offset(record.start_offset),
        end: Offset(record.end_offset).next(),
        epochs,
        size: size.map_err(|_| BadRecord::Field("SegmentSizeInBytes"))?,
        max_timestamp: Timestamp(record.max_timestamp_ms),
        has_aborted: !record.txn_index_empty,
        broker: NodeId(record.broker_id),
        event_time: Timestamp(record.event_timestamp_ms),
        // a slice would keep the whole response of a fetch in memory
        custom_metadata: record
            .custom_metadata
            .as_deref()
            .map(Bytes::copy_from_slice),
        store,
        state: state_of(record.remote_log_segment_state)?,
        metadata_offset,
        source,
    })
}

fn change_from_wire(
    record: &update_record::RemoteLogSegmentMetadataUpdateRecord,
) -> Result<Change, BadRecord> {
    let id = &record.remote_log_segment_id;
    let partition = &id.topic_id_partition;
    Ok(Change {
        id: SegmentId {
            topic: topic_of(&partition.name)?,
            topic_id: partition.id,
            partition: PartitionIndex(partition.partition),
            id: id.id,
        },
        state: state_of(record.remote_log_segment_state)?,
        broker: NodeId(record.broker_id),
        event_time: Timestamp(record.event_timestamp_ms),
        only_if_unfinished: tagged(&record.unknown_tagged_fields, IF_UNFINISHED_TAG).is_some(),
    })
}

fn tagged(tags: &UnknownTags, tag: u32) -> Option<&[u8]> {
    let field = tags.iter().find(|field| field.tag == tag)?;
    Some(&field.data)
}

fn source_of(bytes: &[u8]) -> Option<Source> {
    let (id, name) = bytes.split_first_chunk()?;
    Some(Source {
        topic: TopicName::new(str::from_utf8(name).ok()?).ok()?,
        topic_id: Uuid(*id),
    })
}

fn topic_of(name: &str) -> Result<TopicName, BadRecord> {
    TopicName::new(name).map_err(|_| BadRecord::Field("Name"))
}

fn state_of(number: i8) -> Result<SegmentState, BadRecord> {
    match number {
        0 => Ok(SegmentState::CopyStarted),
        1 => Ok(SegmentState::CopyFinished),
        2 => Ok(SegmentState::DeleteStarted),
        3 => Ok(SegmentState::DeleteFinished),
        _ => Err(BadRecord::Field("RemoteLogSegmentState")),
    }
}
