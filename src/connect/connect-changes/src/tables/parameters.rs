//! The parameters of a JDBC driver: each one works, is harmless and warned of, or is refused.
//!
//! No message repeats a value, which may be a password.

use milena_connect_api::{Config, Problem};
use percent_encoding::percent_decode_str;

use crate::tables::keys::Flavor;

/// The kind of connector that has the URL.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Role {
    Source,
    Sink(Flavor),
}

/// What becomes of a parameter with a certain value.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Support {
    Works,
    Harmless,
    /// The driver would read or write other data, or protect the connection in another way.
    Refused,
}

/// Judges the name and the value of a parameter for one driver.
pub type Judge = fn(Role, &str, &str) -> Support;

pub fn decoded(text: &str) -> String {
    percent_decode_str(&text.replace('+', " "))
        .decode_utf8_lossy()
        .into_owned()
}

/// The names and the decoded values after the question mark of a URL.
pub fn of_url(url: &str) -> impl Iterator<Item = (&str, String)> {
    let (_, query) = url.split_once('?').unwrap_or_default();
    query
        .split('&')
        .filter(|part| !part.is_empty())
        .map(|part| {
            let (name, value) = part.split_once('=').unwrap_or((part, ""));
            (name, decoded(value))
        })
}

/// Whether `key` is a working parameter in the form `connection.NAME`.
pub fn reads(judge: Judge, role: Role, key: &str, config: &Config) -> bool {
    let value = config.get(key).unwrap_or("");
    key.strip_prefix("connection.")
        .is_some_and(|name| judge(role, name, value) == Support::Works)
}

/// For the harmless parameters in the URL. The worker warns of those that are keys.
pub fn warnings(judge: Judge, role: Role, config: &Config) -> Vec<String> {
    let mut warnings = Vec::new();
    for (name, value) in of_url(config.get("connection.url").unwrap_or("")) {
        if judge(role, name, &value) != Support::Harmless {
            continue;
        }

        // Anything else may be the rest of a password with an ampersand.
        let is_parameter = !value.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric());
        if is_parameter {
            warnings.push(format!("`{name}` in `connection.url` has no effect"));
        } else {
            warnings
                .push("a part of `connection.url` is not NAME=VALUE, and has no effect".to_owned());
        }
    }
    warnings
}

pub fn refusals(judge: Judge, role: Role, config: &Config) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut check = |key: &str, name: &str, value: &str| {
        if !value.is_empty() && judge(role, name, value) == Support::Refused {
            let message = format!("The driver's parameter {name} is not supported with this value");
            problems.push(Problem::new(key, message));
        }
    };

    for (name, value) in of_url(config.get("connection.url").unwrap_or("")) {
        check("connection.url", name, &value);
    }
    for (key, value) in &config.0 {
        if let Some(name) = key.strip_prefix("connection.") {
            check(key, name, value.trim());
        }
    }
    problems
}
