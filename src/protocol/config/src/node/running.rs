//! The configuration of a node under the dynamic settings that the cluster stores for it.

use std::sync::Arc;

use crate::network::Network;
use crate::node::server::CleanerConfig;
use crate::settings::{flag, long};
use crate::sources::providers::refuse_variable;
use crate::{
    ConfigError, ConnectionsConfig, DeadLetterConfig, Dynamic, GroupConfig, SecurityConfig,
    ServerConfig, Settings, TieringLimits, TlsSettings, is_listener_rule,
};

/// The part of a broker's configuration that can change while it runs, except for its listeners.
#[derive(Clone, PartialEq, Debug)]
pub struct RunningConfig {
    /// `log.cleaner.*`.
    pub cleaner: CleanerConfig,
    /// `max.connections` and related keys.
    pub connections: ConnectionsConfig,
    /// `num.replica.fetchers`: the least number of fetchers for each leader, 1 or more.
    pub replica_fetchers: usize,
    /// `producer.id.expiration.ms`.
    pub producer_id_expiration_ms: i64,
    /// `milena.producer.state.max.entries`.
    pub producer_entries_max: usize,
    /// `milena.extra.request.bytes`.
    pub extra_request_bytes: u64,
    /// `milena.extra.share.sessions`.
    pub extra_share_sessions: usize,
    /// `milena.group.coordinator.max.bytes`.
    pub group_bytes_max: usize,
    /// `transaction.partition.verification.enable`.
    pub verifies_transactions: bool,
    /// `errors.deadletterqueue.*`.
    pub dead_letters: DeadLetterConfig,
    /// The quotas and timeouts of tiered storage.
    pub tiering: TieringLimits,
    /// The configuration of groups without their own.
    pub group_defaults: Arc<GroupConfig>,
    /// All settings in effect.
    pub settings: Settings,
}

impl RunningConfig {
    /// The configuration with `settings`, which [`Settings::under`] gives.
    pub fn new(settings: Settings) -> RunningConfig {
        let fetchers = usize::try_from(long(&settings, "num.replica.fetchers")).unwrap_or(1);
        RunningConfig {
            cleaner: CleanerConfig::new(&settings),
            connections: ConnectionsConfig::of(&settings),
            replica_fetchers: fetchers.max(1),
            producer_id_expiration_ms: long(&settings, "producer.id.expiration.ms"),
            producer_entries_max: long(&settings, "milena.producer.state.max.entries") as usize,
            extra_request_bytes: long(&settings, "milena.extra.request.bytes") as u64,
            extra_share_sessions: long(&settings, "milena.extra.share.sessions") as usize,
            group_bytes_max: long(&settings, "milena.group.coordinator.max.bytes") as usize,
            verifies_transactions: flag(&settings, "transaction.partition.verification.enable"),
            dead_letters: DeadLetterConfig::new(&settings),
            tiering: TieringLimits::new(&settings),
            group_defaults: Arc::new(GroupConfig::new(&settings, &Default::default())),
            settings,
        }
    }
}

impl ServerConfig {
    /// This configuration with the `listeners` and the `security` that `dynamic` gives it. The
    /// listeners that other nodes know stay where they are: the advertised ones, and those of
    /// controllers.
    pub fn with_listeners_of(&self, dynamic: Dynamic<'_>) -> Result<ServerConfig, ConfigError> {
        for (name, text) in dynamic.iter() {
            if is_listener_rule(name) {
                refuse_variable(name, text)?;
            }
        }

        let settings = self.settings.under(dynamic);
        let network = self.network_with(&settings)?;
        let security = SecurityConfig::read(&settings, &network)?;
        self.check_controllers(&security)?;

        Ok(ServerConfig {
            listeners: network.listeners,
            security,
            settings,
            ..self.clone()
        })
    }

    /// The listeners of this node, with those that `settings` add or remove.
    pub(crate) fn network_with(&self, settings: &Settings) -> Result<Network, ConfigError> {
        let mut network = Network::new(&self.settings, self.roles)?;
        network.change_listeners(settings)?;
        Ok(network)
    }

    /// A node needs its controllers to read the dynamic settings. If those could change how it logs
    /// in to them, or they to each other, no node might be able to start again.
    fn check_controllers(&self, changed: &SecurityConfig) -> Result<(), ConfigError> {
        let rules = |tls: &Option<TlsSettings>| tls.as_ref().map(TlsSettings::without_stores);

        let outgoing = &self.security.controller;
        let mut is_same = outgoing.sasl == changed.controller.sasl
            && rules(&outgoing.tls) == rules(&changed.controller.tls);
        for listener in self.controller_listeners() {
            let before = &self.security.listeners[&listener.name];
            let after = &changed.listeners[&listener.name];
            is_same &= before.sasl == after.sasl && rules(&before.tls) == rules(&after.tls);
        }

        if is_same {
            return Ok(());
        }
        Err(ConfigError::Contradiction(format!(
            "only the key store and the trust store of the controllers' listener {} can change \
             while the node runs: change its other settings in the properties file, and those of \
             other listeners with the prefix listener.name.NAME.",
            self.controller_listener_names[0]
        )))
    }
}

impl Dynamic<'_> {
    /// Whether they decide who may use a listener in other ways than by its stores.
    pub fn has_listener_rules(&self) -> bool {
        self.iter().any(|(name, _)| is_listener_rule(name))
    }
}
