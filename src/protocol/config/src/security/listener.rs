//! The security settings of one listener: its own keys, `listener.name.NAME.KEY`, override those of
//! the node.

use std::collections::BTreeMap;

use super::source::{Refusal, Source};
use super::{ClientAuth, ClientSecuritySettings, SaslSettings, TlsSettings, sasl};
use crate::{ConfigError, SecurityProtocol, Settings, broker_keys};

const MECHANISMS: &str = "sasl.enabled.mechanisms";

/// How a listener secures its connections. The default is plaintext.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct ListenerSecuritySettings {
    /// Set for SSL and SASL_SSL.
    pub tls: Option<TlsSettings>,
    /// One entry for each of `sasl.enabled.mechanisms`. Empty unless the protocol is SASL_PLAINTEXT
    /// or SASL_SSL.
    pub sasl: Vec<SaslSettings>,
}

impl ListenerSecuritySettings {
    /// The listener's protocol.
    pub fn protocol(&self) -> SecurityProtocol {
        SecurityProtocol::of(self.tls.is_some(), !self.sasl.is_empty())
    }

    /// Whether every client must prove its identity.
    pub fn authenticates(&self) -> bool {
        !self.sasl.is_empty()
            || self
                .tls
                .as_ref()
                .is_some_and(|tls| tls.client_auth == ClientAuth::Required)
    }
}

/// The keys of one listener.
#[derive(Clone, Copy)]
pub(super) struct OfListener<'a> {
    pub(super) settings: &'a Settings,
    pub(super) name: &'a str,
    pub(super) protocol: SecurityProtocol,
}

impl OfListener<'_> {
    fn prefix(self) -> String {
        format!("listener.name.{}.", self.name.to_ascii_lowercase())
    }

    /// The settings for accepting connections.
    pub(super) fn server(self) -> Result<ListenerSecuritySettings, ConfigError> {
        if self.protocol != SecurityProtocol::Plaintext {
            let prefixes = [self.prefix()];
            let source = Source::Node(self.settings, &prefixes);
            source.class(
                "principal.builder.class",
                Some("DefaultKafkaPrincipalBuilder"),
            )?;
        }

        let tls = self.tls()?;
        if tls.as_ref().is_some_and(|tls| !tls.has_key()) {
            return Err(ConfigError::Contradiction(format!(
                "listener {} uses {} and needs a certificate: set ssl.keystore.location to a PEM, \
                 PKCS12 or JKS file",
                self.name,
                self.protocol.name()
            )));
        }

        let mut sasl = Vec::new();
        if self.protocol.uses_sasl() {
            for mechanism in self.mechanisms()? {
                sasl.push(self.sasl(mechanism)?);
            }
        }
        Ok(ListenerSecuritySettings { tls, sasl })
    }

    /// The settings for connecting to this listener on other nodes, with the mechanism that
    /// `mechanism_key` names. Without one it is the first that is enabled, since Kafka's default is
    /// GSSAPI.
    pub(super) fn client(self, mechanism_key: &str) -> Result<ClientSecuritySettings, ConfigError> {
        let tls = self.tls()?;
        if !self.protocol.uses_sasl() {
            return Ok(ClientSecuritySettings { tls, sasl: None });
        }

        let mechanism = match self.settings.get(mechanism_key) {
            Some(name) => {
                sasl::mechanism(name).map_err(|why| self.settings.refuse(mechanism_key, why))?
            }
            None => self.mechanisms()?[0],
        };
        Ok(ClientSecuritySettings {
            tls,
            sasl: Some(self.sasl(mechanism)?),
        })
    }

    pub(super) fn tls(self) -> Result<Option<TlsSettings>, Refusal> {
        if !self.protocol.uses_tls() {
            return Ok(None);
        }

        let prefixes = [self.prefix()];
        let source = Source::Node(self.settings, &prefixes);
        let mut tls = TlsSettings::read(source)?;

        // KIP-684: the node's value is meant for SSL listeners only
        if self.protocol.uses_sasl() && source.find_prefixed("ssl.client.auth").is_none() {
            tls.client_auth = ClientAuth::None;
        }
        Ok(Some(tls))
    }

    /// At least one.
    fn mechanisms(self) -> Result<Vec<&'static str>, ConfigError> {
        let prefixes = [self.prefix()];
        let source = Source::Node(self.settings, &prefixes);
        let names = source.list(MECHANISMS)?;
        if names.is_empty() || source.find(MECHANISMS).is_none() {
            return Err(ConfigError::Contradiction(format!(
                "listener {} uses {}: set {MECHANISMS} to some of PLAIN, SCRAM-SHA-256, \
                 SCRAM-SHA-512 and OAUTHBEARER (Kafka's default, GSSAPI, is not supported)",
                self.name,
                self.protocol.name()
            )));
        }

        let mut mechanisms = Vec::new();
        for name in &names {
            let mechanism = sasl::mechanism(name).map_err(|why| source.refuse(MECHANISMS, why))?;
            mechanisms.push(mechanism);
        }
        Ok(mechanisms)
    }

    fn sasl(self, mechanism: &str) -> Result<SaslSettings, Refusal> {
        let prefixes = [
            format!("{}{}.", self.prefix(), mechanism.to_ascii_lowercase()),
            self.prefix(),
        ];
        let source = Source::Node(self.settings, &prefixes);

        let mut values = BTreeMap::new();
        for key in broker_keys().filter(|key| key.name().starts_with("sasl.")) {
            let name = key.name();
            let found = match name {
                // as in Kafka, a JAAS entry counts only under the prefix of its mechanism
                "sasl.jaas.config" => {
                    Source::Node(self.settings, &prefixes[..1]).find_prefixed(name)
                }
                _ => source.find(name),
            };
            if let Some((text, _)) = found {
                values.insert(name.to_owned(), text.to_owned());
            }
        }

        Ok(SaslSettings {
            mechanism: mechanism.to_owned(),
            values,
            max_reauth: source.millis("connections.max.reauth.ms")?,
        })
    }
}
