//! How a client secures its connections: Kafka's `security.protocol`, `ssl.*` and `sasl.*`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use milena_config::{ClientSecuritySettings, broker_key};
use milena_rpc::{ClientSecurity, RpcClient, RpcConfig, RpcError};
use milena_runtime::Runtime;

use crate::HostPort;

/// The start of the client id with which a service of `milena serve` names itself to other brokers than its own.
pub const SERVICE_CLIENT_ID: &str = "milena-service:";

/// Security settings that cannot be used. The sentence contains no secret.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidSecurity(String);

fn invalid(reason: impl ToString) -> InvalidSecurity {
    InvalidSecurity(reason.to_string())
}

/// The security keys of a client's properties. `Debug` shows no values.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SecuritySettings(BTreeMap<String, String>);

impl SecuritySettings {
    /// Whether `key` starts with `security.`, `ssl.` or `sasl.`.
    pub fn is_key(key: &str) -> bool {
        ClientSecuritySettings::is_key(key)
    }

    /// Whether `key` starts like a security key, but Kafka has no such key. It has no effect.
    pub fn is_misspelt(key: &str) -> bool {
        let only_of_clients = [
            "security.protocol",
            "sasl.mechanism",
            "sasl.username",
            "sasl.password",
            "sasl.oauthbearer.header.urlencode",
        ];
        SecuritySettings::is_key(key) && broker_key(key).is_none() && !only_of_clients.contains(&key)
    }

    /// Stores `value` if `key` is a security key, and returns whether it is one.
    pub fn set(&mut self, key: &str, value: &str) -> bool {
        let is_key = SecuritySettings::is_key(key);
        if is_key {
            self.0.insert(key.to_owned(), value.to_owned());
        }
        is_key
    }

    /// Whether no key is set.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The keys and values.
    pub fn properties(&self) -> &BTreeMap<String, String> {
        &self.0
    }

    /// These settings, with those of `other` in place of the same keys.
    pub fn overridden_by(&self, other: &SecuritySettings) -> SecuritySettings {
        SecuritySettings(self.0.clone().into_iter().chain(other.0.clone()).collect())
    }

    /// Checks the values, without reading a file.
    pub fn parse(&self) -> Result<ClientSecuritySettings, InvalidSecurity> {
        // Kafka's clients would connect without the login, and say nothing
        let has_login = self.0.contains_key("sasl.jaas.config") || self.0.contains_key("sasl.username");
        if has_login && !self.0.contains_key("security.protocol") {
            return Err(invalid("a SASL login needs security.protocol=SASL_SSL or SASL_PLAINTEXT"));
        }
        ClientSecuritySettings::from_properties(&self.0).map_err(invalid)
    }

    /// Checks the values, and reads the key store and the trust store.
    pub async fn load(&self, runtime: &Runtime) -> Result<Security, InvalidSecurity> {
        self.load_with_tokens_from(runtime, runtime).await
    }

    /// Like [`SecuritySettings::load`], but OAuth tokens are read through `tokens`, whose storage may be confined.
    pub async fn load_with_tokens_from(
        &self,
        runtime: &Runtime,
        tokens: &Runtime,
    ) -> Result<Security, InvalidSecurity> {
        self.parse()?;
        let security = ClientSecurity::from_properties(runtime, &self.0).await.map_err(invalid)?;
        Ok(security.map_sasl(|sasl| milena_oauth::attach(tokens, sasl)).map_err(invalid)?.into())
    }
}

/// Keeps the security keys, and leaves out all others.
impl<K: AsRef<str>, V: AsRef<str>> FromIterator<(K, V)> for SecuritySettings {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(pairs: I) -> SecuritySettings {
        let mut settings = SecuritySettings::default();
        for (key, value) in pairs {
            settings.set(key.as_ref(), value.as_ref());
        }
        settings
    }
}

impl fmt::Debug for SecuritySettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

/// The TLS and the login of a client's connections. The default is plaintext. Clones are cheap.
#[derive(Clone, Default, Debug)]
pub struct Security {
    brokers: ClientSecurity,
    node: Option<Arc<OwnNode>>,
}

/// How a service that `milena serve` has started reaches the broker of that node.
#[derive(Clone, Debug)]
pub struct OwnNode {
    /// The name of the service.
    pub service: String,
    /// The broker's address in the metadata.
    pub advertised: HostPort,
    /// The loopback listener to connect to instead.
    pub address: HostPort,
    /// The login of the service at that listener.
    pub login: ClientSecurity,
}

impl From<ClientSecurity> for Security {
    fn from(brokers: ClientSecurity) -> Security {
        Security { brokers, node: None }
    }
}

impl Security {
    /// Uses `node` for one broker, and these settings for all others.
    pub fn with_own_node(self, node: OwnNode) -> Security {
        Security { node: Some(Arc::new(node)), ..self }
    }

    /// The settings for connections to brokers.
    pub fn of_brokers(&self) -> &ClientSecurity {
        &self.brokers
    }

    pub(crate) async fn connect(
        &self,
        runtime: &Runtime,
        address: &HostPort,
        mut config: RpcConfig,
    ) -> Result<RpcClient, RpcError> {
        config.security = self.brokers.clone();
        match self.node.as_deref() {
            Some(node) if node.advertised == *address => {
                config.security = node.login.clone();
                return RpcClient::connect_with(runtime, &node.address.host, node.address.port, &config)
                    .await;
            }
            Some(node) => {
                config.client_id = format!("{SERVICE_CLIENT_ID}{}:{}", node.service, config.client_id)
            }
            None => {}
        }
        RpcClient::connect_with(runtime, &address.host, address.port, &config).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_keep_security_keys_and_show_no_values() {
        let jaas = "PlainLoginModule required username=\"ann\" password=\"secret\";";
        let settings: SecuritySettings =
            [("sasl.jaas.config", jaas), ("linger.ms", "5")].into_iter().collect();
        assert_eq!(format!("{settings:?}"), "{\"sasl.jaas.config\"}");
        assert!(settings.parse().unwrap_err().to_string().contains("needs security.protocol"));
        let more =
            [("security.protocol", "SASL_PLAINTEXT"), ("sasl.mechanism", "PLAIN")].into_iter().collect();
        assert!(settings.overridden_by(&more).parse().unwrap().sasl.is_some());
    }

    #[test]
    fn keys_that_only_clients_have_are_not_misspelt() {
        let keys =
            ["sasl.oauthbearer.header.urlencode", "sasl.mechanism", "ssl.key.password", "sasl.mechanisn"];
        assert_eq!(keys.map(SecuritySettings::is_misspelt), [false, false, false, true]);
    }
}
