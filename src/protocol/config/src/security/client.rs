//! The security settings of outgoing connections.

use std::collections::BTreeMap;

use super::{SaslSettings, TlsSettings, sasl};
use crate::{InvalidConfig, SecurityProtocol};

/// How a client, or a node that connects to another, secures its connections. The default is
/// plaintext.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct ClientSecuritySettings {
    /// Set for SSL and SASL_SSL.
    pub tls: Option<TlsSettings>,
    /// Set for SASL_PLAINTEXT and SASL_SSL.
    pub sasl: Option<SaslSettings>,
}

impl ClientSecuritySettings {
    /// Reads `security.protocol`, `ssl.*` and `sasl.*` as Kafka's Java clients do. Other keys are
    /// ignored.
    pub fn from_properties(
        properties: &BTreeMap<String, String>,
    ) -> Result<ClientSecuritySettings, InvalidConfig> {
        let get = |key, default| {
            properties
                .get(key)
                .map_or(default, |text: &String| text.trim())
        };
        let invalid = |key, value: &str, expected: &str| InvalidConfig::Value {
            key,
            value: value.to_owned(),
            expected: expected.to_owned(),
        };

        let name = get("security.protocol", "PLAINTEXT");
        let protocol = SecurityProtocol::from_name(name).ok_or_else(|| {
            invalid(
                "security.protocol",
                name,
                "it must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
            )
        })?;

        let mut settings = ClientSecuritySettings::default();
        if protocol.uses_tls() {
            settings.tls = Some(TlsSettings::from_properties(properties)?);
        }

        if protocol.uses_sasl() {
            let name = get("sasl.mechanism", "GSSAPI");
            let mechanism = sasl::mechanism(name)
                .map_err(|expected| invalid("sasl.mechanism", name, expected))?;
            let values = properties
                .iter()
                .filter(|(key, _)| key.starts_with("sasl."))
                .map(|(key, value)| (key.clone(), value.trim().to_owned()))
                .collect();
            settings.sasl = Some(SaslSettings {
                mechanism: mechanism.to_owned(),
                values,
                max_reauth: None,
            });
        }

        Ok(settings)
    }

    /// Whether `key` is one of a client's security keys.
    pub fn is_key(key: &str) -> bool {
        ["security.", "ssl.", "sasl."]
            .iter()
            .any(|prefix| key.starts_with(prefix))
    }

    /// `security.protocol`.
    pub fn protocol(&self) -> SecurityProtocol {
        SecurityProtocol::of(self.tls.is_some(), self.sasl.is_some())
    }
}
