//! The controller's settings, and the interface for the rules of configurations. This file must
//! never read a configuration.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use milena_config::{ConfigSource, GroupConfig};
use milena_security::acl::Authorizer;
use milena_security::quota::Windows;
use milena_security::sasl::TokenKey;
use milena_wire::messages::user_scram_credential_record::UserScramCredentialRecord;

/// The controller's settings.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The cluster id, as in `meta.properties`.
    pub cluster_id: String,
    /// `broker.session.timeout.ms`: a broker without heartbeats for longer is fenced.
    pub session_timeout: Duration,
    /// `num.partitions`: the partition count of a topic that is created without one.
    pub default_partitions: i32,
    /// `default.replication.factor`: the replication factor of a topic that is created without one.
    pub default_replication_factor: i16,
    /// `min.insync.replicas` of this node. A new log gets it as the cluster's default, because
    /// eligible leader replicas need one value that all nodes know (KIP-966).
    pub min_insync_replicas: i32,
    /// `unclean.leader.election.enable` of this node, the default for topics and the cluster.
    pub unclean_leader_election: bool,
    /// `unclean.leader.election.interval.ms`: how often partitions without a leader get an unclean
    /// election, if allowed.
    pub unclean_election_interval: Duration,
    /// `leader.imbalance.check.interval.seconds`: how often preferred leaders are elected. `None`
    /// leaves that to operators (`auto.leader.rebalance.enable`).
    pub balance_interval: Option<Duration>,
    /// `metadata.max.idle.interval.ms`: how often an empty record is written (KIP-835), if at all.
    pub no_op_interval: Option<Duration>,
    /// The feature levels for a new cluster: [`initial_levels`](crate::initial_levels), or those
    /// that formatting chose.
    pub initial_levels: Vec<(String, i16)>,
    /// `delete.topic.enable`.
    pub delete_topics: bool,
    /// The rules for configurations.
    pub rules: Arc<dyn ConfigRules>,
    /// Authorization, tokens and quotas.
    pub security: SecuritySettings,
}

/// The controller's settings for security. By default everything is allowed, and tokens are
/// disabled.
#[derive(Clone, Default)]
pub struct SecuritySettings {
    /// `None` without `authorizer.class.name`.
    pub authorizer: Option<Authorizer>,
    /// `None` without `delegation.token.secret.key`.
    pub tokens: Option<TokenRules>,
    /// `controller.quota.window.num` and `controller.quota.window.size.seconds`.
    pub quota_windows: Windows,
    /// The SCRAM credentials that formatting chose for a new cluster (KIP-900).
    pub initial_credentials: Vec<UserScramCredentialRecord>,
}

/// Shows no key and no credential.
impl fmt::Debug for SecuritySettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SecuritySettings")
            .field("authorizer", &self.authorizer)
            .finish_non_exhaustive()
    }
}

/// The settings for delegation tokens.
#[derive(Clone)]
pub struct TokenRules {
    /// `delegation.token.secret.key`.
    pub key: TokenKey,
    /// `delegation.token.max.lifetime.ms`: no renewal extends a token beyond this age.
    pub max_lifetime: Duration,
    /// `delegation.token.expiry.time.ms`: how long a token is valid without a renewal.
    pub expiry_time: Duration,
    /// `delegation.token.expiry.check.interval.ms`: how often expired tokens are removed.
    pub check_interval: Duration,
}

/// Validates configurations of topics and brokers. Pure: the same input gives the same result.
pub trait ConfigRules: Send + Sync + fmt::Debug {
    /// Checks the overrides of a new topic. The error is Kafka's message for `INVALID_CONFIG`.
    fn check_topic(&self, overrides: &BTreeMap<String, String>) -> Result<(), String>;

    /// Checks a change of a topic's overrides. Stored values that this version cannot read must not
    /// prevent the change of other keys.
    fn check_topic_change(
        &self,
        _before: &BTreeMap<String, String>,
        after: &BTreeMap<String, String>,
    ) -> Result<(), String> {
        self.check_topic(after)
    }

    /// Checks a change of a group's overrides; by default against the limits of a node without
    /// settings. The error is Kafka's message for `INVALID_CONFIG`.
    fn check_group_change(
        &self,
        before: &BTreeMap<String, String>,
        after: &BTreeMap<String, String>,
    ) -> Result<(), String> {
        GroupConfig::check_change(&Default::default(), before, after)
    }

    /// Checks changed keys of one broker or of all. The error is Kafka's message for
    /// `INVALID_REQUEST`.
    fn check_broker(&self, changed: &BTreeMap<String, String>) -> Result<(), String>;

    /// The default of a key of type LIST, with commas between the items. `None` for other types.
    fn list_default(&self, name: &str) -> Option<String>;

    /// The effective configuration of a topic with these overrides and the cluster's dynamic broker
    /// defaults, sorted by name.
    fn effective_topic(
        &self,
        overrides: &BTreeMap<String, String>,
        cluster: &BTreeMap<String, String>,
    ) -> Vec<TopicConfigEntry>;
}

/// Accepts every configuration of a topic or a broker. For tests and benchmarks.
#[derive(Debug)]
pub struct NoRules;

impl ConfigRules for NoRules {
    fn check_topic(&self, _: &BTreeMap<String, String>) -> Result<(), String> {
        Ok(())
    }

    fn check_broker(&self, _: &BTreeMap<String, String>) -> Result<(), String> {
        Ok(())
    }

    fn list_default(&self, _: &str) -> Option<String> {
        None
    }

    fn effective_topic(
        &self,
        _: &BTreeMap<String, String>,
        _: &BTreeMap<String, String>,
    ) -> Vec<TopicConfigEntry> {
        Vec::new()
    }
}

/// An effective configuration value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicConfigEntry {
    /// The name.
    pub name: String,
    /// The value. Responses leave it out if it is sensitive.
    pub value: Option<String>,
    /// The source of the value.
    pub source: ConfigSource,
    /// Whether the value must not be shown.
    pub sensitive: bool,
}
