//! JDBC URLs of Postgres. Pure. Errors never repeat the URL, since it may hold a password.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_connect_api::{Config, Problem};
use milena_connect_changes::tables::parameters::{self, Role, Support, decoded};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::connection::Login;
use crate::tls::{self, Tls};

const QUERY_TIMEOUT: Duration = Duration::from_secs(600);

/// The login in the keys of a JDBC connector.
pub fn configured_login(config: &Config, user_key: &str) -> Result<Login, Problem> {
    let url = config.get("connection.url").unwrap_or("");

    // Confluent's connectors pass other keys under `connection.` to the driver, where those in the URL
    // win.
    let mut options = String::new();
    for name in ["currentSchema", "options"]
        .into_iter()
        .chain(tls::PARAMETERS)
    {
        if let Some(value) = config.get(&format!("connection.{name}")) {
            let value = utf8_percent_encode(value, NON_ALPHANUMERIC);
            options += &format!("{name}={value}&");
        }
    }
    let (place, query) = url.split_once('?').unwrap_or((url, ""));
    let url = format!("{place}?{options}{query}");

    let user = config.get(user_key).unwrap_or("");
    let password = config
        .0
        .get("connection.password")
        .map_or("", String::as_str);
    login(&url, user, password)
        .map_err(|reason| Problem::invalid("connection.url", "[hidden]", reason))
}

/// What becomes of a parameter of pgJDBC. Those that are not named here tune the driver's buffers,
/// caches, logs and timeouts, or belong to a login method that fails with its own message.
pub fn support(role: Role, name: &str, value: &str) -> Support {
    match (name, value.to_lowercase().as_str()) {
        ("user" | "password" | "currentSchema" | "options", _) => Support::Works,
        _ if tls::PARAMETERS.contains(&name) => Support::Works,
        // These choose another server or database.
        ("PGHOST" | "PGPORT" | "PGDBNAME" | "host" | "port" | "dbname" | "service", _) => {
            Support::Refused
        }
        // These name Java classes.
        ("socketFactory" | "sslhostnameverifier" | "authenticationPluginClassName", _) => {
            Support::Refused
        }
        // These ask for protection.
        ("gssEncMode", "require") | ("requireAuth", _) => Support::Refused,
        ("readOnly", "true") if role != Role::Source => Support::Refused,
        _ => Support::Harmless,
    }
}

/// As with the JDBC driver, a user and a password in the URL win over the given ones.
pub fn login(url: &str, user: &str, password: &str) -> Result<Login, &'static str> {
    let rest = url
        .strip_prefix("jdbc:postgresql:")
        .ok_or("only jdbc:postgresql: URLs are supported")?;
    let (place, _) = rest.split_once('?').unwrap_or((rest, ""));
    let (address, database) = match place.strip_prefix("//") {
        Some(rest) => rest.split_once('/').unwrap_or((rest, "")),
        None => ("", place),
    };
    if address.contains([',', '@']) {
        return Err("the URL must have one host, and the user in its parameters");
    }

    // The colons of an IPv6 address are in brackets.
    let (host, port) = match address.rsplit_once(':') {
        Some((host, port)) if !address.ends_with(']') => {
            let port = port
                .parse()
                .map_err(|_| "the port is not a number up to 65535")?;
            (host, port)
        }
        _ => (address, 5432),
    };
    let host = match host.trim_matches(['[', ']']) {
        "" => "localhost",
        host => host,
    };

    let mut login = Login {
        host: host.to_owned(),
        port,
        database: decoded(database),
        user: user.to_owned(),
        password: password.to_owned(),
        tls: Tls::default(),
        parameters: Vec::new(),
        timeout: QUERY_TIMEOUT,
    };

    let mut others = BTreeMap::new();
    for (name, value) in parameters::of_url(url) {
        match name {
            "user" => login.user = value,
            "password" => login.password = value,
            "currentSchema" => login.parameters.push(("search_path", value)),
            "options" => login.parameters.push(("options", value)),
            "ssl" if value.is_empty() => others.extend([(name, "true".to_owned())]),
            _ if value.is_empty() => {}
            _ => others.extend([(name, value)]),
        }
    }

    login.tls = Tls::read(|name| others.get(name).cloned()).map_err(|(_, reason)| reason)?;
    if login.user.is_empty() {
        Err("the user is missing, both in the URL and in its own key")
    } else {
        Ok(login)
    }
}
