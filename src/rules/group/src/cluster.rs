//! What decisions know of the cluster: topics, racks, and the settings of single groups.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::hash::Hasher;
use std::net::IpAddr;
use std::sync::Arc;

use milena_config::GroupConfig;
use milena_types::TopicId;
use milena_wire::Str;
use siphasher::sip::SipHasher13;

/// A topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TopicInfo<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its id.
    pub id: TopicId,
    /// The number of its partitions.
    pub partitions: i32,
}

/// What ACLs know of a client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Client {
    /// `type:name`.
    pub principal: Str,
    /// Its address.
    pub address: IpAddr,
}

/// The metadata of the cluster at one moment. A value never changes.
pub trait Cluster: Debug + Send + Sync {
    /// The offset in the metadata log. Values with the same version are equal.
    fn version(&self) -> i64;
    /// A topic by its name.
    fn topic(&self, name: &str) -> Option<TopicInfo<'_>>;
    /// A topic by its id.
    fn topic_by_id(&self, id: TopicId) -> Option<TopicInfo<'_>>;
    /// All topics, in order of names.
    fn topics(&self) -> Box<dyn Iterator<Item = TopicInfo<'_>> + '_>;
    /// The racks of the replicas of a partition, sorted and without duplicates.
    fn racks(&self, topic: TopicId, partition: i32) -> Vec<&str>;
    /// [`hash_topic`] of a topic. Every join asks, so a broker remembers the result.
    fn topic_hash(&self, topic: TopicInfo<'_>) -> u64;
    /// A number that changes when a topic is created or deleted.
    fn topic_fingerprint(&self) -> u128;
    /// The settings in effect for a group.
    fn group_config(&self, group_id: &str) -> Arc<GroupConfig>;
    /// A number that changes with the ACLs; `None` without an authorizer.
    fn acl_fingerprint(&self) -> Option<u128>;
    /// Whether the ACLs let `client` describe a topic.
    fn may_describe(&self, client: &Client, topic: &str) -> bool;
}

/// A cluster that is given as values. By default it has no topics.
#[derive(Clone, Default, Debug)]
pub struct FixedCluster {
    /// See [`Cluster::version`].
    pub version: i64,
    /// The id and the number of partitions of each topic.
    pub topics: BTreeMap<String, (TopicId, i32)>,
    /// The racks of partitions.
    pub racks: BTreeMap<(TopicId, i32), Vec<String>>,
    /// The settings of every group.
    pub config: GroupConfig,
    /// The principals and topics that are denied; `None` without an authorizer.
    pub denied: Option<BTreeSet<(String, String)>>,
}

impl Cluster for FixedCluster {
    fn version(&self) -> i64 {
        self.version
    }

    fn topic(&self, name: &str) -> Option<TopicInfo<'_>> {
        let (name, &(id, partitions)) = self.topics.get_key_value(name)?;
        Some(TopicInfo {
            name,
            id,
            partitions,
        })
    }

    fn topic_by_id(&self, id: TopicId) -> Option<TopicInfo<'_>> {
        self.topics().find(|topic| topic.id == id)
    }

    fn topics(&self) -> Box<dyn Iterator<Item = TopicInfo<'_>> + '_> {
        Box::new(
            self.topics
                .iter()
                .map(|(name, &(id, partitions))| TopicInfo {
                    name,
                    id,
                    partitions,
                }),
        )
    }

    fn racks(&self, topic: TopicId, partition: i32) -> Vec<&str> {
        self.racks
            .get(&(topic, partition))
            .into_iter()
            .flatten()
            .map(String::as_str)
            .collect()
    }

    fn topic_hash(&self, topic: TopicInfo<'_>) -> u64 {
        hash_topic(self, topic)
    }

    fn topic_fingerprint(&self) -> u128 {
        let ids = self.topics().map(|topic| u128::from_le_bytes(topic.id.0));
        ids.fold(0, u128::wrapping_add)
    }

    fn group_config(&self, _: &str) -> Arc<GroupConfig> {
        Arc::new(self.config.clone())
    }

    fn acl_fingerprint(&self) -> Option<u128> {
        self.denied
            .as_ref()
            .map(|_| self.version.unsigned_abs().into())
    }

    fn may_describe(&self, client: &Client, topic: &str) -> bool {
        let mut denied = self.denied.iter().flatten();
        !denied.any(|(principal, name)| client.principal == principal.as_str() && name == topic)
    }
}

/// A number that changes when one of these topics is created or deleted, grows, or moves to other
/// racks (KIP-1101). 0 if none of them exists. The names must be distinct; their order does not
/// matter.
pub(crate) fn metadata_hash<'a>(
    cluster: &dyn Cluster,
    names: impl Iterator<Item = &'a Str>,
) -> i64 {
    let mut sum = 0u64;
    for topic in names.filter_map(|name| cluster.topic(name)) {
        sum = sum.wrapping_add(cluster.topic_hash(topic));
    }
    sum.cast_signed()
}

/// The hash of a topic's id, and of the racks of each of its partitions.
pub fn hash_topic(cluster: &dyn Cluster, topic: TopicInfo<'_>) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write(&topic.id.0);

    for partition in 0..topic.partitions {
        // The separators do not occur in UTF-8.
        for rack in cluster.racks(topic.id, partition) {
            hasher.write(rack.as_bytes());
            hasher.write_u8(0xfe);
        }
        hasher.write_u8(0xff);
    }
    hasher.finish()
}
