//! How brokers log in to the source of a mirror.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";

/// The keys that a login may have. None of them names a file: brokers would read it with their own
/// rights, and show their own keys and tokens to any address.
const KEYS: &[&str] = &[
    "sasl.jaas.config",
    "sasl.login.callback.handler.class",
    "sasl.mechanism",
    "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.oauthbearer.header.urlencode",
    "sasl.oauthbearer.scope",
    TOKEN_URL,
    "sasl.password",
    "sasl.username",
    "security.protocol",
    "ssl.cipher.suites",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.type",
    "ssl.protocol",
    "ssl.truststore.certificates",
    "ssl.truststore.type",
];

/// The security properties of a client. No response contains them, and `Debug` shows no values.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Login(pub BTreeMap<String, String>);

impl Login {
    /// Fails unless the login carries all of its secrets itself. The sentence contains no value.
    pub fn check(&self) -> Result<(), String> {
        for (key, value) in &self.0 {
            let names_file = match key.as_str() {
                TOKEN_URL => !value.starts_with("https://") && !value.starts_with("http://"),
                // The options of an OAuth login can name the stores for its token endpoint.
                // An escape could hide such a name.
                "sasl.jaas.config" => {
                    value.contains("store.location")
                        || (self.0.contains_key(TOKEN_URL) && value.contains('\\'))
                }
                _ => key.ends_with(".location") || key.ends_with(".file"),
            };
            if names_file {
                return Err(format!(
                    "{key} names a file, and a mirror cannot use the files of a node"
                ));
            }
            if !KEYS.contains(&key.as_str()) {
                return Err(format!("a mirror does not support {key}"));
            }
        }
        Ok(())
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}
