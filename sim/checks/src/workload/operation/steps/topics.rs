//! The steps of an operator, who changes the shared topics under all other clients.

use milena_client::Move;
use milena_types::{PartitionIndex, TopicName, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::delete_topics_request::DeleteTopicsRequest;

use super::{Actor, Partition, TOPICS, Target};
use crate::workload::operation::transaction::transaction_version::{Level, update_to};
use crate::workload::requests::{create_partitions, create_topic, new_topic};

const PARTITIONS_MAX: i32 = 3;

impl Actor {
    pub(super) async fn step_of_operator(&mut self) -> Option<()> {
        let partition = self.partition().await?;
        match self.random.below(10) {
            0..2 => {
                let request = DeleteTopicsRequest {
                    topic_names: vec![partition.topic],
                    timeout_ms: self.scale_ms,
                    ..Default::default()
                };
                self.send(Target::AnyBroker, 5, request).await.map(drop)
            }
            2..4 => {
                let count = PARTITIONS_MAX.min(partition.index + 2);
                let request = create_partitions(partition.topic, count, self.scale_ms);
                self.send(Target::AnyBroker, 3, request).await.map(drop)
            }
            4 => {
                let level = self.pick(&[Level::One, Level::Two, Level::Two]);
                self.send(Target::AnyBroker, 2, update_to(level))
                    .await
                    .map(drop)
            }
            _ => self.elect_next_replica(&partition).await,
        }
    }

    /// Segments hold a few batches, and the cleaner takes them as soon as possible.
    pub(super) async fn create_topic(&mut self, name: Str) {
        let policy = if name == TOPICS[0] {
            "compact"
        } else {
            "delete"
        };
        let settings = [
            ("cleanup.policy", policy),
            ("internal.segment.bytes", self.pick(&["300", "1000"])),
            ("delete.retention.ms", self.pick(&["0", "1000", "86400000"])),
            ("min.cleanable.dirty.ratio", "0"),
            ("retention.ms", "-1"),
        ];

        // Another client may have been faster.
        let _ = create_topic(&self.client, &new_topic(&name, 1, &settings)).await;
    }

    async fn elect_next_replica(&mut self, partition: &Partition) -> Option<()> {
        let index = PartitionIndex(partition.index);
        let known = self.topics.get(&partition.topic)?.partitions.get(&index)?;
        let mut replicas = known.replicas.clone();
        if replicas.len() < 2 {
            return None;
        }
        replicas.rotate_left(1);

        let named = TopicPartition {
            topic: TopicName::new(&partition.topic).ok()?,
            partition: index,
        };
        let rotation = Move {
            partition: named.clone(),
            to: Some(replicas),
        };
        self.client.reassign(&[rotation]).await.ok()?;
        self.client
            .elect_leaders(Some(&[named]), false)
            .await
            .ok()
            .map(drop)
    }
}
