//! The topics of a cluster and their leaders, as all of its brokers see them.
//!
//! A leader that was replaced may not know it, and would report an old end of its log. Its successor
//! does know. So a cut counts only if all brokers tell the same layout before and after it.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use milena_client::{Client, Cluster, TopicInfo};
use milena_mirror_requests::backups;
use milena_mirror_requests::source::Route;
use milena_tiering::METADATA_TOPIC;
use milena_types::internal_topics::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use milena_types::{NodeId, TopicId, TopicName, TopicPartition};

use super::job::{Patterns, Turn};
use crate::error::{Error, Result, unavailable, unreadable};

/// Each answer describes every partition, so this bounds the memory.
const BROKERS_AT_ONCE: usize = 3;

/// An offset in each saved partition.
pub(super) type Offsets = BTreeMap<TopicPartition, i64>;

/// See [`Layout::young`].
pub(super) type Young = BTreeMap<TopicName, Option<Topic>>;

pub(super) struct Layout {
    pub cluster_id: String,
    pub brokers: Vec<NodeId>,
    /// The saved topics, and those of the coordinators.
    pub topics: BTreeMap<TopicName, Topic>,
    /// The users' topics that are not saved.
    pub others: BTreeSet<TopicName>,
    /// Those of them that are only too young, with their partitions if they have leaders yet.
    pub young: Young,
}

#[derive(PartialEq, Eq)]
pub(super) struct Topic {
    pub id: TopicId,
    /// `None` for a topic of coordinators.
    pub turn: Option<Turn>,
    pub replication_factor: i16,
    pub partitions: Vec<SourcePartition>,
}

/// A partition with its leader.
#[derive(PartialEq, Eq)]
pub(super) struct SourcePartition {
    pub name: TopicPartition,
    pub leader: NodeId,
    pub route: Route,
}

impl Layout {
    /// Fails unless all brokers agree, and every partition has a leader.
    pub async fn survey(client: &Client, patterns: &Patterns) -> Result<Layout> {
        let brokers = client.describe_cluster().await?.brokers;
        let Some(first) = brokers.into_keys().next() else {
            return unavailable("the cluster has no live broker");
        };
        let layout = Layout::ask(client, patterns, first).await?;
        if layout.brokers.first() != Some(&first) {
            return unavailable("the brokers are changing");
        }
        layout
            .confirm(client, patterns, &layout.brokers[1..])
            .await?;
        Ok(layout)
    }

    /// Fails unless `brokers` tell this layout now. Returns the young topics that any of them knows.
    pub async fn confirm(
        &self,
        client: &Client,
        patterns: &Patterns,
        brokers: &[NodeId],
    ) -> Result<Young> {
        let mut young = Young::new();
        for brokers in brokers.chunks(BROKERS_AT_ONCE) {
            let questions = brokers
                .iter()
                .map(|broker| Layout::ask(client, patterns, *broker));
            for (broker, told) in brokers.iter().zip(join_all(questions).await) {
                let told = told?;
                if told.cluster_id != self.cluster_id
                    || told.brokers != self.brokers
                    || told.topics != self.topics
                {
                    return unavailable(format!(
                        "topics or leaders are changing, as broker {broker} shows"
                    ));
                }
                young.extend(told.young);
            }
        }
        Ok(young)
    }

    /// The topics that any broker knows.
    pub async fn list(client: &Client) -> Result<BTreeMap<TopicName, TopicId>> {
        let mut known = BTreeMap::new();
        for broker in client.describe_cluster().await?.brokers.into_keys() {
            let topics = client.list_topics_at(broker).await?.topics;
            known.extend(topics.into_iter().map(|(name, info)| (name, info.id)));
        }
        Ok(known)
    }

    /// The topics whose records are saved.
    pub fn saved(&self) -> Vec<(&TopicName, &Topic)> {
        self.topics
            .iter()
            .filter(|(_, topic)| topic.turn.is_some())
            .collect()
    }

    /// The names of the topics whose ends are read in `turn`.
    pub fn of_turn(&self, turn: Turn) -> BTreeSet<String> {
        let topics = self
            .topics
            .iter()
            .filter(|(_, topic)| topic.turn == Some(turn));
        topics.map(|(name, _)| name.to_string()).collect()
    }

    pub fn offsets_topic_id(&self) -> Option<String> {
        let id = self.topics.get(CONSUMER_OFFSETS)?.id;
        (!id.is_zero()).then(|| id.to_string())
    }

    async fn ask(client: &Client, patterns: &Patterns, broker: NodeId) -> Result<Layout> {
        Layout::of(client.list_topics_at(broker).await?, patterns)
    }

    fn of(cluster: Cluster, patterns: &Patterns) -> Result<Layout> {
        let mut topics = BTreeMap::new();
        let mut others = BTreeSet::new();
        let mut young = Young::new();
        for (name, info) in &cluster.topics {
            let name = name.clone();
            let turn = patterns.turn_of(name.as_str()).map_err(Error::Refused)?;
            if turn.is_none() && ![CONSUMER_OFFSETS, TRANSACTION_STATE].contains(&name.as_str()) {
                if !info.is_internal && ![METADATA_TOPIC, backups::TOPIC].contains(&name.as_str()) {
                    others.insert(name);
                }
                continue;
            }

            let topic = Topic::of(&name, info, turn, &cluster, patterns);
            if turn.is_some() && patterns.is_young(&name, info.id) {
                others.insert(name.clone());
                young.insert(name, topic.ok());
            } else {
                topics.insert(name, topic?);
            }
        }

        Ok(Layout {
            cluster_id: cluster.cluster_id.unwrap_or_default(),
            brokers: cluster.brokers.into_keys().collect(),
            topics,
            others,
            young,
        })
    }
}

impl Topic {
    fn of(
        name: &TopicName,
        info: &TopicInfo,
        turn: Option<Turn>,
        cluster: &Cluster,
        patterns: &Patterns,
    ) -> Result<Topic> {
        let mut partitions = Vec::new();
        for (expected, (index, partition)) in (0..).zip(&info.partitions) {
            let name = TopicPartition {
                topic: name.clone(),
                partition: *index,
            };
            if index.get() != expected {
                return unavailable(format!("the partition before {name} is not listed"));
            }
            let Some(address) = cluster.brokers.get(&partition.leader) else {
                // A stuck topic gets here only if it is one of coordinators.
                if patterns.stuck.contains_key(name.topic.as_str()) {
                    continue;
                }
                return Err(unreadable(&name, "it has no leader"));
            };
            let route = Route {
                address: address.clone(),
                epoch: partition.leader_epoch,
                topic_id: info.id,
            };
            partitions.push(SourcePartition {
                name,
                leader: partition.leader,
                route,
            });
        }

        // A partition that is moving has more replicas.
        let fewest = info
            .partitions
            .values()
            .map(|partition| partition.replicas.len())
            .min();
        Ok(Topic {
            id: info.id,
            turn,
            replication_factor: fewest.unwrap_or(1) as i16,
            partitions,
        })
    }
}
