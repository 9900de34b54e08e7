//! JDBC URLs of MySQL. Pure. Errors never repeat the URL, since it may hold a password.

use std::time::Duration;

use milena_connect_api::{Config, Problem};
use milena_connect_changes::tables::parameters::decoded;
use milena_connect_mysql::connection::{Login, Tls};

use crate::mysql_parameters::Parameters;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
const QUERY_TIMEOUT: Duration = Duration::from_secs(600);

/// Parameters of the driver that would change what is read or written, or how the user logs in.
const UNSUPPORTED: [(&str, &str); 4] = [
    ("sessionVariables", "sessionVariables is not supported"),
    ("socketFactory", "socketFactory is not supported"),
    (
        "propertiesTransform",
        "propertiesTransform is not supported",
    ),
    (
        "createDatabaseIfNotExist",
        "createDatabaseIfNotExist is not supported; create the database",
    ),
];

/// The login in the keys of a JDBC connector. As with the driver, those keys win over the URL.
pub fn configured_login(config: &Config, user_key: &str) -> Result<Login, Problem> {
    login(config, user_key).map_err(|reason| Problem::invalid("connection.url", "[hidden]", reason))
}

fn login(config: &Config, user_key: &str) -> Result<Login, &'static str> {
    let url = config.get("connection.url").unwrap_or("");
    let rest = url
        .strip_prefix("jdbc:mysql://")
        .ok_or("the URL must start with jdbc:mysql://")?;
    let (place, _) = rest.split_once('?').unwrap_or((rest, ""));
    let (authority, database) = place.split_once('/').unwrap_or((place, ""));
    let (credentials, address) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (host, port) = host_and_port(address)?;
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));

    let parameters = Parameters::of(config);
    let get = |name: &str| parameters.get(name).map(str::to_owned);
    for (name, reason) in UNSUPPORTED {
        if get(name).is_some_and(|value| value != "false") {
            return Err(reason);
        }
    }

    let own_user = config.get(user_key).filter(|user| !user.is_empty());
    let user = own_user
        .map(str::to_owned)
        .or(get("user"))
        .unwrap_or_else(|| decoded(user));
    if user.is_empty() {
        return Err("the user is missing, both in the URL and in its own key");
    }

    Ok(Login {
        host: host.to_owned(),
        port,
        database: decoded(database),
        user,
        password: get("password").unwrap_or_else(|| decoded(password)),
        tls: Tls::read(get).map_err(|(_, reason)| reason)?,
        timeout: QUERY_TIMEOUT,
        connect_timeout: CONNECT_TIMEOUT,
    })
}

fn host_and_port(address: &str) -> Result<(&str, u16), &'static str> {
    if address.contains([',', '(']) {
        return Err("the URL must have one host, as HOST:PORT");
    }

    // The colons of an IPv6 address are in brackets.
    let (host, port) = match address.rsplit_once(':') {
        Some((host, port)) if !address.ends_with(']') => (
            host,
            port.parse()
                .map_err(|_| "the port is not a number up to 65535")?,
        ),
        _ => (address, 3306),
    };
    match host.trim_matches(['[', ']']) {
        "" => Ok(("localhost", port)),
        host => Ok((host, port)),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(url: &str, user: &str) -> Result<Login, Problem> {
        let config = [("connection.url", url), ("connection.user", user)];
        configured_login(&config.into_iter().collect(), "connection.user")
    }

    #[test]
    fn urls_are_read_as_by_the_driver() {
        let parts = |url, user| {
            let Login {
                host,
                port,
                database,
                user,
                password,
                ..
            } = read(url, user).unwrap();
            format!("{host} {port} {database} {user} {password}")
        };
        assert_eq!(
            parts("jdbc:mysql://h/d?user=a&password=p%26", ""),
            "h 3306 d a p&"
        );
        assert_eq!(parts("jdbc:mysql://a:p@[::1]:1", "b"), "::1 1  b p");
    }

    #[test]
    fn a_refusal_does_not_repeat_the_url() {
        for place in [
            "a,b/d?",
            "h:x/d?",
            "h/d?sslmode=wrong&",
            "h/d?sessionVariables=a&",
        ] {
            let url = format!("jdbc:mysql://{place}password=secret");
            assert!(!read(&url, "u").err().unwrap().message.contains("secret"));
        }
    }

    proptest! {
        #[test]
        fn any_url_gives_a_login_with_a_host_or_an_error(rest in "[/:?&=%@a1\\[\\]é]{0,16}") {
            let login = read(&format!("jdbc:mysql://{rest}"), "u");
            prop_assert!(login.map_or(true, |login| !login.host.is_empty()));
        }
    }
}
