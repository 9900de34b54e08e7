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
            let name = match get("sasl.mechanism", "GSSAPI") {
                name if name.eq_ignore_ascii_case(sasl::AWS_MSK_IAM) => "OAUTHBEARER",
                name => name,
            };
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

        // Whoever gets such a token can use it at every cluster of the region.
        if settings.sasl.as_ref().is_some_and(SaslSettings::is_aws_iam) {
            if !protocol.uses_tls() {
                return Err(invalid(
                    "security.protocol",
                    name,
                    "a login with IAM needs SASL_SSL",
                ));
            }
            let key = "ssl.endpoint.identification.algorithm";
            let algorithm = get(key, "https");
            if !algorithm.eq_ignore_ascii_case("https") {
                return Err(invalid(key, algorithm, "a login with IAM needs https"));
            }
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
