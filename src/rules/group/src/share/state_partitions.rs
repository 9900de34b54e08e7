//! Which partitions of a share group have share state.
//!
//! That state is in another topic, so no change of it is atomic with a record of the group. The
//! group therefore records its intent first (*initializing*, *deleting*), and the result afterwards.
//! Whatever a failover interrupts, all state that may exist is listed here.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::TopicId;
use milena_wire::Str;
use milena_wire::messages::share_group_state_partition_metadata_value::{
    ShareGroupStatePartitionMetadataValue, TopicInfo as DeletingTopic, TopicPartitionsInfo,
};

use crate::TopicInfo;

/// The most bytes of the record, which is written whole for each change. This is enough for about
/// 250,000 partitions, or 15,000 topics with names of usual length.
pub(super) const RECORD_BYTES_MAX: usize = 1024 * 1024;

/// The bytes of a topic in the record, beside its name and its partitions.
const TOPIC_BYTES: usize = 24;

/// The value of the record ShareGroupStatePartitionMetadata.
#[derive(Clone, PartialEq, Default, Debug)]
pub(super) struct StatePartitions {
    pub initializing: BTreeMap<TopicId, Topic>,
    pub initialized: BTreeMap<TopicId, Topic>,
    /// With their names.
    pub deleting: BTreeMap<TopicId, Str>,
}

/// Some partitions of a topic.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Topic {
    pub name: Str,
    pub partitions: BTreeSet<i32>,
}

impl StatePartitions {
    pub(super) fn of(value: &ShareGroupStatePartitionMetadataValue) -> StatePartitions {
        let deleting = value.deleting_topics.iter();
        StatePartitions {
            initializing: read_topics(&value.initializing_topics),
            initialized: read_topics(&value.initialized_topics),
            deleting: deleting
                .map(|topic| (topic.topic_id, topic.topic_name.detached()))
                .collect(),
        }
    }

    /// The reverse of [`StatePartitions::of`].
    pub(super) fn to_value(&self) -> ShareGroupStatePartitionMetadataValue {
        let deleting = self.deleting.iter().map(|(id, name)| DeletingTopic {
            topic_id: *id,
            topic_name: name.clone(),
            ..Default::default()
        });

        ShareGroupStatePartitionMetadataValue {
            initializing_topics: write_topics(&self.initializing),
            initialized_topics: write_topics(&self.initialized),
            deleting_topics: deleting.collect(),
            ..Default::default()
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.topic_ids().next().is_none()
    }

    /// The topics that may have share state. One may come twice.
    pub(super) fn topic_ids(&self) -> impl Iterator<Item = TopicId> {
        let wanted = self.initializing.keys().chain(self.initialized.keys());
        wanted.chain(self.deleting.keys()).copied()
    }

    /// Whether the topic may have share state.
    pub(super) fn has_topic(&self, topic_id: TopicId) -> bool {
        self.initializing.contains_key(&topic_id)
            || self.initialized.contains_key(&topic_id)
            || self.deleting.contains_key(&topic_id)
    }

    pub(super) fn is_initialized(&self, topic_id: TopicId, partition: i32) -> bool {
        let topic = self.initialized.get(&topic_id);
        topic.is_some_and(|topic| topic.partitions.contains(&partition))
    }

    /// Those of the `count` partitions of a topic that are not initialized.
    pub(super) fn uninitialized(&self, topic_id: TopicId, count: i32) -> Vec<i32> {
        // Every join asks, and nearly always none is missing.
        if let Some(topic) = self.initialized.get(&topic_id)
            && topic.partitions.last() == Some(&(count - 1))
            && i32::try_from(topic.partitions.len()) == Ok(count)
        {
            return Vec::new();
        }
        (0..count)
            .filter(|index| !self.is_initialized(topic_id, *index))
            .collect()
    }

    /// About the size of the record.
    pub(super) fn bytes(&self) -> usize {
        let mut bytes = 0;
        for topic in self.initializing.values().chain(self.initialized.values()) {
            bytes += topic_bytes(&topic.name, topic.partitions.len());
        }
        for name in self.deleting.values() {
            bytes += topic_bytes(name, 0);
        }
        bytes
    }

    /// A partition that is initialized already stays so. If a failover interrupts the change of its
    /// start offset, it has the old one or the new one, and must not be initialized once more.
    pub(super) fn begin_initializing(&mut self, topic: TopicInfo<'_>, partition: i32) {
        if self.is_initialized(topic.id, partition) {
            return;
        }

        self.deleting.remove(&topic.id);
        let entry = self.initializing.entry(topic.id).or_insert_with(|| Topic {
            name: Str::copy_from(topic.name),
            partitions: BTreeSet::new(),
        });
        entry.partitions.insert(partition);
    }

    /// Does nothing if the topic was deleted meanwhile.
    pub(super) fn finish_initializing(&mut self, topic_id: TopicId, partition: i32) {
        let Some(waiting) = self.initializing.get_mut(&topic_id) else {
            return;
        };

        waiting.partitions.remove(&partition);
        let done = self.initialized.entry(topic_id).or_insert_with(|| Topic {
            name: waiting.name.clone(),
            partitions: BTreeSet::new(),
        });
        done.partitions.insert(partition);

        if waiting.partitions.is_empty() {
            self.initializing.remove(&topic_id);
        }
    }

    pub(super) fn begin_deleting(&mut self, topic: TopicInfo<'_>) {
        self.forget(topic.id);
        self.deleting.insert(topic.id, Str::copy_from(topic.name));
    }

    /// Whether the topic may have share state.
    pub(super) fn mentions(&self, topic_id: &TopicId) -> bool {
        self.initializing.contains_key(topic_id)
            || self.initialized.contains_key(topic_id)
            || self.deleting.contains_key(topic_id)
    }

    /// The topic has no share state any more.
    pub(super) fn forget(&mut self, topic_id: TopicId) {
        self.initializing.remove(&topic_id);
        self.initialized.remove(&topic_id);
        self.deleting.remove(&topic_id);
    }
}

/// What a topic with so many partitions counts towards [`RECORD_BYTES_MAX`].
pub(super) fn topic_bytes(name: &str, partitions: usize) -> usize {
    TOPIC_BYTES + name.len() + partitions * size_of::<i32>()
}

fn read_topics(topics: &[TopicPartitionsInfo]) -> BTreeMap<TopicId, Topic> {
    let mut all = BTreeMap::new();
    for info in topics {
        let topic = Topic {
            name: info.topic_name.detached(),
            partitions: info.partitions.iter().copied().collect(),
        };
        all.insert(info.topic_id, topic);
    }
    all
}

fn write_topics(topics: &BTreeMap<TopicId, Topic>) -> Vec<TopicPartitionsInfo> {
    let infos = topics.iter().map(|(id, topic)| TopicPartitionsInfo {
        topic_id: *id,
        topic_name: topic.name.clone(),
        partitions: topic.partitions.iter().copied().collect(),
        ..Default::default()
    });
    infos.collect()
}
