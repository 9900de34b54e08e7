//! The logins of a worker's clients, and the TLS of its listeners, by the keys of Kafka Connect.
//! Pure.

use milena_access::https_settings;
use milena_client::SecuritySettings;
use milena_config::{Origin, Setting};
use milena_connect_api::{Config, Problem};

const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";

/// The keys that hold what a client shows to a token endpoint.
const CREDENTIALS: [&str; 5] = [
    "sasl.jaas.config",
    "sasl.username",
    "sasl.password",
    "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.client.credentials.client.secret",
];

/// The clients of a connector. Their names are the prefixes of their keys.
#[derive(Clone, Copy)]
pub(crate) enum Role {
    Producer,
    Consumer,
    Admin,
}

impl Role {
    pub const ALL: [Role; 3] = [Role::Producer, Role::Consumer, Role::Admin];

    fn name(self) -> &'static str {
        match self {
            Role::Producer => "producer",
            Role::Consumer => "consumer",
            Role::Admin => "admin",
        }
    }

    /// The settings of this client of `connector`. `None` if it has none of its own, and logs in as
    /// the worker.
    pub fn security(self, worker: &Config, connector: &Config) -> Option<SecuritySettings> {
        let of_role = settings(&worker.under(&format!("{}.", self.name())));
        let overrides = settings(&connector.under(&format!("{}.override.", self.name())));
        if of_role.is_empty() && overrides.is_empty() {
            return None;
        }

        // A client with a protocol of its own must not get the worker's certificate or password.
        let has_own_protocol = of_role.properties().contains_key("security.protocol");
        let base = if has_own_protocol {
            SecuritySettings::default()
        } else {
            settings(worker)
        };
        let mut inherited = base.overridden_by(&of_role);

        // The worker's client secret goes only to the worker's own token endpoint.
        if self.own_token_url(worker, connector).is_some() {
            let others = inherited
                .properties()
                .iter()
                .filter(|(key, _)| !CREDENTIALS.contains(&key.as_str()));
            inherited = others.collect();
        }
        Some(inherited.overridden_by(&overrides))
    }

    /// The key with which a connector sets the token endpoint of this client.
    pub fn token_url_key(self) -> String {
        format!("{}.override.{TOKEN_URL}", self.name())
    }

    /// The token endpoint that `connector` sets for this client, unless it is the worker's.
    pub fn own_token_url<'c>(self, worker: &Config, connector: &'c Config) -> Option<&'c str> {
        let of_worker = worker
            .get(&format!("{}.{TOKEN_URL}", self.name()))
            .or(worker.get(TOKEN_URL));
        connector
            .get(&self.token_url_key())
            .filter(|url| Some(*url) != of_worker)
    }
}

/// The security keys of `config` that have no prefix.
pub(crate) fn settings(config: &Config) -> SecuritySettings {
    config.0.iter().collect()
}

/// What is wrong with the settings of the clients of `connector`. `infix` follows the role in the
/// reported key.
pub(crate) fn problems(worker: &Config, connector: &Config, infix: &str) -> Vec<Problem> {
    let mut problems = Vec::new();
    for role in Role::ALL {
        if let Some(security) = role.security(worker, connector)
            && let Err(reason) = security.parse()
        {
            let name = role.name();
            problems.push(Problem::new(
                format!("{name}.{infix}security.protocol"),
                format!("The security of the {name}: {reason}"),
            ));
        }
    }
    problems
}

/// The keys for https listeners: those below `listeners.https.` if there are any, otherwise those
/// of the clients.
pub(crate) fn https(worker: &Config, origin: &Origin) -> Vec<Setting> {
    let own = worker.under("listeners.https.");
    let source = if own.0.is_empty() { worker } else { &own };
    let pairs = source
        .0
        .iter()
        .map(|(key, value)| (key.as_str(), value.as_str()));
    https_settings(pairs, origin)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_workers_credentials_go_only_to_its_own_token_endpoint() {
        let worker: Config = [
            (TOKEN_URL, "https://login.test/token"),
            ("sasl.jaas.config", "clientSecret=hunter2"),
            (
                "producer.sasl.oauthbearer.client.credentials.client.secret",
                "hunter2",
            ),
        ]
        .into_iter()
        .collect();

        let secrets_sent_to = |url: &str| {
            let connector: Config = [(format!("producer.override.{TOKEN_URL}"), url)]
                .into_iter()
                .collect();
            let settings = Role::Producer.security(&worker, &connector).unwrap();
            settings
                .properties()
                .values()
                .filter(|value| value.contains("hunter2"))
                .count()
        };
        assert_eq!(secrets_sent_to("https://login.test/token"), 2);
        assert_eq!(secrets_sent_to("https://other.test/token"), 0);
    }

    #[test]
    fn a_client_inherits_from_the_worker_unless_it_names_its_protocol() {
        let worker: Config = [
            ("security.protocol", "SSL"),
            ("ssl.keystore.location", "worker.pem"),
            ("producer.security.protocol", "SASL_SSL"),
        ]
        .into_iter()
        .collect();

        let connector: Config = [("consumer.override.ssl.keystore.location", "own.pem")]
            .into_iter()
            .collect();
        let pairs = |role: Role| {
            let settings = role.security(&worker, &connector)?;
            Some(Vec::from_iter(
                settings
                    .properties()
                    .iter()
                    .map(|(key, value)| format!("{key}={value}")),
            ))
        };
        assert_eq!(pairs(Role::Admin), None);
        assert_eq!(
            pairs(Role::Producer).unwrap(),
            ["security.protocol=SASL_SSL"]
        );
        assert_eq!(
            pairs(Role::Consumer).unwrap(),
            ["security.protocol=SSL", "ssl.keystore.location=own.pem"]
        );
    }
}
