//! The steps of an operator, who changes the shared topics under all other clients.

use milena_client::{Move, NewTopic};
use milena_types::{PartitionIndex, TopicName, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::create_partitions_request::{
    CreatePartitionsRequest, CreatePartitionsTopic,
};
use milena_wire::messages::delete_topics_request::DeleteTopicsRequest;

use super::{Actor, Partition, TOPICS, Target};
use crate::workload::BROKERS_CHOICE;
use crate::workload::operation::transaction::transaction_version::{Level, update_to};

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
                let request = CreatePartitionsRequest {
                    topics: vec![CreatePartitionsTopic {
                        name: partition.topic,
                        count: PARTITIONS_MAX.min(partition.index + 2),
                        assignments: None,
                        ..Default::default()
                    }],
                    timeout_ms: self.scale_ms,
                    ..Default::default()
                };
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
        let settings = [
            (
                "cleanup.policy",
                if name == TOPICS[0] {
                    "compact"
                } else {
                    "delete"
                },
            ),
            ("internal.segment.bytes", self.pick(&["300", "1000"])),
            ("delete.retention.ms", self.pick(&["0", "1000", "86400000"])),
            ("min.cleanable.dirty.ratio", "0"),
            ("retention.ms", "-1"),
        ];
        let mut topic = NewTopic::new(&name, 1, BROKERS_CHOICE);
        topic.configs = settings
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into();

        // Another client may have been faster.
        let _ = self.client.create_topics(&[topic]).await;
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
