//! Security keys that no listener reads. Kafka ignores them all. Here the start fails if a listener
//! is less protected because of it, and a key that is only left over gets a warning.

use super::sasl::MECHANISMS;
use super::source::Source;
use super::{ClientAuth, ListenerSecuritySettings, SecurityConfig};
use crate::error::Unused;
use crate::network::Network;
use crate::{ConfigError, InvalidConfig, Origin, SecurityProtocol, Settings, keys};

const CLIENT_AUTH: &str = "ssl.client.auth";
const JAAS: &str = "sasl.jaas.config";
const NEEDS_PREFIX: &str =
    "a node reads it only as listener.name.LISTENER.MECHANISM.sasl.jaas.config";

/// Fails for a key whose protection is missing, and adds a warning for each other key without
/// effect.
pub(super) fn check(
    config: &SecurityConfig,
    settings: &Settings,
    network: &Network,
    warnings: &mut Vec<String>,
) -> Result<(), ConfigError> {
    for unused in find(config, settings, network) {
        if unused.loses_protection {
            let Unused {
                name,
                origin,
                reason,
                ..
            } = unused;
            let sentence =
                format!("`{name}` would have no effect, as {reason}; correct or remove it");
            return Err(ConfigError::Invalid {
                origin,
                invalid: InvalidConfig::Conflict(sentence),
            });
        }

        warnings.push(unused.warning());
    }

    let super_users = config
        .authorizer
        .iter()
        .flat_map(|authorizer| &authorizer.super_users);
    for user in super_users {
        if let Some(advice) = mistake_in(user) {
            let origin = settings.origin("super.users").prefix();
            warnings.push(format!(
                "{origin}an entry of `super.users` probably names nobody: {advice}"
            ));
        }
    }
    Ok(())
}

/// What to do about a super user that no login is likely to match. A name may have commas.
fn mistake_in(principal: &str) -> Option<&'static str> {
    let has_type = |text: &str| text.trim().to_ascii_lowercase().starts_with("user:");
    if principal.split([',', ' ']).skip(1).any(has_type) {
        Some("separate several with semicolons")
    } else if has_type(principal) && !principal.starts_with("User:") {
        Some("write its type as `User`")
    } else if principal.starts_with(['"', '\'']) {
        Some("remove the quotes")
    } else if principal.starts_with("User: ") {
        Some("remove the space after the colon")
    } else {
        None
    }
}

/// The security keys without effect.
pub(crate) fn find(config: &SecurityConfig, settings: &Settings, network: &Network) -> Vec<Unused> {
    let node = Node {
        config,
        settings,
        network,
    };
    let mut unused = node.unused_keys();
    for (name, value, origin) in settings.of_listeners() {
        unused.extend(node.unused_listener_key(name, value, origin));
    }
    unused
}

struct Node<'a> {
    config: &'a SecurityConfig,
    settings: &'a Settings,
    network: &'a Network,
}

impl Node<'_> {
    /// Among the keys without a prefix.
    fn unused_keys(&self) -> Vec<Unused> {
        let mut unused = Vec::new();
        let mut add = |name: &str, reason: &str, loses_protection| {
            let origin = self.settings.origin(name);
            unused.push(Unused {
                name: name.to_owned(),
                origin,
                reason: reason.to_owned(),
                loses_protection,
            });
        };

        if self.settings.get(JAAS).is_some() {
            add(JAAS, NEEDS_PREFIX, false);
        }
        for key in ["allow.everyone.if.no.acl.found", "super.users"] {
            if self.settings.get(key).is_some() && self.config.authorizer.is_none() {
                add(key, "authorizer.class.name is not set", false);
            }
        }

        if self.settings.get(CLIENT_AUTH) == Some("required") {
            let listeners = &self.config.listeners;
            let ignores_it = |(name, listener): (&String, &ListenerSecuritySettings)| {
                let own = format!("listener.name.{}.{CLIENT_AUTH}", name.to_ascii_lowercase());
                listener.protocol() == SecurityProtocol::SaslSsl
                    && self.settings.of_listener(&own).is_none()
            };
            let has_ssl_listener = listeners
                .values()
                .any(|listener| listener.protocol() == SecurityProtocol::Ssl);

            if !self.network.uses_tls() {
                // A controller may share its file with brokers that have TLS.
                let loses_protection = self.is_broker() && !self.network.uses_sasl();
                add(CLIENT_AUTH, "no listener uses TLS", loses_protection);
            } else if !has_ssl_listener && listeners.iter().any(ignores_it) {
                add(
                    CLIENT_AUTH,
                    "a SASL_SSL listener reads only listener.name.LISTENER.ssl.client.auth",
                    false,
                );
            }
        }
        unused
    }

    /// `None` if the setting `name`, which has the prefix of a listener, is read.
    fn unused_listener_key(&self, name: &str, value: &str, origin: &Origin) -> Option<Unused> {
        let (scope, key) = keys::split_listener_key(name)?;
        let key = key.name();
        if keys::LISTENER_LIMITS.contains(&key) {
            return None;
        }

        let scope = scope.to_ascii_uppercase();
        let (listener, mechanism) = match scope.rsplit_once('.') {
            Some((listener, last)) if MECHANISMS.contains(&last) || last == "GSSAPI" => {
                (listener, Some(last))
            }
            _ => (scope.as_str(), None),
        };
        let is_lacked_by = |listener: &str| self.lacks(listener, mechanism, key, value);
        let takes_mechanism = key == "connections.max.reauth.ms"
            || (key.starts_with("sasl.") && key != "sasl.enabled.mechanisms");

        let (reason, loses_protection) = match self.network.protocol_of(listener) {
            None => {
                let mut own_names = self.config.listeners.keys();
                let is_misspelt =
                    !self.is_of_other_nodes(listener) && own_names.any(|own| is_lacked_by(own));
                (format!("`listeners` has no {listener}"), is_misspelt)
            }
            Some(protocol) if !uses(protocol, key) => (
                format!("{listener} is {}", protocol.name()),
                key == CLIENT_AUTH && value == "required",
            ),
            Some(_) if name != name.to_ascii_lowercase() => (
                "its prefix is not in lower case".to_owned(),
                is_lacked_by(listener),
            ),
            Some(_) if mechanism == Some("GSSAPI") => ("GSSAPI is not supported".to_owned(), false),
            Some(_) if mechanism.is_some() && !takes_mechanism => (
                "its prefix must not name a mechanism".to_owned(),
                self.lacks(listener, None, key, value),
            ),
            Some(_) if key == JAAS && mechanism.is_none() => (NEEDS_PREFIX.to_owned(), false),
            Some(_) => return None,
        };
        Some(Unused {
            name: name.to_owned(),
            origin: origin.clone(),
            reason,
            loses_protection,
        })
    }

    /// Whether the listener `name` would use `key=value`, and has neither this value nor one of its
    /// own.
    fn lacks(&self, name: &str, mechanism: Option<&str>, key: &str, value: &str) -> bool {
        let Some(listener) = self.config.listeners.get(name) else {
            return false;
        };
        // The content of a store decides its type.
        let matters = keys::security_key(key).is_some() && !key.ends_with("store.type");
        if !matters || value.is_empty() || !uses(listener.protocol(), key) {
            return false;
        }
        if key == CLIENT_AUTH {
            let requires = listener
                .tls
                .as_ref()
                .is_some_and(|tls| tls.client_auth == ClientAuth::Required);
            return value == "required" && !requires;
        }

        let lacks_under = |prefixes: &[String]| {
            let source = Source::Node(self.settings, prefixes);
            source.find_prefixed(key).is_none() && source.text(key).unwrap_or_default() != value
        };
        let own = format!("listener.name.{}.", name.to_ascii_lowercase());
        if !key.starts_with("sasl.") && mechanism.is_none() {
            return lacks_under(&[own]);
        }

        for sasl in &listener.sasl {
            if mechanism.is_some_and(|meant| meant != sasl.mechanism) {
                continue;
            }

            let of_mechanism = format!("{own}{}.", sasl.mechanism.to_ascii_lowercase());
            if lacks_under(&[of_mechanism, own.clone()]) {
                return true;
            }
        }
        false
    }

    /// Nodes that share a file have the listeners of all in the map. Names such as `SSL` are in
    /// most maps, and a broker's key with such a prefix may have the protocol in place of the
    /// listener.
    fn is_of_other_nodes(&self, listener: &str) -> bool {
        let is_protocol = SecurityProtocol::from_name(listener).is_some();
        let is_mapped = self
            .network
            .mapped_names
            .iter()
            .any(|name| name == listener);
        is_mapped && !(is_protocol && self.is_broker())
    }

    fn is_broker(&self) -> bool {
        self.network
            .listeners
            .iter()
            .any(|listener| !self.network.controller_names.contains(&listener.name))
    }
}

fn uses(protocol: SecurityProtocol, key: &str) -> bool {
    match key {
        "principal.builder.class" => protocol != SecurityProtocol::Plaintext,
        _ if key.starts_with("ssl.") => protocol.uses_tls(),
        _ => protocol.uses_sasl(),
    }
}
