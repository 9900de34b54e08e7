//! Configuration: all keys with name, type, default, check and documentation; parsing of properties
//! files and `key=value` overrides; typed configurations of nodes and topics.
//!
//! Every key of Kafka 4.4.0 is accepted, with a warning if it has no effect in Milena. So is every
//! unknown key that Kafka ignores, unless it looks like a misspelt one. A misspelt key or an
//! invalid value is refused in one sentence with the key, where it is set, and what is expected.
//! This crate does no I/O: it reads no files, environment variables or clocks.
//!
//! - [`read_properties`], [`parse_properties`], [`parse_set`]: files and text to [`Setting`]s.
//! - [`NodeSettings`]: a node's file and flags, with the environment variables of Kafka's container
//!   images.
//! - [`resolve_providers`]: replaces `${provider:[path:]key}` in values.
//! - [`ServerConfig`]: the typed configuration of a node.
//! - [`SecurityConfig`], [`ClientSecuritySettings`]: TLS, SASL and authorization of a node and of a
//!   client.
//! - [`TopicConfig`], [`validate_topic_config`]: the typed configuration of a topic.
//! - [`TopicConfig::stored`]: the same for a stored configuration, which may be invalid.
//! - [`TieringConfig`], [`TopicTiering`]: tiered storage on a node and for a topic.
//! - [`GroupConfig`]: the typed configuration of a consumer, share or streams group.
//! - [`ClientMetricsConfig`]: a subscription to the metrics of clients.
//! - [`Dynamic`], [`RunningConfig`]: configuration that is changed while brokers run.
//! - [`describe_topic`], [`describe_broker`], [`DescribeTarget`]: DescribeConfigs.
//! - [`broker_keys`], [`own_keys`], [`topic_keys`], [`Key`]: the tables.

mod client_metrics;
mod describe;
mod dynamic_change;
mod endpoint;
mod error;
mod group;
mod key;
mod keys;
mod network;
mod node;
mod node_limits;
mod origin;
mod roles;
mod security;
mod settings;
mod sources;
mod stored;
mod subject_strategy;
mod suggest;
mod tiering;
mod topic;
mod unknown_keys;
mod value;

pub use client_metrics::{ClientMetricsConfig, ClientProperty, InvalidSubscription};
pub use describe::target::{DescribeTarget, only_named};
pub use describe::{
    ConfigSource, Described, Synonym, describe_broker, describe_client_metrics, describe_cluster,
    describe_group, describe_topic, list_default,
};
pub use dynamic_change::check_cluster_wide;
pub use endpoint::{Endpoint, Listener, Voter};
pub use error::{ConfigError, InvalidConfig};
pub use group::{
    Assignor, ConsumerGroupConfig, GroupConfig, ShareGroupConfig, ShareOffsetReset,
    StreamsGroupConfig,
};
pub use key::{Check, Default, Key, Kind};
pub use keys::{
    broker_key, broker_keys, dynamic_key, is_listener_rule, is_listener_setting, own_keys,
    security_keys, topic_key, topic_keys,
};
pub use milena_types::{AllowList, ForbiddenPath, PathRules, SecurityProtocol};
pub use node::connections::ConnectionsConfig;
pub use node::groups::GroupsConfig;
pub use node::healing::{HealingConfig, HealingHold, HealingMode};
pub use node::http::{HttpAuthentication, HttpConfig, HttpUser};
pub use node::quorum::QuorumConfig;
pub use node::registry::RegistryConfig;
pub use node::replication::ReplicationConfig;
pub use node::running::RunningConfig;
pub use node::server::{CleanerConfig, JournalSettings, ScrubberConfig, ServerConfig};
pub use node::share::{DeadLetterConfig, ShareConfig};
pub use node::telemetry::TelemetryConfig;
pub use node::transactions::TransactionsConfig;
pub use origin::Origin;
pub use roles::Roles;
pub use security::{
    AuthorizerSettings, ClientAuth, ClientSecuritySettings, ListenerSecuritySettings, QuotaWindow,
    SaslSettings, Secret, SecurityConfig, TlsSettings, TokenSettings,
};
pub use settings::{Setting, Settings, is_secret};
pub use sources::environment::first_start::{FirstStart, ScramUser};
pub use sources::environment::java_options::jaas_file_in;
pub use sources::environment::{ConfiguredDirectories, directories_of, key_of};
pub use sources::node_settings::NodeSettings;
pub use sources::properties::{parse_properties, parse_set, read_properties};
pub use sources::providers::{ConfigSources, resolve_providers};
pub use stored::dynamic::Dynamic;
pub use stored::topic::StoredConfig;
pub use subject_strategy::SubjectStrategy;
pub use tiering::node::{TieringConfig, TieringLimits};
pub use tiering::topic::{RESTORE_FROM, RestoreSource, TopicTiering};
pub use topic::{
    CleanupPolicy, DELETION_PROTECTION, StoredCompression, ThrottledReplicas, TopicConfig,
    validate_topic_config,
};
pub use value::Value;
