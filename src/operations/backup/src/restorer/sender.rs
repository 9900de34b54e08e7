//! Sends batches to the leaders of their partitions, which append them at their own offsets.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use milena_client::{Bytes, Client};
use milena_mirror_requests::{check, incomplete};
use milena_mirror_rules::backup::Placement;
use milena_runtime::Shared;
use milena_types::{NodeId, TopicId, TopicPartition};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};

use super::patience::patiently;
use crate::error::{Result, unavailable};

const PARTITIONS_PER_REQUEST: usize = 500;
const TIMEOUT_MS: i32 = 8_000;

/// Consecutive batches of one partition.
pub(super) struct Piece {
    pub topic_id: TopicId,
    pub placement: Placement,
    pub batches: Vec<Bytes>,
}

pub(super) type Load = BTreeMap<TopicPartition, Piece>;

pub(super) struct Sender<'a> {
    target: &'a Client,
    /// Forgotten after an error.
    leaders: Shared<BTreeMap<TopicPartition, NodeId>>,
}

impl<'a> Sender<'a> {
    pub fn new(target: &'a Client) -> Sender<'a> {
        Sender {
            target,
            leaders: target.runtime().shared(BTreeMap::new()),
        }
    }

    /// Returns when all of `load` is committed.
    pub async fn send(&self, load: &Load) -> Result<()> {
        patiently(self.target, &|| Box::pin(self.send_once(load))).await
    }

    async fn send_once(&self, load: &Load) -> Result<()> {
        let mut leaders = self.leaders.with(std::mem::take).await;
        self.find_leaders(load, &mut leaders).await?;

        let mut by_leader = BTreeMap::<NodeId, Vec<_>>::new();
        for (name, piece) in load {
            let Some(leader) = leaders.get(name) else {
                return unavailable(format!("{name} has no leader"));
            };
            by_leader.entry(*leader).or_default().push((name, piece));
        }

        let mut calls = Vec::new();
        for (leader, pieces) in &by_leader {
            calls.push(self.send_to(*leader, pieces));
        }
        for sent in join_all(calls).await {
            sent?;
        }
        self.leaders.with(|known| *known = leaders).await;
        Ok(())
    }

    async fn find_leaders(
        &self,
        load: &Load,
        leaders: &mut BTreeMap<TopicPartition, NodeId>,
    ) -> Result<()> {
        let unknown = load.keys().filter(|name| !leaders.contains_key(*name));
        let topics = BTreeSet::from_iter(unknown.map(|name| name.topic.clone()));
        if topics.is_empty() {
            return Ok(());
        }

        for (topic, info) in self
            .target
            .describe_topics(&Vec::from_iter(topics))
            .await?
            .topics
        {
            for (partition, found) in info.partitions {
                if found.leader != NodeId::NONE {
                    leaders.insert(
                        TopicPartition {
                            topic: topic.clone(),
                            partition,
                        },
                        found.leader,
                    );
                }
            }
        }
        Ok(())
    }

    async fn send_to(&self, leader: NodeId, pieces: &[(&TopicPartition, &Piece)]) -> Result<()> {
        let connection = self.target.connection(leader).await?;
        for pieces in pieces.chunks(PARTITIONS_PER_REQUEST) {
            let response = connection.call(&request_with(pieces)).await?;
            let mut answers = response
                .responses
                .iter()
                .flat_map(|topic| &topic.partition_responses);
            for (name, _) in pieces {
                let what = format!("restoring {name}");
                let answer = answers.next().ok_or_else(|| incomplete(&what))?;
                check(&what, answer.error_code, answer.error_message.as_ref())?;
            }
        }
        Ok(())
    }
}

fn request_with(pieces: &[(&TopicPartition, &Piece)]) -> ProduceRequest {
    let mut topic_data = Vec::new();
    for of_topic in pieces.chunk_by(|(one, _), (next, _)| one.topic == next.topic) {
        let partitions = of_topic.iter().map(|(name, piece)| PartitionProduceData {
            index: name.partition.get(),
            records: Some(piece.batches.iter().cloned().collect()),
            unknown_tagged_fields: piece.placement.to_tags(),
        });
        let (_, first) = of_topic[0];
        topic_data.push(TopicProduceData {
            topic_id: first.topic_id,
            partition_data: partitions.collect(),
            ..Default::default()
        });
    }

    ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: TIMEOUT_MS,
        topic_data,
        ..Default::default()
    }
}
