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
        match self.0.get_mut(topic) {
            Some(partitions) => partitions.insert(partition),
            None => self
                .0
                .insert(topic.clone(), BTreeSet::from([partition]))
                .is_none(),
        }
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
        let contains = |(topic, wanted): (&TopicName, &BTreeSet<PartitionIndex>)| {
            self.0
                .get(topic)
                .is_some_and(|partitions| partitions.is_superset(wanted))
        };
        others.0.iter().all(contains)
    }

    /// Whether the set is empty.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The topics with their partitions, without those in `excluded`. Both are in order.
    pub(crate) fn topics_without(&self, excluded: &Partitions) -> Vec<(Str, Vec<i32>)> {
        let rest = |(topic, partitions): (&TopicName, &BTreeSet<PartitionIndex>)| {
            let is_left =
                |partition: &&PartitionIndex| !excluded.contains(topic.as_str(), **partition);
            let left: Vec<i32> = partitions
                .iter()
                .filter(is_left)
                .map(|partition| partition.0)
                .collect();
            (!left.is_empty()).then(|| (Str::from(topic), left))
        };
        self.0.iter().filter_map(rest).collect()
    }

    /// The topics with their partitions, in order.
    pub(crate) fn topics(&self) -> Vec<(Str, Vec<i32>)> {
        self.topics_without(&Partitions::default())
    }

    /// The size of the set in a record, at most.
    pub(crate) fn bytes(&self) -> usize {
        self.0
            .iter()
            .map(|(topic, partitions)| topic.as_str().len() + 16 + 4 * partitions.len())
            .sum()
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
        let schema = |(topic, partition_ids)| PartitionsSchema {
            topic,
            partition_ids,
            ..Default::default()
        };
        self.topics().into_iter().map(schema).collect()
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
