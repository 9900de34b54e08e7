//! Sorts the output of a thread's tasks by partition, so that the producer gets many records at
//! once.

use std::collections::BTreeMap;
use std::mem::take;

use milena_client::{
    PartitionIndex, Payload, Timestamp, TopicName, TopicPartition, partition_of_key,
};
use milena_streams_core::Output;

use super::writer::CommitUnit;
use crate::error::AttemptError;
use crate::instance::Instance;

/// More records than this are not worth collecting.
const COLLECTED_MAX: usize = 512 << 10;

pub(super) struct Outbox {
    /// For each topic, the records of each partition.
    topics: BTreeMap<TopicName, Vec<Vec<Payload>>>,
    bytes: usize,
    limit: usize,
    /// Records without a key stay with one partition until they are sent.
    round: usize,
}

impl Outbox {
    pub(super) fn new(instance: &Instance) -> Outbox {
        let limit = COLLECTED_MAX.min(instance.budget.outputs / 8);
        Outbox {
            topics: BTreeMap::new(),
            bytes: 0,
            limit,
            round: instance.runtime.random_below(1 << 16) as usize,
        }
    }

    /// The memory at which the records should be sent.
    pub(super) fn limit(&self) -> usize {
        self.limit
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes >= self.limit
    }

    /// Fails with a sentence if no broker would accept the record.
    pub(super) fn push(&mut self, instance: &Instance, output: Output) -> Result<(), String> {
        let Output {
            topic,
            key,
            value,
            timestamp,
            headers,
            partition,
            partition_key,
        } = output;

        let payload = Payload {
            timestamp: Timestamp(timestamp),
            key,
            value,
            headers,
        };
        let size = payload.size_max();
        let max = instance.config.max_request_bytes;
        if size > max {
            return Err(format!(
                "a record for topic {topic} has {size} bytes, but max.request.size is {max}"
            ));
        }

        let queues = match self.topics.get_mut(&topic) {
            Some(queues) => queues,
            None => {
                // A task describes its sinks before it starts.
                let count = instance
                    .partition_count(&topic)
                    .ok_or_else(|| format!("topic {topic} has no partitions"))?;
                self.topics
                    .entry(topic.clone())
                    .or_insert(vec![Vec::new(); count as usize])
            }
        };

        let index = match (partition, partition_key.as_ref().or(payload.key.as_ref())) {
            (Some(partition), _) => partition,
            (None, Some(key)) => partition_of_key(key, queues.len() as i32).get(),
            (None, None) => (self.round % queues.len()) as i32,
        };
        let Some(queue) = usize::try_from(index)
            .ok()
            .and_then(|index| queues.get_mut(index))
        else {
            return Err(format!("topic {topic} has no partition {index}"));
        };

        queue.push(payload);
        self.bytes += size + size_of::<Payload>();
        Ok(())
    }

    pub(super) async fn send(&mut self, unit: &mut CommitUnit<'_>) -> Result<(), AttemptError> {
        if take(&mut self.bytes) == 0 {
            return Ok(());
        }

        self.round += 1;
        for (topic, queues) in &mut self.topics {
            for (index, queue) in (0..).zip(queues) {
                if !queue.is_empty() {
                    let partition = TopicPartition {
                        topic: topic.clone(),
                        partition: PartitionIndex(index),
                    };
                    unit.send(&partition, take(queue)).await?;
                }
            }
        }

        Ok(())
    }
}
