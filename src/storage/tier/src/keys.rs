//! The keys of a segment's objects: `TOPIC-TOPICID/PARTITION/START-SEGMENTID.SUFFIX`. Pure.

use std::fmt;

use milena_types::{Offset, PartitionIndex, TopicId, TopicName, Uuid};

/// The length of an id in Kafka's base64.
const ID_LEN: usize = 22;

/// Names the objects of one segment.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SegmentKey {
    /// The name of the topic that uploaded it.
    pub topic: TopicName,
    /// The id of that topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The base offset of the segment.
    pub start: Offset,
    /// The id of the upload. Each attempt has a new one.
    pub id: Uuid,
}

/// The three objects of a segment, in the order of their upload.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ObjectKind {
    /// The batches.
    Log,
    /// All indexes, one after another.
    Indexes,
    /// The description of the other two. A segment is complete when it has one.
    Manifest,
}

impl ObjectKind {
    /// All kinds, in the order of their upload.
    pub const ALL: [ObjectKind; 3] = [ObjectKind::Log, ObjectKind::Indexes, ObjectKind::Manifest];

    fn suffix(self) -> &'static str {
        match self {
            ObjectKind::Log => "log",
            ObjectKind::Indexes => "indexes",
            ObjectKind::Manifest => "rsm-manifest",
        }
    }
}

impl SegmentKey {
    /// The key of one of the segment's objects.
    pub fn object(&self, kind: ObjectKind) -> String {
        format!("{self}.{}", kind.suffix())
    }

    /// The segment and the kind of the object at `key`; `None` if no segment has such a key.
    pub fn parse(key: &str) -> Option<(SegmentKey, ObjectKind)> {
        let (directory, rest) = key.split_once('/')?;
        let (partition, file) = rest.split_once('/')?;
        let (stem, suffix) = file.split_once('.')?;
        let (start, id) = stem.split_once('-')?;

        let (topic, topic_id) = parse_topic_directory(directory)?;
        let segment = SegmentKey {
            topic,
            topic_id,
            partition: PartitionIndex(partition.parse().ok().filter(|index| *index >= 0)?),
            start: Offset(start.parse().ok()?),
            id: id.parse().ok()?,
        };
        let mut kinds = ObjectKind::ALL.into_iter();
        let kind = kinds.find(|kind| kind.suffix() == suffix)?;

        // Numbers have other spellings too, such as `+7`. Those keys belong to somebody else.
        (segment.object(kind) == key).then_some((segment, kind))
    }
}

impl fmt::Display for SegmentKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let directory = partition_directory(&self.topic, self.topic_id, self.partition);
        write!(
            formatter,
            "{directory}/{:020}-{}",
            self.start.get(),
            self.id
        )
    }
}

/// The directory with all objects of a topic.
pub fn topic_directory(topic: &TopicName, id: TopicId) -> String {
    format!("{topic}-{id}")
}

/// The directory with all objects of a partition.
pub fn partition_directory(topic: &TopicName, id: TopicId, partition: PartitionIndex) -> String {
    format!("{}/{}", topic_directory(topic, id), partition.get())
}

/// The topic whose directory has this name.
pub fn parse_topic_directory(name: &str) -> Option<(TopicName, TopicId)> {
    // Both the name and the id may contain `-`, so only the length of the id separates them.
    let (topic, id) = name.split_at_checked(name.len().checked_sub(ID_LEN)?)?;
    let topic = TopicName::new(topic.strip_suffix('-')?).ok()?;
    Some((topic, id.parse().ok()?))
}
