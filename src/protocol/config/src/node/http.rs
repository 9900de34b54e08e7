//! The settings of HTTP listeners.

use std::fmt;
use std::time::Duration;

use crate::security::http_tls;
use crate::settings::{flag, millis, size};
use crate::{ConfigError, Endpoint, InvalidConfig, Settings, TlsSettings};

/// `http.listeners`, `milena.http.*` and `milena.metrics.*`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HttpConfig {
    /// The addresses for the node's metrics and health in `http.listeners`.
    pub metrics: Vec<Endpoint>,
    /// `milena.metrics.allow.anonymous`.
    pub allows_anonymous_metrics: bool,
    /// `milena.metrics.confluent.names`.
    pub has_confluent_names: bool,
    /// `milena.metrics.max.series`.
    pub max_series: usize,
    /// The addresses of the Schema Registry in `http.listeners`.
    pub registry: Vec<Endpoint>,
    /// The addresses of Connect in `http.listeners`.
    pub connect: Vec<Endpoint>,
    /// `milena.connect.config`.
    pub connect_config: Option<String>,
    /// The addresses of the SQL server in `http.listeners`.
    pub sql: Vec<Endpoint>,
    /// `milena.sql.config`.
    pub sql_config: Option<String>,
    /// The addresses of the REST proxy in `http.listeners`.
    pub rest: Vec<Endpoint>,
    /// The addresses of the console in `http.listeners`.
    pub console: Vec<Endpoint>,
    /// `milena.console.allow.changes`.
    pub console_allows_changes: bool,
    /// `milena.console.base.path`.
    pub console_base_path: Option<String>,
    /// `milena.http.allowed.hosts`.
    pub allowed_hosts: Vec<String>,
    /// `milena.http.allowed.origins`.
    pub allowed_origins: Vec<String>,
    /// `milena.http.max.connections`.
    pub max_connections: usize,
    /// `milena.http.max.request.bytes`.
    pub max_request_bytes: usize,
    /// `milena.http.max.requests`.
    pub max_requests: usize,
    /// `milena.http.timeout.ms`.
    pub timeout: Duration,
    /// `milena.http.users`. Empty: no authentication.
    pub users: Vec<HttpUser>,
    /// `milena.http.ssl.*`. `None`: plain HTTP.
    pub tls: Option<TlsSettings>,
    /// `milena.http.authentication`.
    pub authentication: HttpAuthentication,
    /// `milena.http.sasl.mechanisms`. Empty: those of the listener.
    pub sasl_mechanisms: Vec<String>,
    /// `milena.http.login.cache.ms`.
    pub login_cache: Duration,
}

/// Whether HTTP requests log in as Kafka users.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HttpAuthentication {
    /// If the cluster needs a login or has an authorizer.
    Auto,
    /// Always.
    Kafka,
    /// Never.
    None,
}

/// Credentials for basic authentication. `Debug` leaves out the password.
#[derive(Clone, PartialEq, Eq)]
pub struct HttpUser {
    /// The name, without a colon.
    pub name: String,
    /// The password.
    pub password: String,
}

impl fmt::Debug for HttpUser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl HttpConfig {
    /// Reads the settings. Fails for an unknown service, an invalid address, or a user without a
    /// password.
    pub fn new(settings: &Settings) -> Result<HttpConfig, ConfigError> {
        const LISTENERS: &str = "http.listeners";

        let mut metrics = Vec::new();
        let mut registry = Vec::new();
        let mut connect = Vec::new();
        let mut sql = Vec::new();
        let mut rest = Vec::new();
        let mut console = Vec::new();
        for text in settings.value(LISTENERS).list() {
            let (service, endpoint) =
                listener(text).map_err(|reason| settings.refuse(LISTENERS, reason))?;
            match service {
                Service::Metrics => metrics.push(endpoint),
                Service::Registry => registry.push(endpoint),
                Service::Connect => connect.push(endpoint),
                Service::Sql => sql.push(endpoint),
                Service::Rest => rest.push(endpoint),
                Service::Console => console.push(endpoint),
            }
        }

        Ok(HttpConfig {
            metrics,
            allows_anonymous_metrics: flag(settings, "milena.metrics.allow.anonymous"),
            has_confluent_names: flag(settings, "milena.metrics.confluent.names"),
            max_series: size(settings, "milena.metrics.max.series"),
            registry,
            connect,
            connect_config: settings.get("milena.connect.config").map(str::to_owned),
            sql,
            sql_config: settings.get("milena.sql.config").map(str::to_owned),
            rest,
            console,
            console_allows_changes: flag(settings, "milena.console.allow.changes"),
            console_base_path: settings.get("milena.console.base.path").map(str::to_owned),
            allowed_hosts: allowed_hosts(settings)?,
            allowed_origins: settings
                .value("milena.http.allowed.origins")
                .list()
                .to_vec(),
            max_connections: size(settings, "milena.http.max.connections"),
            max_request_bytes: size(settings, "milena.http.max.request.bytes"),
            max_requests: size(settings, "milena.http.max.requests"),
            timeout: millis(settings, "milena.http.timeout.ms"),
            users: users(settings)?,
            tls: http_tls(settings)?,
            authentication: match settings.get("milena.http.authentication") {
                Some("kafka") => HttpAuthentication::Kafka,
                Some("none") => HttpAuthentication::None,
                _ => HttpAuthentication::Auto,
            },
            sasl_mechanisms: settings
                .value("milena.http.sasl.mechanisms")
                .list()
                .to_vec(),
            login_cache: millis(settings, "milena.http.login.cache.ms"),
        })
    }
}

/// What an HTTP listener serves.
enum Service {
    Metrics,
    Registry,
    Connect,
    Sql,
    Rest,
    Console,
}

/// The service and its address.
fn listener(text: &str) -> Result<(Service, Endpoint), String> {
    const EXPECTED: &str = "expected metrics://, registry://, connect://, sql://, rest:// or console://, and host:port";

    let (name, address) = text
        .split_once("://")
        .ok_or_else(|| format!("`{text}` names no service; {EXPECTED}"))?;
    let service = match name.to_ascii_lowercase().as_str() {
        "metrics" => Service::Metrics,
        "registry" => Service::Registry,
        "connect" => Service::Connect,
        "sql" => Service::Sql,
        "rest" => Service::Rest,
        "console" => Service::Console,
        _ => return Err(format!("`{name}` is not a service; {EXPECTED}")),
    };
    Ok((service, Endpoint::parse(address)?))
}

/// A URL or a pattern would never match, so it is an error.
fn allowed_hosts(settings: &Settings) -> Result<Vec<String>, ConfigError> {
    const KEY: &str = "milena.http.allowed.hosts";

    let hosts = settings.value(KEY).list().to_vec();
    for host in &hosts {
        let is_name = host
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte));
        if !is_name && host != "*" {
            return Err(settings.refuse(KEY, "expected host names such as kafka.example.com, or *"));
        }
    }

    Ok(hosts)
}

/// An empty value is an error: a secret that was not filled in must not switch authentication off.
fn users(settings: &Settings) -> Result<Vec<HttpUser>, ConfigError> {
    const KEY: &str = "milena.http.users";

    let Some(entries) = settings.get(KEY) else {
        return Ok(Vec::new());
    };

    let mut users = Vec::new();
    for (index, entry) in entries.split(',').enumerate() {
        let (name, password) = entry.trim().split_once(':').unwrap_or_default();
        if name.is_empty() || password.is_empty() {
            let sentence = format!("entry {} of {KEY} is not name:password", index + 1);
            return Err(ConfigError::Invalid {
                origin: settings.origin(KEY),
                invalid: InvalidConfig::Conflict(sentence),
            });
        }

        users.push(HttpUser {
            name: name.to_owned(),
            password: password.to_owned(),
        });
    }
    Ok(users)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_listeners_and_users_are_refused_without_showing_passwords() {
        let refused = |key, value| {
            HttpConfig::new(&Settings::of(&[(key, value)]))
                .unwrap_err()
                .to_string()
        };
        assert!(refused("http.listeners", "http://:8081").contains("`http` is not a service"));
        assert!(refused("http.listeners", "registry://host").contains("is not host:port"));
        assert!(
            refused("milena.http.allowed.hosts", "http://a.test").contains("expected host names")
        );
        assert!(refused("milena.http.users", "").contains("entry 1"));

        let message = refused("milena.http.users", "ann:secret,secret");
        assert!(
            message.contains("entry 2") && !message.contains("secret"),
            "{message}"
        );
    }
}
