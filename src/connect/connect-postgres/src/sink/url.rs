//! JDBC URLs of Postgres. Pure. Errors never repeat the URL, since it may hold a password.

use std::collections::BTreeMap;
use std::time::Duration;

use percent_encoding::percent_decode_str;

use crate::connection::Login;
use crate::tls::Tls;

const QUERY_TIMEOUT: Duration = Duration::from_secs(600);

fn decoded(text: &str) -> String {
    percent_decode_str(&text.replace('+', " "))
        .decode_utf8_lossy()
        .into_owned()
}

/// As with the JDBC driver, a user and a password in the URL win over the given ones.
pub fn login(url: &str, user: &str, password: &str) -> Result<Login, &'static str> {
    let rest = url
        .strip_prefix("jdbc:postgresql:")
        .ok_or("only jdbc:postgresql: URLs are supported")?;
    let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (address, database) = place.strip_prefix("//").map_or(("", place), |rest| {
        rest.split_once('/').unwrap_or((rest, ""))
    });
    if address.contains([',', '@']) {
        return Err("the URL must have one host, and the user in its parameters");
    }

    let (host, port) = match address.rsplit_once(':').filter(|_| !address.ends_with(']')) {
        Some((host, port)) => (
            host,
            port.parse()
                .map_err(|_| "the port is not a number up to 65535")?,
        ),
        None => (address, 5432),
    };

    let host = Some(host.trim_matches(['[', ']']))
        .filter(|host| !host.is_empty())
        .unwrap_or("localhost")
        .to_owned();

    let user = user.to_owned();
    let password = password.to_owned();
    let database = decoded(database);
    let mut login = Login {
        host,
        port,
        database,
        user,
        password,
        tls: Tls::default(),
        parameters: Vec::new(),
        timeout: QUERY_TIMEOUT,
    };

    let mut others = BTreeMap::new();
    for parameter in query.split('&') {
        let (name, value) = parameter
            .split_once('=')
            .map_or((parameter, String::new()), |(name, value)| {
                (name, decoded(value))
            });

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
