//! Keys that Kafka 4.4's brokers do not have. Kafka ignores them, since a plug-in may read them,
//! and so does Milena. A misspelt key is an error only if protection or data depends on it, or if
//! it was typed on the command line.

use crate::key::Key;
use crate::{
    ConfigError, DELETION_PROTECTION, InvalidConfig, Origin, broker_keys, keys, own_keys,
    security_keys, suggest, topic_key,
};

/// The beginnings of the keys, besides the security keys, whose defaults must not apply by mistake.
const CRITICAL: &[&str] = &[
    // The node would start without its data, or as a cluster of its own.
    "broker.id",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "log.dir",
    "metadata.log.dir",
    "node.id",
    "process.roles",
    // Records would be deleted, or have fewer independent copies.
    "broker.rack",
    "default.replication.factor",
    "delete.topic.enable",
    "log.cleaner.delete.retention.ms",
    "log.cleaner.min.compaction.lag.ms",
    "log.cleanup.policy",
    "log.retention.hours",
    "log.retention.minutes",
    "log.retention.ms",
    "min.insync.replicas",
    "offsets.retention.minutes",
    // A listener or a request would be less protected.
    "alter.config.policy.class.name",
    "client.quota.callback.class",
    "controller.listener.names",
    "create.topic.policy.class.name",
    "inter.broker.listener.name",
    "listeners",
    // Nodes and administrators would be locked out.
    "super.users",
    // No file for Kafka has Milena's own keys.
    "http.listeners",
    "milena.",
];

/// The warning that `key` is ignored, or an error if it must not be.
pub(crate) fn ignore(key: &str, origin: &Origin) -> Result<String, ConfigError> {
    // A line that was copied from a Compose file has the name of the variable.
    let plain = key
        .strip_prefix("KAFKA_CFG_")
        .or_else(|| key.strip_prefix("KAFKA_"))
        .unwrap_or(key);

    if let Some(suggestion) = meant_security_key(plain) {
        return Err(ConfigError::UnknownKey {
            key: key.to_owned(),
            origin: origin.clone(),
            suggestion,
        });
    }

    // Whoever sets this believes that no topic can be deleted.
    if key.contains("milena.") && key.contains("deletion.protection") {
        let invalid = InvalidConfig::Conflict(format!(
            "`{DELETION_PROTECTION}` works only on a topic: set it on each one, or start the \
             nodes with delete.topic.enable=false"
        ));
        return Err(ConfigError::Invalid {
            origin: origin.clone(),
            invalid,
        });
    }

    if keys::is_open(key) {
        return Ok(format!(
            "{}`{key}` is accepted and has no effect in Milena yet",
            origin.prefix()
        ));
    }
    if keys::is_removed(key) {
        return Ok(format!(
            "{}`{key}` is a key of an earlier Kafka release and is ignored",
            origin.prefix()
        ));
    }
    if let Some((node, _)) = topic_key(key).and_then(|key| key.broker_synonyms().first()) {
        return Ok(format!(
            "{}`{key}` is a topic key and is ignored; `{node}` sets the default of all \
             topics",
            origin.prefix()
        ));
    }

    let known = broker_keys().chain(own_keys()).map(Key::name);
    if let Some(suggestion) = suggest::nearest(key, known) {
        let is_critical = CRITICAL.iter().any(|start| suggestion.starts_with(*start));
        if !is_critical && *origin != Origin::CommandLine {
            return Ok(format!(
                "{}unknown key `{key}` is ignored; did you mean `{suggestion}`?",
                origin.prefix()
            ));
        }

        return Err(ConfigError::UnknownKey {
            key: key.to_owned(),
            origin: origin.clone(),
            suggestion,
        });
    }

    if key.starts_with("milena.http.") {
        // No plug-in has such keys, and this one may be meant to switch authentication on.
        let invalid = InvalidConfig::Conflict(format!("`{key}` is not a key of HTTP listeners"));
        return Err(ConfigError::Invalid {
            origin: origin.clone(),
            invalid,
        });
    }

    if looks_like_a_key(key) {
        Ok(format!(
            "{}`{key}` is not a broker key and is ignored, as in Kafka",
            origin.prefix()
        ))
    } else {
        // the text is not shown, since it may be part of a private key that was pasted without its
        // backslashes
        Ok(format!(
            "{}the line is not a broker setting and is ignored, as in Kafka",
            origin.prefix()
        ))
    }
}

/// The security key that `wrong` is a misspelling of, with or without the prefix of a listener.
pub(crate) fn meant_security_key(wrong: &str) -> Option<&'static str> {
    /// What Bitnami's image and Confluent's HTTP services call `ssl.client.auth`.
    const OTHER_NAMES: [&str; 2] = ["ssl.client.authentication", "tls.client.auth"];
    const MOST_WORDS: usize = 20;

    let nearest = |wrong: &str| {
        // `super.users` only grants, and other programs have a SUPER_USER.
        let names = security_keys()
            .map(Key::name)
            .filter(|name| *name != "super.users");
        let name = suggest::nearest(wrong, names.chain(OTHER_NAMES))?;
        Some(if OTHER_NAMES.contains(&name) {
            "ssl.client.auth"
        } else {
            name
        })
    };

    // After the prefix of a listener, the key may start at any word.
    let words: Vec<&str> = wrong.splitn(MOST_WORDS, ['.', '_']).collect();
    let has_prefix = words.len() > 2
        && (words[0].eq_ignore_ascii_case("listener")
            || suggest::nearest(&words[..2].join("."), ["listener.name"].into_iter()).is_some());
    let starts = if has_prefix { words.len() } else { 1 };
    (0..starts).find_map(|start| nearest(&words[start..].join(".")))
}

/// Whether `text` consists of words separated by dots.
fn looks_like_a_key(text: &str) -> bool {
    const LONGEST_WORD: usize = 40;
    let is_legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    text.split('.')
        .all(|word| (1..=LONGEST_WORD).contains(&word.len()) && word.chars().all(is_legal))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warning(key: &str) -> String {
        ignore(key, &Origin::CommandLine).unwrap_or_else(|error| panic!("{key}: {error}"))
    }

    #[test]
    fn keys_of_plug_ins_topics_and_earlier_releases_are_ignored() {
        for key in [
            "jmx.port",
            "confluent.license.topic.replication.factor",
            "my.log.dirs",
        ] {
            assert!(
                warning(key).contains(&format!("`{key}` is not a broker key")),
                "{key}"
            );
        }

        assert!(warning("retention.ms").contains("`log.retention.ms` sets the default"));
        assert!(
            warning("brokerid").contains("earlier Kafka release"),
            "although it is similar to broker.id"
        );
        assert!(
            warning("listener.name.client.num.network.threads").contains("no effect in Milena yet")
        );
    }

    #[test]
    fn the_text_of_a_stray_line_is_not_shown() {
        let pasted = "MIIEvQIBADANBgkqhkiG9w0BAQEFAASCBKcwggSjAgEAAoIBAQC7VJTUt9Us8cKj";
        for key in ["1,1", pasted] {
            assert!(!warning(key).contains(key), "{key}");
        }
    }

    #[test]
    fn misspelt_keys_are_refused_with_a_suggestion() {
        let refused = ignore("log.retention.hour", &Origin::CommandLine)
            .unwrap_err()
            .to_string();
        assert_eq!(
            refused,
            "--set: unknown key `log.retention.hour`; did you mean `log.retention.hours`?"
        );
        assert!(ignore("num.partition", &Origin::CommandLine).is_err());
    }
}
