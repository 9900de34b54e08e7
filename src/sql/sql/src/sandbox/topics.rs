//! The records of a sandbox: their partitions and offsets, and what their topics accept.

use bytes::Bytes;
use milena_client::{
    Offset, PartitionIndex, Record, Timestamp, TopicName, TopicPartition, partition_of_key,
};
use milena_streams::{StreamRecord, StreamsConfig, TopicLimits};

use super::Sandbox;
use crate::error::{Result, refuse};
use crate::source::Source;

/// Ends queries that feed each other in a circle.
const RECORDS_MAX: usize = 1_000_000;

impl Sandbox {
    /// The limits of a broker with default settings, for a producer with `config`.
    pub(super) fn limits_of(&self, topic: &TopicName, config: &StreamsConfig) -> TopicLimits {
        let mut limits = TopicLimits::of_default_topic();
        limits.is_compacted = self.memory.is_compacted(topic);
        limits.max_request_bytes = config.max_request_bytes;
        limits.compression = config.compression;
        limits
    }

    /// `partition_key` selects the partition. Records without one go to the first.
    pub(super) fn append(
        &mut self,
        topic: &TopicName,
        partition_key: Option<&Bytes>,
        record: StreamRecord<Bytes, Bytes>,
    ) -> Result<()> {
        if self.records.len() >= RECORDS_MAX {
            refuse!("A test can have at most {RECORDS_MAX} records.");
        }

        let count = self.memory.partition_count(topic);
        let partition = partition_key.map_or(PartitionIndex(0), |key| partition_of_key(key, count));
        let places = self
            .partitions
            .entry(TopicPartition {
                topic: topic.clone(),
                partition,
            })
            .or_default();

        let record = Record {
            offset: Offset(places.len() as i64),
            timestamp: Timestamp(record.timestamp),
            key: record.key,
            value: record.value,
            headers: record.headers,
        };
        places.push(self.records.len());
        self.records.push((topic.clone(), record));
        Ok(())
    }

    /// The partitions of `topic` that have records, each with the places of those in `records`.
    pub(super) fn partitions_of(
        &self,
        topic: &TopicName,
    ) -> impl Iterator<Item = (&TopicPartition, &Vec<usize>)> {
        let partition = |index| TopicPartition {
            topic: topic.clone(),
            partition: PartitionIndex(index),
        };
        self.partitions.range(partition(0)..=partition(i32::MAX))
    }

    /// Deletes the topic of `source`, with its records and subjects.
    pub(super) fn delete_topic(&mut self, source: &Source) {
        self.memory.delete_topic(&source.topic);
        self.partitions
            .retain(|partition, _| partition.topic != source.topic);

        let deleted = Vec::from_iter(
            (0..self.records.len()).filter(|place| self.records[*place].0 == source.topic),
        );
        self.records.retain(|(topic, _)| *topic != source.topic);

        // The records that remain have moved up.
        let places = self.partitions.values_mut().flatten();
        for place in places.chain(self.asserted.values_mut()) {
            *place -= deleted.partition_point(|gone| *gone < *place);
        }
    }
}
