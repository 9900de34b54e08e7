//! Configurations in the metadata log, and the ones that the controller uses itself. They were
//! validated before they were logged, so this file must never reject a value.

use milena_config::DELETION_PROTECTION;
use milena_types::{NodeId, TopicId};
use milena_wire::Str;
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::metadata_record::MetadataRecord;

use super::Image;
use crate::settings::Settings;

/// The resource of a configuration.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ConfigResource {
    /// Kafka's resource type: 2 topic, 4 broker, 8 broker logger, 16 client metrics, 32 group.
    pub kind: i8,
    /// The name. A broker resource with an empty name stands for all brokers.
    pub name: String,
}

impl ConfigResource {
    /// The resource type of topics.
    pub const TOPIC: i8 = 2;
    /// The resource type of brokers.
    pub const BROKER: i8 = 4;
    /// The resource type of the loggers of a broker.
    pub const BROKER_LOGGER: i8 = 8;
    /// The resource type of subscriptions to client metrics.
    pub const CLIENT_METRICS: i8 = 16;
    /// The resource type of groups.
    pub const GROUP: i8 = 32;
    /// Milena's resource type of mirrors.
    pub const MIRROR: i8 = milena_mirror_rules::protocol::RESOURCE;
    /// Milena's resource type of the topics of mirrors, whose names are topic ids.
    pub const COPY: i8 = Self::MIRROR + 1;

    pub(crate) fn mirror(name: &str) -> ConfigResource {
        ConfigResource {
            kind: Self::MIRROR,
            name: name.to_owned(),
        }
    }

    pub(crate) fn copy(topic: TopicId) -> ConfigResource {
        ConfigResource {
            kind: Self::COPY,
            name: topic.to_string(),
        }
    }

    /// A group.
    pub fn group(id: &str) -> ConfigResource {
        ConfigResource {
            kind: Self::GROUP,
            name: id.to_owned(),
        }
    }

    /// A subscription to client metrics.
    pub fn client_metrics(name: &str) -> ConfigResource {
        ConfigResource {
            kind: Self::CLIENT_METRICS,
            name: name.to_owned(),
        }
    }

    /// A topic.
    pub fn topic(name: &str) -> ConfigResource {
        ConfigResource {
            kind: Self::TOPIC,
            name: name.to_owned(),
        }
    }

    /// The default for all brokers.
    pub fn cluster() -> ConfigResource {
        ConfigResource {
            kind: Self::BROKER,
            name: String::new(),
        }
    }

    /// One broker.
    pub fn broker(node: NodeId) -> ConfigResource {
        ConfigResource {
            kind: Self::BROKER,
            name: node.to_string(),
        }
    }

    /// The resource of a record.
    pub(crate) fn of(record: &ConfigRecord) -> ConfigResource {
        ConfigResource {
            kind: record.resource_type,
            name: record.resource_name.to_string(),
        }
    }
}

pub(crate) const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";
pub(crate) const UNCLEAN_LEADER_ELECTION: &str = "unclean.leader.election.enable";
pub(crate) const CORDONED_LOG_DIRS: &str = "cordoned.log.dirs";
const FLUSH_MESSAGES: &str = "flush.messages";
/// The broker's default for topics without `flush.messages`.
const LOG_FLUSH_INTERVAL_MESSAGES: &str = "log.flush.interval.messages";

/// The record that sets `name` for all brokers.
pub(crate) fn cluster_config(name: &str, value: String) -> MetadataRecord {
    let cluster = ConfigResource::cluster();
    MetadataRecord::Config(ConfigRecord {
        resource_type: cluster.kind,
        resource_name: Str::from(cluster.name),
        name: Str::copy_from(name),
        value: Some(Str::from(value)),
        ..Default::default()
    })
}

impl Image {
    /// A topic's value, otherwise the cluster's default.
    fn topic_config(&self, topic: &str, name: &str) -> Option<&str> {
        let own = self.topic_overrides(topic).get(name);
        own.or_else(|| self.cluster_overrides().get(name))
            .map(String::as_str)
    }

    /// `min.insync.replicas` of a topic; 1 if it is missing or invalid. A value above the number of
    /// replicas counts as that number.
    pub fn min_insync_replicas(&self, topic: &str) -> usize {
        let value = self
            .topic_config(topic, MIN_INSYNC_REPLICAS)
            .and_then(|value| value.trim().parse().ok());
        value.unwrap_or(1usize).max(1)
    }

    /// Whether an operator has cordoned all log directories of a broker (KIP-1066). The broker
    /// reports its cordons too, but only with its next heartbeat, and never while it is down.
    pub fn is_cordoned(&self, broker: NodeId) -> bool {
        let overrides = self.overrides(&ConfigResource::broker(broker));
        overrides
            .get(CORDONED_LOG_DIRS)
            .is_some_and(|value| value.trim() == "*")
    }

    /// Whether a topic must not be deleted. A value that cannot be read protects it.
    pub(crate) fn is_protected(&self, topic: &str) -> bool {
        let value = self.topic_overrides(topic).get(DELETION_PROTECTION);
        value.is_some_and(|value| !value.trim().eq_ignore_ascii_case("false"))
    }

    /// Whether a topic allows unclean leader elections.
    pub(crate) fn unclean_leader_election(&self, topic: &str, settings: &Settings) -> bool {
        self.allows_unclean_election(topic, settings.unclean_leader_election)
    }

    /// Whether a topic allows unclean leader elections under a controller with this `default`.
    pub fn allows_unclean_election(&self, topic: &str, default: bool) -> bool {
        match self.topic_config(topic, UNCLEAN_LEADER_ELECTION) {
            Some(value) => value.trim().eq_ignore_ascii_case("true"),
            None => default,
        }
    }

    /// Whether all brokers sync the records of a topic before they acknowledge them.
    pub(crate) fn syncs_before_ack(&self, topic: &str) -> bool {
        if let Some(value) = self.topic_overrides(topic).get(FLUSH_MESSAGES) {
            return value.trim() == "1";
        }

        // The default of the cluster sorts first, and the values of single brokers follow it.
        for (resource, overrides) in self.configs.range_from(&ConfigResource::cluster()) {
            if resource.kind != ConfigResource::BROKER {
                break;
            }
            if let Some(value) = overrides.get(LOG_FLUSH_INTERVAL_MESSAGES)
                && value.trim() != "1"
            {
                return false;
            }
        }
        true
    }
}
