//! Kafka's keys `security.protocol`, `ssl.*` and `sasl.*`, and how a [`Security`] is loaded from
//! them.

use std::collections::BTreeMap;
use std::fmt;

use milena_config::{ClientSecuritySettings, broker_key};
use milena_rpc::ClientSecurity;
use milena_runtime::Runtime;

use super::security::Security;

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
        SecuritySettings::is_key(key)
            && broker_key(key).is_none()
            && !only_of_clients.contains(&key)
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
        let mut settings = self.clone();
        settings.0.extend(other.0.clone());
        settings
    }

    /// Checks the values, without reading a file.
    pub fn parse(&self) -> Result<ClientSecuritySettings, InvalidSecurity> {
        // Kafka's clients would silently connect without the login.
        let has_login =
            self.0.contains_key("sasl.jaas.config") || self.0.contains_key("sasl.username");
        if has_login && !self.0.contains_key("security.protocol") {
            return Err(invalid(
                "a SASL login needs security.protocol=SASL_SSL or SASL_PLAINTEXT",
            ));
        }
        ClientSecuritySettings::from_properties(&self.0).map_err(invalid)
    }

    /// Checks the values, and reads the key store and the trust store.
    pub async fn load(&self, runtime: &Runtime) -> Result<Security, InvalidSecurity> {
        self.load_with_tokens_from(runtime, runtime).await
    }

    /// Like [`SecuritySettings::load`], but OAuth tokens are read through `tokens`, whose storage
    /// may be confined.
    pub async fn load_with_tokens_from(
        &self,
        runtime: &Runtime,
        tokens: &Runtime,
    ) -> Result<Security, InvalidSecurity> {
        self.parse()?;
        let security = ClientSecurity::from_properties(runtime, &self.0)
            .await
            .map_err(invalid)?;
        let security = security
            .map_sasl(|sasl| milena_oauth::attach(tokens, sasl))
            .map_err(invalid)?;
        Ok(security.into())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_keep_security_keys_and_show_no_values() {
        let jaas = "PlainLoginModule required username=\"ann\" password=\"secret\";";
        let settings: SecuritySettings = [("sasl.jaas.config", jaas), ("linger.ms", "5")]
            .into_iter()
            .collect();
        assert_eq!(format!("{settings:?}"), "{\"sasl.jaas.config\"}");

        assert!(
            settings
                .parse()
                .unwrap_err()
                .to_string()
                .contains("needs security.protocol")
        );

        let more = [
            ("security.protocol", "SASL_PLAINTEXT"),
            ("sasl.mechanism", "PLAIN"),
        ]
        .into_iter()
        .collect();

        assert!(
            settings
                .overridden_by(&more)
                .parse()
                .unwrap()
                .sasl
                .is_some()
        );
    }

    #[test]
    fn keys_that_only_clients_have_are_not_misspelt() {
        let keys = [
            "sasl.oauthbearer.header.urlencode",
            "sasl.mechanism",
            "ssl.key.password",
            "sasl.mechanisn",
        ];
        assert_eq!(
            keys.map(SecuritySettings::is_misspelt),
            [false, false, false, true]
        );
    }
}
