//! Bitnami's variables for TLS, and the stores in its `certs` directory.

use super::{DEFAULT, Image};
use crate::sources::environment::variables::{Variables, refuse};
use crate::{ConfigError, SecurityProtocol};

const CLIENT_AUTH: &str = "KAFKA_TLS_CLIENT_AUTH";
const PASSWORD: &str = "KAFKA_CERTIFICATE_PASSWORD";
const TRUST_STORE: &str = "KAFKA_TLS_TRUSTSTORE_FILE";
const TYPE: &str = "KAFKA_TLS_TYPE";

/// Whether one of the image's variables for TLS is set.
pub(super) fn is_asked_for(variables: &Variables<'_>) -> bool {
    [CLIENT_AUTH, PASSWORD, TRUST_STORE, TYPE]
        .iter()
        .any(|name| variables.has(name))
}

impl Image<'_, '_> {
    /// `KAFKA_TLS_NAME_CLIENT_AUTH` is no default of the image, so it counts also if there is no
    /// such listener.
    pub(super) fn set_client_auth_of_listeners(&mut self) {
        for (name, value) in self.variables.all().clone() {
            if let Some(rest) = name.strip_prefix("KAFKA_TLS_")
                && let Some(listener) = rest.strip_suffix("_CLIENT_AUTH")
                && !value.trim().is_empty()
            {
                let key = format!(
                    "listener.name.{}.ssl.client.auth",
                    listener.to_ascii_lowercase()
                );
                self.layers.set_over_file(&key, &value, &name);
                self.variables.mark_as_read(&name);
            }
        }
    }

    pub(super) fn configure_tls(&mut self) -> Result<(), ConfigError> {
        // The node's value does not apply to SASL_SSL listeners, so the default would only cause a
        // warning there.
        let has_ssl_listener = self
            .network
            .protocols()
            .any(|(_, protocol)| protocol == SecurityProtocol::Ssl);
        match self.variables.read(CLIENT_AUTH)? {
            Some(value) => self
                .layers
                .set_over_file("ssl.client.auth", &value, CLIENT_AUTH),
            None if has_ssl_listener => {
                self.layers
                    .set_default("ssl.client.auth", "required", DEFAULT)
            }
            None => {}
        }

        let store_type = self
            .variables
            .read(TYPE)?
            .map(|name| name.to_ascii_uppercase());
        let is_pem = match store_type.as_deref() {
            None | Some("JKS") => false,
            Some("PEM") => true,
            Some(_) => return Err(refuse(TYPE, "it must be JKS or PEM")),
        };

        if let Some(password) = self.variables.read(PASSWORD)? {
            self.layers
                .set_default("ssl.key.password", &password, PASSWORD);

            if !is_pem {
                self.layers
                    .set_default("ssl.keystore.password", &password, PASSWORD);
                self.layers
                    .set_default("ssl.truststore.password", &password, PASSWORD);
            }
        }

        let needs_key_store = self.network.protocols().any(|(name, protocol)| {
            protocol.uses_tls() && self.network.listens_at(name) && !self.has_key_store(name)
        });
        if needs_key_store {
            self.set_key_store(is_pem)?;
        }
        self.set_trust_store(is_pem, needs_key_store)
    }

    fn has_key_store(&self, listener: &str) -> bool {
        let own = format!("listener.name.{}.", listener.to_ascii_lowercase());
        ["ssl.keystore.location", "ssl.keystore.key"]
            .iter()
            .any(|key| {
                self.layers.value(key).is_some()
                    || self.layers.value(&format!("{own}{key}")).is_some()
            })
    }

    fn set_key_store(&mut self, is_pem: bool) -> Result<(), ConfigError> {
        if !is_pem {
            let path = self.need("kafka.keystore.jks", "ssl.keystore.location")?;
            self.layers
                .set_default("ssl.keystore.location", &path, DEFAULT);
            return Ok(());
        }

        // A key store is one file, so these two become text.
        for (name, key) in [
            ("kafka.keystore.key", "ssl.keystore.key"),
            ("kafka.keystore.pem", "ssl.keystore.certificate.chain"),
        ] {
            let path = self.need(name, "ssl.keystore.location")?;
            let text = self.variables.file(&path);
            let text =
                text.map_err(|error| ConfigError::Contradiction(format!("{path}: {error}")))?;
            self.layers
                .set_default(key, &text.unwrap_or_default(), DEFAULT);
        }
        Ok(())
    }

    /// `is_needed`: the node has the image's key store, which comes with a trust store.
    fn set_trust_store(&mut self, is_pem: bool, is_needed: bool) -> Result<(), ConfigError> {
        const KEY: &str = "ssl.truststore.location";
        if let Some(path) = self.variables.read(TRUST_STORE)? {
            self.layers.set_over_file(KEY, &path, TRUST_STORE);
            return Ok(());
        }
        self.refuse_misspelt(TRUST_STORE, "tls.truststore")?;

        let has_text = self
            .layers
            .all()
            .any(|setting| setting.key.ends_with("ssl.truststore.certificates"));
        if has_text || self.layers.get(KEY).is_some() {
            return Ok(());
        }
        let name = if is_pem {
            "kafka.truststore.pem"
        } else {
            "kafka.truststore.jks"
        };
        match self.need(name, KEY) {
            Ok(path) => self.layers.set_default(KEY, &path, DEFAULT),
            Err(missing) if is_needed => return Err(missing),
            Err(_) => {}
        }
        Ok(())
    }

    /// The path of the store `name`. The error says that `key` can name another.
    fn need(&self, name: &str, key: &str) -> Result<String, ConfigError> {
        self.find(&format!("certs/{name}")).ok_or_else(|| {
            let directory = &self.mounted;
            ConfigError::Contradiction(format!(
                "a listener uses TLS: provide {directory}/certs/{name}, or set {key}"
            ))
        })
    }
}
