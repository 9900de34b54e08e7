//! Configuration: all keys with name, type, default, check and documentation; parsing of properties files and
//! `key=value` overrides; typed configurations of nodes and topics.
//!
//! Every key of Kafka 4.4.0 is accepted, with a warning if it has no effect in Milena. So is every unknown
//! key that Kafka ignores, unless it looks like a misspelt one. A misspelt key or an invalid value is refused
//! in one sentence with the key, where it is set, and what is expected. This crate does no I/O: it reads no
//! files, environment variables or clocks.
//!
//! - [`read_properties`], [`parse_properties`], [`parse_set`]: files and text to [`Setting`]s.
//! - [`NodeSettings`]: a node's file and flags, with the environment variables of Kafka's container images.
//! - [`resolve_providers`]: replaces `${provider:[path:]key}` in values.
//! - [`ServerConfig`]: the typed configuration of a node.
//! - [`SecurityConfig`], [`ClientSecuritySettings`]: TLS, SASL and authorization of a node and of a client.
//! - [`TopicConfig`], [`validate_topic_config`]: the typed configuration of a topic.
//! - [`TopicConfig::stored`]: the same for a stored configuration, which may be invalid.
//! - [`GroupConfig`]: the typed configuration of a consumer or streams group.
//! - [`Dynamic`]: configuration that is changed while brokers run.
//! - [`describe_topic`], [`describe_broker`], [`DescribeTarget`]: DescribeConfigs.
//! - [`broker_keys`], [`own_keys`], [`topic_keys`], [`Key`]: the tables.

mod connections;
mod describe;
mod describe_target;
mod dynamic;
mod endpoint;
mod environment;
mod error;
mod group;
mod groups;
mod http;
mod key;
mod keys;
mod network;
mod node_limits;
mod node_settings;
mod origin;
mod printed;
mod properties;
mod providers;
mod quorum;
mod readable;
mod registry;
mod replication;
mod roles;
mod security;
mod server;
mod settings;
mod stored;
mod subject_strategy;
mod suggest;
mod topic;
mod transactions;
mod unknown_keys;
mod value;

pub use connections::ConnectionsConfig;
pub use describe::{
    ConfigSource, Described, Synonym, describe_broker, describe_cluster, describe_group, describe_topic,
    list_default,
};
pub use describe_target::{DescribeTarget, only_named};
pub use dynamic::Dynamic;
pub use endpoint::{Endpoint, Listener, Voter};
pub use environment::first_start::{FirstStart, ScramUser};
pub use environment::java_options::jaas_file_in;
pub use environment::{ConfiguredDirectories, directories_of};
pub use error::{ConfigError, InvalidConfig};
pub use group::{Assignor, ConsumerGroupConfig, GroupConfig, StreamsGroupConfig};
pub use groups::GroupsConfig;
pub use http::{HttpAuthentication, HttpConfig, HttpUser};
pub use key::{Check, Default, Key, Kind};
pub use keys::{broker_key, broker_keys, dynamic_key, own_keys, security_keys, topic_key, topic_keys};
pub use milena_types::{AllowList, ForbiddenPath, PathRules, SecurityProtocol};
pub use node_settings::NodeSettings;
pub use origin::Origin;
pub use properties::{parse_properties, parse_set, read_properties};
pub use providers::{ConfigSources, resolve_providers};
pub use quorum::QuorumConfig;
pub use registry::RegistryConfig;
pub use replication::ReplicationConfig;
pub use roles::Roles;
pub use security::{
    AuthorizerSettings, ClientAuth, ClientSecuritySettings, ListenerSecuritySettings, QuotaWindow,
    SaslSettings, Secret, SecurityConfig, TlsSettings, TokenSettings,
};
pub use server::{CleanerConfig, ScrubberConfig, ServerConfig};
pub use settings::{Setting, Settings, is_secret};
pub use stored::StoredConfig;
pub use subject_strategy::SubjectStrategy;
pub use topic::{CleanupPolicy, StoredCompression, ThrottledReplicas, TopicConfig, validate_topic_config};
pub use transactions::TransactionsConfig;
pub use value::Value;
