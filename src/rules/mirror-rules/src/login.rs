//! How brokers log in to the source of a mirror.

use std::collections::BTreeMap;
use std::fmt;

use milena_types::TopicName;
use serde::{Deserialize, Serialize};

const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";

/// The only key of a login that each node has in a file. Its value is the name of that login.
const OF_NODE: &str = "milena.node.login";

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
    /// Refers to the login `name`, which the operator has given to each node.
    pub fn of_node(name: &str) -> Login {
        Login([(OF_NODE.to_owned(), name.to_owned())].into())
    }

    /// The name that [`Login::of_node`] got.
    pub fn name_at_node(&self) -> Option<&str> {
        self.0.get(OF_NODE).map(String::as_str)
    }

    /// Fails unless the login carries all of its secrets itself. The sentence contains no value.
    pub fn check(&self) -> Result<(), String> {
        if let Some(name) = self.name_at_node() {
            if self.0.len() > 1 || TopicName::new(name).is_err() {
                return Err(
                    "the name of a login has only letters, digits, '.', '_' or '-'".to_owned(),
                );
            }
            return Ok(());
        }

        for (key, value) in &self.0 {
            // Such a token is good for every cluster of its region.
            if value.trim().eq_ignore_ascii_case("AWS_MSK_IAM") || value.contains("msk.auth.iam") {
                return Err(
                    "a mirror uses the IAM role of its nodes only with --node-login".to_owned(),
                );
            }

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
