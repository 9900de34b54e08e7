//! The image of a cluster: the state that the metadata log describes. Only `apply` changes it, and
//! it must contain nothing that a restart could not rebuild.

mod broker;
mod changes;
mod check;
mod configs;
pub(crate) mod mirrors;
mod online;
mod partition;
mod records;
mod security;
mod topic;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_security::SharedMap;
use milena_types::{NodeId, Offset, PartitionIndex, ProducerId, TopicId, TopicName};

use crate::features::{
    CONTROLLERS_SINCE, CORDONED_SINCE, DIRECTORIES_SINCE, METADATA_VERSION, TRANSACTIONS_SINCE,
};

pub use broker::{Broker, BrokerFeature, Controller, Endpoint};
pub use configs::ConfigResource;
pub(crate) use configs::{
    CORDONED_LOG_DIRS, MIN_INSYNC_REPLICAS, UNCLEAN_LEADER_ELECTION, cluster_config,
};
pub(crate) use online::is_online;
pub use online::online_directory;
pub use partition::{LeaderRecovery, Partition, directory};
pub(crate) use records::{ids, partition_record};
use security::Security;
pub use topic::Topic;

/// The cluster at an offset of the metadata log. A clone shares topics, partitions, settings and
/// ACLs, and a change copies only what it touches.
#[derive(Clone, Default, Debug)]
pub struct Image {
    /// The offset after the last applied record.
    pub(crate) next_offset: Offset,
    pub(crate) features: BTreeMap<String, i16>,
    pub(crate) brokers: BTreeMap<NodeId, Arc<Broker>>,
    pub(crate) controllers: BTreeMap<NodeId, Arc<Controller>>,
    pub(crate) topics: SharedMap<TopicId, Topic>,
    /// The sum of the ids of all topics.
    pub(crate) topic_fingerprint: u128,
    pub(crate) names: SharedMap<TopicName, TopicId>,
    /// Names that contain `.` or `_`, by their name in metrics, which replaces `.` by `_`.
    pub(crate) metric_names: SharedMap<String, BTreeSet<TopicName>>,
    /// The partitions that are being reassigned. Tools ask for them again and again.
    pub(crate) reassigning: SharedMap<(TopicName, PartitionIndex), ()>,
    pub(crate) configs: SharedMap<ConfigResource, BTreeMap<String, String>>,
    /// Derived from `configs`.
    pub(crate) mirrors: mirrors::Mirrors,
    /// The first producer id that was never allocated.
    pub(crate) next_producer_id: i64,
    pub(crate) security: Security,
    /// The image before the current metadata transaction (KIP-868), for an abort.
    pub(crate) before_transaction: Option<Box<Image>>,
}

impl Image {
    /// The image of an empty log.
    pub fn new() -> Image {
        Image::default()
    }

    /// The offset after the last applied record.
    pub fn next_offset(&self) -> Offset {
        self.next_offset
    }

    /// Copies features, controllers, ACLs, credentials, quotas and offset to `target`. Does nothing
    /// during a metadata transaction.
    pub fn copy_summary(&self, target: &mut Image) {
        if self.in_transaction() {
            return;
        }

        target.next_offset = self.next_offset;
        target.security.clone_from(&self.security);
        if target.features != self.features {
            target.features.clone_from(&self.features);
        }
        if target.controllers != self.controllers {
            target.controllers.clone_from(&self.controllers);
        }
    }

    /// Whether the log has no content yet: a new cluster.
    pub fn is_empty(&self) -> bool {
        self.features.is_empty() && self.brokers.is_empty() && self.topics.is_empty()
    }

    /// Whether a metadata transaction is open. This image must then not be shown (KIP-868).
    pub fn in_transaction(&self) -> bool {
        self.before_transaction.is_some()
    }

    /// The finalized level of a feature; 0 if it has none.
    pub fn feature(&self, name: &str) -> i16 {
        self.features.get(name).copied().unwrap_or(0)
    }

    /// Whether partitions store the log directories of their replicas (KIP-858).
    pub fn supports_directories(&self) -> bool {
        self.feature(METADATA_VERSION) >= DIRECTORIES_SINCE
    }

    /// Whether controllers register, so that tools can find them (KIP-919).
    pub fn supports_controller_registration(&self) -> bool {
        self.feature(METADATA_VERSION) >= CONTROLLERS_SINCE
    }

    /// Whether log directories can be cordoned (KIP-1066).
    pub fn supports_cordoned_dirs(&self) -> bool {
        self.feature(METADATA_VERSION) >= CORDONED_SINCE
    }

    /// Whether metadata transactions can be used (KIP-868).
    pub fn supports_transactions(&self) -> bool {
        self.feature(METADATA_VERSION) >= TRANSACTIONS_SINCE
    }

    /// The finalized features and their levels.
    pub fn finalized_features(&self) -> impl Iterator<Item = (&str, i16)> {
        self.features
            .iter()
            .map(|(name, level)| (name.as_str(), *level))
    }

    /// A registered broker.
    pub fn broker(&self, id: NodeId) -> Option<&Broker> {
        self.brokers.get(&id).map(Arc::as_ref)
    }

    /// All registered brokers by id, including fenced ones.
    pub fn brokers(&self) -> impl Iterator<Item = &Broker> {
        self.brokers.values().map(Arc::as_ref)
    }

    /// Whether a broker is registered, unfenced and not shutting down. Only such a broker may lead.
    pub fn is_active(&self, id: NodeId) -> bool {
        self.broker(id).is_some_and(Broker::is_active)
    }

    /// All registered controllers by id.
    pub fn controllers(&self) -> impl Iterator<Item = &Controller> {
        self.controllers.values().map(Arc::as_ref)
    }

    /// All partitions with topic id and index.
    pub(crate) fn partitions(&self) -> impl Iterator<Item = (TopicId, PartitionIndex, &Partition)> {
        self.topics.values().flat_map(|topic| {
            let partitions = topic.partitions.iter();
            partitions.map(|(index, partition)| (topic.id, *index, partition))
        })
    }

    /// A topic by its name.
    pub fn topic(&self, name: &str) -> Option<&Topic> {
        self.names.get(name).and_then(|id| self.topic_by_id(*id))
    }

    /// A topic by its id.
    pub fn topic_by_id(&self, id: TopicId) -> Option<&Topic> {
        self.topics.get(&id)
    }

    /// All topics by name.
    pub fn topics(&self) -> impl Iterator<Item = &Topic> {
        self.names.values().filter_map(|id| self.topic_by_id(*id))
    }

    /// The number of topics.
    pub fn topic_count(&self) -> usize {
        self.topics.len()
    }

    /// A number that changes when a topic is created or deleted.
    pub fn topic_fingerprint(&self) -> u128 {
        self.topic_fingerprint
    }

    /// A partition by its topic's id.
    pub fn partition(&self, topic: TopicId, partition: PartitionIndex) -> Option<&Partition> {
        self.topic_by_id(topic)?.partition(partition)
    }

    /// Whether the log directory of `replica` for `partition` is online, as far as the controller
    /// knows (KIP-858).
    pub fn has_online_directory(&self, partition: &Partition, replica: NodeId) -> bool {
        online_directory(self, partition, replica)
    }

    /// The overrides of a resource; empty if it has none.
    pub fn overrides(&self, resource: &ConfigResource) -> &BTreeMap<String, String> {
        static NONE: BTreeMap<String, String> = BTreeMap::new();
        self.configs.get(resource).unwrap_or(&NONE)
    }

    /// The names of the resources of a type that have overrides.
    pub fn configured(&self, kind: i8) -> impl Iterator<Item = &str> {
        let first = ConfigResource {
            kind,
            name: String::new(),
        };
        let resources = self
            .configs
            .range_from(&first)
            .map(|(resource, _)| resource);
        resources
            .take_while(move |resource| resource.kind == kind)
            .map(|resource| resource.name.as_str())
    }

    /// The overrides of a topic.
    pub fn topic_overrides(&self, name: &str) -> &BTreeMap<String, String> {
        self.overrides(&ConfigResource::topic(name))
    }

    /// The cluster's dynamic defaults for brokers.
    pub fn cluster_overrides(&self) -> &BTreeMap<String, String> {
        self.overrides(&ConfigResource::cluster())
    }

    /// The first producer id that was never allocated.
    pub fn next_producer_id(&self) -> ProducerId {
        ProducerId(self.next_producer_id)
    }

    /// An existing topic whose metrics would have the same name as those of a topic `name`.
    pub fn metric_collision(&self, name: &str) -> Option<&TopicName> {
        self.metric_names.get(&metric_name(name)?)?.first()
    }
}

/// The name in metrics, which replaces `.` by `_`. `None` if the name has neither; Kafka does not
/// check such names.
pub(crate) fn metric_name(name: &str) -> Option<String> {
    name.contains(['.', '_']).then(|| name.replace('.', "_"))
}
