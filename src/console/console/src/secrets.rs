//! Finds the passwords in a connector's configuration. Pure.
//!
//! A plugin declares only some of them: not those in a URL, nor those of its converters and
//! clients. So whatever looks like a secret counts as one.

use std::collections::{BTreeMap, BTreeSet};

pub const HIDDEN: &str = "[hidden]";

/// It takes the place of a whole configuration or error.
pub const WITHHELD: &str = "[hidden, since it can have passwords: see the page of the connector]";

/// Parts of the names of secrets, without punctuation.
const WORDS: [&str; 14] = [
    "accesskey",
    "accountkey",
    "apikey",
    "authorization",
    "connectionstring",
    "credential",
    "jaas",
    "keyfile",
    "pass",
    "private",
    "pwd",
    "secret",
    "token",
    "userinfo",
];

#[derive(Default)]
pub struct Secrets {
    keys: BTreeSet<String>,
    /// The values, and the passwords within them. The longest comes first.
    texts: Vec<String>,
}

impl Secrets {
    /// `declared`: the keys whose type is `PASSWORD`.
    pub fn of(config: &BTreeMap<&str, &str>, declared: &BTreeSet<&str>) -> Secrets {
        let mut secrets = Secrets::default();
        for (&key, &value) in config {
            let embedded = embedded_secrets(value);
            let is_secret = declared.contains(key)
                || names_secret(key)
                || key.ends_with(".key")
                || !embedded.is_empty();

            if is_secret {
                secrets.keys.insert(key.to_owned());
                secrets.texts.push(value.to_owned());
                secrets.texts.extend(embedded.into_iter().map(String::from));
            }
        }

        secrets.texts.retain(|text| !text.is_empty());
        secrets.texts.sort_by_key(|text| usize::MAX - text.len());
        secrets
    }

    pub fn has_key(&self, key: &str) -> bool {
        self.keys.contains(key)
    }

    /// `text` without the secrets. The error of a task can quote its configuration.
    pub fn remove_from(&self, mut text: &str) -> String {
        let mut result = String::new();
        while let Some(next) = text.chars().next() {
            match self.texts.iter().find(|secret| text.starts_with(*secret)) {
                Some(secret) => {
                    result.push_str(HIDDEN);
                    text = &text[secret.len()..];
                }
                None => {
                    result.push(next);
                    text = &text[next.len_utf8()..];
                }
            }
        }
        result
    }
}

/// Whether `json` has the configuration of a connector or a task.
pub fn has_connector_config(json: &str) -> bool {
    json.contains("\"connector.class\"") || json.contains("\"task.class\"")
}

/// Whether Connect stores a configuration, an error or the key of its workers in this record. Its
/// topics can have any name.
pub fn is_connect_record(key: &[u8], value: &[u8]) -> bool {
    let text = || String::from_utf8_lossy(value);
    if key == b"session-key" {
        return text().contains("\"algorithm\"");
    }
    if key.starts_with(b"status-connector-") || key.starts_with(b"status-task-") {
        return text().contains("\"worker_id\"");
    }
    (key.starts_with(b"connector-") || key.starts_with(b"task-")) && has_connector_config(&text())
}

/// Whether the setting `key` may say where a connector sends its passwords.
pub fn names_address(key: &str) -> bool {
    const ADDRESSES: [&str; 7] = [
        "address", "endpoint", "host", "port", "server", "uri", "url",
    ];

    let key = key.to_ascii_lowercase();
    let mut words = key.split(['.', '_', '-']);
    words.any(|word| ADDRESSES.iter().any(|start| word.starts_with(start)))
}

fn names_secret(name: &str) -> bool {
    let mut letters = name.to_ascii_lowercase();
    letters.retain(|letter| letter.is_ascii_alphabetic());
    WORDS.iter().any(|word| letters.contains(word))
}

/// The secrets in values such as `postgres://ann:SECRET@db`, `jdbc:…?password=SECRET` and
/// `Authorization: SECRET`.
fn embedded_secrets(value: &str) -> Vec<&str> {
    let mut found = Vec::new();

    // Oracle's URLs have `user/SECRET@`.
    if let Some((before, _)) = value.rsplit_once('@') {
        let user = before.split_once("://").map_or(before, |(_, user)| user);
        found.extend(user.split_once(':').map(|(_, password)| password));
        found.extend(user.rsplit_once('/').map(|(_, password)| password));
    }

    for part in value.split(['?', '&', ';', ',', '\n']) {
        for (index, _) in part.match_indices(['=', ':']) {
            let name = part[..index].trim_end().rsplit([' ', '=', ':']).next();
            if name.is_some_and(names_secret) {
                found.push(part[index + 1..].trim_matches([' ', '"', '\'', '}']));
                break;
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_found_by_its_type_its_key_or_its_value() {
        for (key, value) in [
            ("declared", "hunter2"),
            ("database.password", "hunter2"),
            ("value.converter.basic.auth.user.info", "hunter2"),
            ("consumer.override.ssl.keystore.key", "hunter2"),
            (
                "producer.override.sasl.jaas.config",
                "M required password=\"hunter2\";",
            ),
            ("connection.url", "postgres://ann:hunter2@db/shop"),
            (
                "connection.url",
                "jdbc:postgresql://db/shop?user=ann&password=hunter2",
            ),
            ("connection.url", "jdbc:oracle:thin:ann/hunter2@db"),
            ("connection.url", "host=db password = hunter2"),
            ("headers", "Accept: text/plain,Authorization: hunter2"),
        ] {
            let secrets = Secrets::of(&[(key, value)].into(), &["declared"].into());

            assert!(secrets.has_key(key), "{key}={value}");
            assert_eq!(
                secrets.remove_from("bad hunter2"),
                "bad [hidden]",
                "{value}"
            );
        }
    }

    #[test]
    fn the_records_of_connect_are_told_from_those_of_users() {
        let config = br#"{"properties":{"connector.class":"Postgres"}}"#;
        let status = br#"{"trace":"bad hunter2","worker_id":"a:8083"}"#;

        assert!(is_connect_record(b"connector-shop", config));
        assert!(is_connect_record(b"status-task-shop-0", status));
        assert!(is_connect_record(b"session-key", br#"{"algorithm":"A"}"#));
        assert!(!is_connect_record(b"task-17", br#"{"properties":{}}"#));
    }

    #[test]
    fn ordinary_settings_are_shown() {
        let config = BTreeMap::from([
            (
                "key.converter",
                "org.apache.kafka.connect.json.JsonConverter",
            ),
            ("connection.url", "jdbc:postgresql://db:5432/shop?user=ann"),
            ("topics", "orders,payments"),
        ]);

        assert!(Secrets::of(&config, &BTreeSet::new()).keys.is_empty());
    }
}
