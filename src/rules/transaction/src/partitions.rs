//! A set of partitions, by topic.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::{PartitionIndex, TopicName, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::transaction_log_value::PartitionsSchema;

/// A set of partitions.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct Partitions(BTreeMap<TopicName, BTreeSet<PartitionIndex>>);

impl Partitions {
    /// Adds a partition. Returns whether it is new.
    pub(crate) fn insert(&mut self, topic: &TopicName, partition: PartitionIndex) -> bool {
        if let Some(partitions) = self.0.get_mut(topic) {
            return partitions.insert(partition);
        }

        self.0.insert(topic.clone(), BTreeSet::from([partition]));
        true
    }

    /// Adds all partitions of `others`.
    pub(crate) fn extend(&mut self, others: &Partitions) {
        for (topic, partitions) in &others.0 {
            self.0.entry(topic.clone()).or_default().extend(partitions);
        }
    }

    /// Whether the set contains this partition.
    pub(crate) fn contains(&self, topic: &str, partition: PartitionIndex) -> bool {
        self.0
            .get(topic)
            .is_some_and(|partitions| partitions.contains(&partition))
    }

    /// Whether the set contains all partitions of `others`.
    pub(crate) fn contains_all(&self, others: &Partitions) -> bool {
        others.0.iter().all(|(topic, wanted)| {
            self.0
                .get(topic)
                .is_some_and(|partitions| partitions.is_superset(wanted))
        })
    }

    /// Whether the set is empty.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The topics with their partitions, without those in `excluded`. Both are in order.
    pub(crate) fn topics_without(&self, excluded: &Partitions) -> Vec<(Str, Vec<i32>)> {
        let mut topics = Vec::new();
        for (topic, partitions) in &self.0 {
            let remaining: Vec<i32> = partitions
                .iter()
                .filter(|partition| !excluded.contains(topic.as_str(), **partition))
                .map(|partition| partition.0)
                .collect();
            if !remaining.is_empty() {
                topics.push((Str::from(topic), remaining));
            }
        }

        topics
    }

    /// The topics with their partitions, in order.
    pub(crate) fn topics(&self) -> Vec<(Str, Vec<i32>)> {
        self.topics_without(&Partitions::default())
    }

    /// The size of the set in a record, at most.
    pub(crate) fn bytes(&self) -> usize {
        const TOPIC_OVERHEAD_MAX: usize = 16;

        let mut bytes = 0;
        for (topic, partitions) in &self.0 {
            bytes +=
                topic.as_str().len() + TOPIC_OVERHEAD_MAX + partitions.len() * size_of::<i32>();
        }
        bytes
    }

    /// Reads the partitions of a record. A topic whose name is invalid cannot exist, so it is
    /// skipped.
    pub(crate) fn from_record(topics: &[PartitionsSchema]) -> Partitions {
        let mut partitions = Partitions::default();
        for topic in topics {
            let Ok(name) = TopicName::new(&topic.topic) else {
                continue;
            };
            for partition in &topic.partition_ids {
                partitions.insert(&name, PartitionIndex(*partition));
            }
        }

        partitions
    }

    /// The partitions for a record.
    pub(crate) fn to_record(&self) -> Vec<PartitionsSchema> {
        self.topics()
            .into_iter()
            .map(|(topic, partition_ids)| PartitionsSchema {
                topic,
                partition_ids,
                ..Default::default()
            })
            .collect()
    }
}

impl<'a> FromIterator<&'a TopicPartition> for Partitions {
    fn from_iter<I: IntoIterator<Item = &'a TopicPartition>>(partitions: I) -> Partitions {
        let mut set = Partitions::default();
        for partition in partitions {
            set.insert(&partition.topic, partition.partition);
        }
        set
    }
}
