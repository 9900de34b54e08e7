//! A consistent, immutable view of the cluster for handlers: the metadata image, and the partitions
//! on this node, which already behave as it says. A handler uses one snapshot for its whole
//! request.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_config::{GroupConfig, RunningConfig, TopicConfig};
use milena_metadata::{Image, Topic};
use milena_replica::ActiveBrokers;
use milena_runtime::Shared;
use milena_security::SharedMap;
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::{
    DirectoryId, ErrorCode, NodeId, Offset, PartitionIndex, TopicId, TopicIdPartition,
};

use crate::partition::Partition;

/// The feature that turns on share groups (level 1) and their dead letters (level 2).
const SHARE_VERSION: &str = "share.version";

/// The cluster at one offset of the metadata log. A clone shares all that grows with the topics.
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
    pub hosted: SharedMap<TopicIdPartition, Hosted>,
    /// The partitions on this node whose logs are not opened or created yet.
    pub opening: SharedMap<TopicIdPartition, ()>,
    /// The settings in effect for each topic.
    pub settings: SharedMap<TopicId, Arc<TopicConfig>>,
    /// The settings in effect for each group that has some of its own.
    pub group_settings: SharedMap<Arc<str>, Arc<GroupConfig>>,
    /// The hash by which groups notice a change of each topic, once a group has asked for it.
    pub(crate) topic_hashes: SharedMap<TopicId, Shared<Option<u64>>>,
    /// The end of the last metadata record that may change what a fetch gets of an idle partition.
    pub(crate) fetch_rules_end: Offset,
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
    /// The partitions whose registration, settings or log on this node have changed since `earlier`.
    pub(crate) fn changed_partitions(&self, earlier: &Snapshot) -> BTreeSet<TopicIdPartition> {
        let mut changed = BTreeSet::from_iter(self.image.changed_partitions(&earlier.image));
        changed.extend(self.hosted.changed_since(&earlier.hosted));
        for id in self.settings.changed_since(&earlier.settings) {
            if let Some(topic) = self.image.topic_by_id(*id) {
                changed.extend(topic.partition_ids());
            }
        }
        changed
    }

    /// Whether the features, and the settings of this broker and of groups, are those of `earlier`.
    pub(crate) fn has_same_rules(&self, earlier: &Snapshot) -> bool {
        Arc::ptr_eq(&self.config, &earlier.config)
            && self.image.has_same_features(&earlier.image)
            && self
                .group_settings
                .changed_since(&earlier.group_settings)
                .is_empty()
    }

    /// The partition `id`, if its log is open on this node.
    pub(crate) fn open_partition(&self, id: TopicIdPartition) -> Option<&Arc<Partition>> {
        match self.hosted.get(&id)? {
            Hosted::Online(partition) => Some(partition),
            Hosted::Offline { .. } => None,
        }
    }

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

    /// The names of the logs that could not be opened.
    pub(crate) fn unopened_logs(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for (id, hosted) in self.hosted.iter() {
            if let Hosted::Offline { .. } = hosted
                && let Some(topic) = self.image.topic_by_id(id.topic_id)
            {
                names.insert(milena_log::names::log_dir(&topic.name, id.partition));
            }
        }
        names
    }

    /// Whether the partition `id` is on this node, with an open log or not.
    pub(crate) fn has_replica(&self, id: TopicIdPartition) -> bool {
        self.hosted.contains_key(&id) || self.opening.contains_key(&id)
    }

    /// Whether the logs of all partitions with a replica on `node`, which is this one, are open, and
    /// have broken no invariant.
    pub fn holds_all_of(&self, node: NodeId) -> bool {
        for topic in self.image.topics() {
            for (index, registered) in &topic.partitions {
                let id = TopicIdPartition {
                    topic_id: topic.id,
                    partition: *index,
                };
                let is_sound = match self.hosted.get(&id) {
                    Some(Hosted::Online(partition)) => !partition.is_stopped(),
                    Some(Hosted::Offline { .. }) | None => false,
                };
                if registered.replicas.contains(&node) && !is_sound {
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
        Ok((
            self.online(topic, index)?.clone(),
            self.settings_of(topic).clone(),
        ))
    }

    /// As [`Snapshot::partition_of`], without the settings and without a change of reference counts.
    pub(crate) fn online(&self, topic: &Topic, index: i32) -> Result<&Arc<Partition>, ErrorCode> {
        let id = TopicIdPartition {
            topic_id: topic.id,
            partition: PartitionIndex(index),
        };
        match self.hosted.get(&id) {
            Some(Hosted::Online(partition)) => Ok(partition),
            _ if topic.partition(id.partition).is_none() => Err(ErrorCode::UnknownTopicOrPartition),
            Some(Hosted::Offline { .. }) => Err(ErrorCode::KafkaStorageError),
            None => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// The settings in effect for `topic`.
    pub(crate) fn settings_of(&self, topic: &Topic) -> &Arc<TopicConfig> {
        self.settings
            .get(&topic.id)
            .expect("every topic of the image has settings")
    }
}
