//! The files and environment variables of the worker and its node, which no connector may read or
//! change. Pure.

use std::collections::BTreeSet;

use milena_http::Target;
use serde::{Deserialize, Serialize};

/// The ends of the keys whose value is the path of a secret, or of something that must not be
/// changed.
const PATH_KEYS: [&str; 10] = [
    "keystore.location",
    "truststore.location",
    "java.security.auth.login.config",
    "sasl.oauthbearer.assertion.file",
    "sasl.oauthbearer.assertion.private.key.file",
    "state.dir",
    "queries.file",
    "milena.audit.log",
    "milena.connect.config",
    "milena.sql.config",
];

/// What connectors must not reach.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct OwnSecrets {
    /// Files, and directories with all that is below them. They need not exist yet.
    pub paths: BTreeSet<String>,
    /// The names of environment variables.
    pub variables: BTreeSet<String>,
}

impl OwnSecrets {
    /// Adds the path in `value` if `key` names a store, a login file, a state directory or the
    /// like.
    pub fn add_named_by(&mut self, key: &str, value: &str) {
        let value = value.trim();
        if PATH_KEYS.iter().any(|end| key.ends_with(end)) && !value.is_empty() {
            self.paths.insert(value.to_owned());
        } else if key.ends_with(".endpoint.url") {
            self.paths.extend(path_in_url(value));
        }
    }

    /// Adds all of `other`.
    pub fn extend(&mut self, other: OwnSecrets) {
        self.paths.extend(other.paths);
        self.variables.extend(other.variables);
    }

    pub(crate) fn has_variable(&self, name: &str) -> bool {
        // The C library also finds the rest of a value under a name that goes on to a later `=` in
        // it.
        let name = name.split('=').next().unwrap_or_default();
        self.variables.contains(name)
    }
}

/// The path of a `file:` URL, as OAuth's settings have them for tokens and key sets.
pub(crate) fn path_in_url(url: &str) -> Option<String> {
    let rest = url.strip_prefix("file:")?;
    let path = rest.strip_prefix("//localhost").unwrap_or(rest);
    Some(format!("/{}", Target::parse(path)?.segments().join("/")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_name_stores_and_token_files() {
        let mut own = OwnSecrets::default();
        own.add_named_by(
            "listener.name.outer.ssl.keystore.location",
            " keys/node.p12 ",
        );
        own.add_named_by("ssl.truststore.location", "");
        own.add_named_by("ksql.streams.state.dir", "/var/sql");
        own.add_named_by(
            "producer.sasl.oauthbearer.token.endpoint.url",
            "file:///run/my%20token",
        );
        own.add_named_by(
            "sasl.oauthbearer.jwks.endpoint.url",
            "https://login.test/keys",
        );
        own.add_named_by("plugin.path", "/opt");
        assert_eq!(
            Vec::from_iter(own.paths),
            ["/run/my token", "/var/sql", "keys/node.p12"]
        );
    }
}
