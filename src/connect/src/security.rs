//! The logins of a worker's clients, and the TLS of its listeners, by the keys of Kafka Connect. Pure.

use milena_access::https_settings;
use milena_client::SecuritySettings;
use milena_config::{Origin, Setting};
use milena_connect_api::{Config, Problem};

/// The clients of a connector. Their names are the prefixes of their keys.
#[derive(Clone, Copy)]
pub(crate) enum Role {
    Producer,
    Consumer,
    Admin,
}

impl Role {
    const ALL: [Role; 3] = [Role::Producer, Role::Consumer, Role::Admin];

    fn name(self) -> &'static str {
        match self {
            Role::Producer => "producer",
            Role::Consumer => "consumer",
            Role::Admin => "admin",
        }
    }

    /// The settings of this client of `connector`. `None` if it has none of its own, and logs in as the worker.
    pub fn security(self, worker: &Config, connector: &Config) -> Option<SecuritySettings> {
        let of_role = settings(&worker.under(&format!("{}.", self.name())));
        let overrides = settings(&connector.under(&format!("{}.override.", self.name())));
        if of_role.is_empty() && overrides.is_empty() {
            return None;
        }
        // a client that is set up apart must not get the worker's certificate or password
        let is_apart = of_role.properties().contains_key("security.protocol");
        let base = if is_apart { SecuritySettings::default() } else { settings(worker) };
        Some(base.overridden_by(&of_role).overridden_by(&overrides))
    }
}

/// The security keys of `config` that have no prefix.
pub(crate) fn settings(config: &Config) -> SecuritySettings {
    config.0.iter().collect()
}

/// What is wrong with the settings of the clients of `connector`. `infix` follows the role in the reported key.
pub(crate) fn problems(worker: &Config, connector: &Config, infix: &str) -> Vec<Problem> {
    let problem = |role: Role| {
        let reason = role.security(worker, connector)?.parse().err()?;
        let name = role.name();
        Some(Problem::new(
            format!("{name}.{infix}security.protocol"),
            format!("The security of the {name}: {reason}"),
        ))
    };
    Role::ALL.into_iter().filter_map(problem).collect()
}

/// The keys for https listeners: those below `listeners.https.` if there are any, otherwise those of the clients.
pub(crate) fn https(worker: &Config, origin: &Origin) -> Vec<Setting> {
    let own = worker.under("listeners.https.");
    let from = if own.0.is_empty() { worker } else { &own };
    https_settings(from.0.iter().map(|(key, value)| (key.as_str(), value.as_str())), origin)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_inherits_from_the_worker_unless_it_names_its_protocol() {
        let worker: Config = [
            ("security.protocol", "SSL"),
            ("ssl.keystore.location", "worker.pem"),
            ("producer.security.protocol", "SASL_SSL"),
        ]
        .into_iter()
        .collect();
        let connector: Config =
            [("consumer.override.ssl.keystore.location", "own.pem")].into_iter().collect();
        let pairs = |role: Role| {
            let settings = role.security(&worker, &connector)?;
            Some(Vec::from_iter(settings.properties().iter().map(|(key, value)| format!("{key}={value}"))))
        };
        assert_eq!(pairs(Role::Admin), None);
        assert_eq!(pairs(Role::Producer).unwrap(), ["security.protocol=SASL_SSL"]);
        assert_eq!(
            pairs(Role::Consumer).unwrap(),
            ["security.protocol=SSL", "ssl.keystore.location=own.pem"]
        );
    }
}
