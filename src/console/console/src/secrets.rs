//! Finds the passwords in a connector's configuration. Pure.
//!
//! A plugin declares only some of them: not those in a URL, nor those of its converters and
//! clients. So whatever looks like a secret counts as one.

use std::collections::{BTreeMap, BTreeSet};

use milena_text::secret;
pub use milena_text::secret::HIDDEN;

/// It takes the place of a whole configuration or error.
pub const WITHHELD: &str = "[hidden, since it can have passwords: see the page of the connector]";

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
            let embedded = secret::embedded(value);
            let is_secret = declared.contains(key)
                || secret::is_secret_name(key)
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

    /// `text` without the secrets. The error of a task can quote its configuration, or an earlier
    /// one.
    pub fn remove_from(&self, text: &str) -> String {
        let known = Vec::from_iter(self.texts.iter().map(String::as_str));
        secret::hide_embedded(&secret::hide(text, &known))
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
            ("url", "https://hunter2@git.example/a"),
            ("url", "https://blob.example/c?sv=1&sig=hunter2"),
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
