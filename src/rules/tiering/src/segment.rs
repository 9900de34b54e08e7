//! A segment in the store, as its metadata describes it.

use std::fmt;

use bytes::Bytes;
use milena_types::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, Timestamp, TopicId, TopicIdPartition, TopicName,
    Uuid,
};

/// Identifies one attempt to copy a segment. Each attempt has a new `id`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SegmentId {
    /// The name of the topic.
    pub topic: TopicName,
    /// The id of the topic.
    pub topic_id: TopicId,
    /// The partition index.
    pub partition: PartitionIndex,
    /// A random id.
    pub id: Uuid,
}

impl SegmentId {
    /// The partition that the segment belongs to.
    pub fn topic_partition(&self) -> TopicIdPartition {
        TopicIdPartition {
            topic_id: self.topic_id,
            partition: self.partition,
        }
    }
}

impl fmt::Display for SegmentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}/{}", self.topic, self.partition, self.id)
    }
}

/// The states of a segment, in the order in which it passes them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum SegmentState {
    /// Its objects may exist, or some of them.
    CopyStarted = 0,
    /// All its objects exist. Only in this state is it read.
    CopyFinished = 1,
    /// Its objects are being deleted.
    DeleteStarted = 2,
    /// Its objects are deleted.
    DeleteFinished = 3,
}

/// The topic whose objects a restored segment uses.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Source {
    /// Its name.
    pub topic: TopicName,
    /// Its id.
    pub topic_id: TopicId,
}

/// The metadata of a segment in the store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RemoteSegment {
    /// Its id.
    pub id: SegmentId,
    /// Its base offset.
    pub start: Offset,
    /// The offset after its last record. Kafka's `endOffset` is one less.
    pub end: Offset,
    /// The leader epochs of its records, each with its first offset in this segment; ascending.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
    /// The size of its batches in bytes.
    pub size: u32,
    /// Its largest timestamp.
    pub max_timestamp: Timestamp,
    /// Whether its transaction index may have entries.
    pub has_aborted: bool,
    /// The broker that copied it.
    pub broker: NodeId,
    /// When the copy started.
    pub event_time: Timestamp,
    /// What another implementation has stored with it.
    pub custom_metadata: Option<Bytes>,
    /// The id in the marker of the store to which it was copied. `None` if Kafka or an earlier
    /// release has copied it, or if it was restored.
    pub store: Option<Uuid>,
    /// Its state.
    pub state: SegmentState,
    /// How much of the metadata log its broker had applied; 0 if that is not known. A broker that
    /// has applied less knows too little about the topic to delete the segment.
    pub metadata_offset: Offset,
    /// Set if it was restored. Then its objects belong to another topic, and are never deleted.
    pub source: Option<Source>,
}

impl RemoteSegment {
    /// The offset of its last record.
    pub fn last_offset(&self) -> Offset {
        self.end.plus(-1)
    }

    /// The leader epoch of its record at `offset`; `None` before its first one.
    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        let begun = self.epochs.iter().rfind(|(_, start)| *start <= offset);
        begun.map(|(epoch, _)| *epoch)
    }

    /// The id under which its objects are stored.
    pub fn stored_as(&self) -> SegmentId {
        let Some(source) = &self.source else {
            return self.id.clone();
        };

        SegmentId {
            topic: source.topic.clone(),
            topic_id: source.topic_id,
            ..self.id.clone()
        }
    }
}
