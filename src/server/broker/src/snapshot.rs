//! A consistent, immutable view of the cluster for handlers: the metadata image, and the partitions
//! on this node, which already behave as it says. A handler uses one snapshot for its whole
//! request.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_config::{GroupConfig, RunningConfig, TopicConfig};
use milena_metadata::{Image, Topic};
use milena_replica::ActiveBrokers;
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::{DirectoryId, ErrorCode, NodeId, PartitionIndex, TopicId, TopicIdPartition};

use crate::partition::Partition;

/// The feature that turns on share groups (level 1) and their dead letters (level 2).
const SHARE_VERSION: &str = "share.version";

/// The cluster at one offset of the metadata log.
#[derive(Clone)]
pub struct Snapshot {
    /// The metadata committed up to that offset.
    pub image: Image,
    /// The `kraft.version` of the metadata quorum.
    pub kraft_version: i16,
    /// The settings of this broker under the dynamic ones. A new value means that those changed.
    pub config: Arc<RunningConfig>,
    /// The active brokers, as the partitions know them.
    pub active: Arc<ActiveBrokers>,
    /// The partitions on this node, except those in `opening`.
    pub hosted: BTreeMap<TopicIdPartition, Hosted>,
    /// The partitions on this node whose logs are not opened or created yet.
    pub opening: BTreeSet<TopicIdPartition>,
    /// The settings in effect for each topic.
    pub settings: BTreeMap<TopicId, Arc<TopicConfig>>,
    /// The settings in effect for each group that has some of its own.
    pub group_settings: BTreeMap<Arc<str>, Arc<GroupConfig>>,
}

/// A partition on this node.
#[derive(Clone)]
pub enum Hosted {
    /// Its log is open.
    Online(Arc<Partition>),
    /// Its log could not be opened, so this partition is out of service.
    Offline {
        /// Whether it is worth trying again, because the disk returned an error.
        can_retry: bool,
    },
}

/// A partition to work on, and its topic's settings.
pub type Found = (Arc<Partition>, Arc<TopicConfig>);

impl Snapshot {
    /// The partitions that are in service in the log directory `directory`.
    pub(crate) fn online_in(&self, directory: DirectoryId) -> Vec<&Arc<Partition>> {
        let mut partitions = Vec::new();
        for hosted in self.hosted.values() {
            if let Hosted::Online(partition) = hosted
                && partition.directory_id() == directory
            {
                partitions.push(partition);
            }
        }
        partitions
    }

    /// Whether the partition `id` is on this node, with an open log or not.
    pub(crate) fn has_replica(&self, id: TopicIdPartition) -> bool {
        self.hosted.contains_key(&id) || self.opening.contains(&id)
    }

    /// Whether the logs of all partitions with a replica on `node`, which is this one, are open.
    pub fn holds_all_of(&self, node: NodeId) -> bool {
        for topic in self.image.topics() {
            for (index, registered) in &topic.partitions {
                let id = TopicIdPartition {
                    topic_id: topic.id,
                    partition: *index,
                };
                let is_online = matches!(self.hosted.get(&id), Some(Hosted::Online(_)));
                if registered.replicas.contains(&node) && !is_online {
                    return false;
                }
            }
        }
        true
    }

    /// The settings in effect for a group. They are parsed anew if the group has any of its own.
    pub fn group_config(&self, group_id: &str) -> Arc<GroupConfig> {
        let own = self.group_settings.get(group_id);
        own.unwrap_or(&self.config.group_defaults).clone()
    }

    /// Whether the cluster serves share groups (KIP-932).
    pub fn has_share_groups(&self) -> bool {
        self.image.feature(SHARE_VERSION) >= 1
    }

    /// Whether share groups can have dead letters (KIP-1191).
    pub fn has_dead_letters(&self) -> bool {
        self.image.feature(SHARE_VERSION) >= 2
    }

    /// The topic called `name`, or `UNKNOWN_TOPIC_OR_PARTITION`. Requests look up a topic once for
    /// all its partitions, because a name can be as long as a request.
    pub fn topic_named(&self, name: &str) -> Result<&Topic, ErrorCode> {
        self.image
            .topic(name)
            .ok_or(ErrorCode::UnknownTopicOrPartition)
    }

    /// The partition `index` of the topic called `name`.
    pub fn by_name(&self, name: &str, index: i32) -> Result<Found, ErrorCode> {
        self.partition_of(self.topic_named(name)?, index)
    }

    /// The topic with this id, or `UNKNOWN_TOPIC_ID` (KIP-516).
    pub fn topic_of_id(&self, id: TopicId) -> Result<&Topic, ErrorCode> {
        self.image.topic_by_id(id).ok_or(ErrorCode::UnknownTopicId)
    }

    /// As [`Snapshot::topic_named`], for a client that needs `operation` on the topic. Without the
    /// permission, the error is the same whether the topic exists or not.
    pub fn allowed_topic_named(
        &self,
        access: &Access,
        operation: Operation,
        name: &str,
    ) -> Result<&Topic, ErrorCode> {
        access.check(operation, ResourceType::Topic, name)?;
        self.topic_named(name)
    }

    /// As [`Snapshot::topic_of_id`], for a client that needs `operation` on the topic. As in Kafka,
    /// an id is no secret.
    pub fn allowed_topic_of_id(
        &self,
        access: &Access,
        operation: Operation,
        id: TopicId,
    ) -> Result<&Topic, ErrorCode> {
        let topic = self.topic_of_id(id)?;
        access.check(operation, ResourceType::Topic, topic.name.as_str())?;
        Ok(topic)
    }

    /// The partition `index` of `topic`. Fails with `UNKNOWN_TOPIC_OR_PARTITION`, with
    /// `NOT_LEADER_OR_FOLLOWER` if this node has no replica or its log is not open yet, or with
    /// `KAFKA_STORAGE_ERROR` if its log could not be opened.
    pub fn partition_of(&self, topic: &Topic, index: i32) -> Result<Found, ErrorCode> {
        let partition = PartitionIndex(index);
        if topic.partition(partition).is_none() {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }

        let settings = self
            .settings
            .get(&topic.id)
            .expect("every topic of the image has settings");

        let id = TopicIdPartition {
            topic_id: topic.id,
            partition,
        };
        match self.hosted.get(&id) {
            Some(Hosted::Online(partition)) => Ok((partition.clone(), settings.clone())),
            Some(Hosted::Offline { .. }) => Err(ErrorCode::KafkaStorageError),
            None => Err(ErrorCode::NotLeaderOrFollower),
        }
    }
}
