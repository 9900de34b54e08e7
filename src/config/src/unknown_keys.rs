//! Keys that Kafka 4.4's brokers do not have. Kafka ignores them, since a plug-in may read them, and so does
//! Milena. Only misspelt keys are errors: otherwise the setting would silently have no effect.

use crate::key::Key;
use crate::{ConfigError, Origin, broker_keys, keys, own_keys, suggest, topic_key};

/// The warning that `key` is ignored, or an error if it is a misspelt key.
pub(crate) fn ignore(key: &str, origin: &Origin) -> Result<String, ConfigError> {
    if keys::is_open(key) {
        return Ok(format!("{origin}: `{key}` is accepted and has no effect in Milena yet"));
    }
    if keys::is_removed(key) {
        return Ok(format!("{origin}: `{key}` is a key of an earlier Kafka release and is ignored"));
    }
    if let Some((node, _)) = topic_key(key).and_then(|key| key.broker_synonyms().first()) {
        return Ok(format!(
            "{origin}: `{key}` is a topic key and is ignored; `{node}` sets the default of all topics"
        ));
    }
    if let Some(suggestion) = suggest::nearest(key, broker_keys().chain(own_keys()).map(Key::name)) {
        return Err(ConfigError::UnknownKey { key: key.to_owned(), origin: origin.clone(), suggestion });
    }
    match looks_like_a_key(key) {
        true => Ok(format!("{origin}: `{key}` is not a broker key and is ignored, as in Kafka")),
        // the text is not shown, since it may be part of a private key that was pasted without its
        // backslashes
        false => Ok(format!("{origin}: the line is not a broker setting and is ignored, as in Kafka")),
    }
}

/// Whether `text` consists of words separated by dots.
fn looks_like_a_key(text: &str) -> bool {
    const LONGEST_WORD: usize = 40;
    let is_legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    text.split('.').all(|word| (1..=LONGEST_WORD).contains(&word.len()) && word.chars().all(is_legal))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warning(key: &str) -> String {
        ignore(key, &Origin::CommandLine).unwrap_or_else(|error| panic!("{key}: {error}"))
    }

    #[test]
    fn keys_of_plug_ins_topics_and_earlier_releases_are_ignored() {
        for key in ["jmx.port", "confluent.license.topic.replication.factor", "my.log.dirs"] {
            assert!(warning(key).contains(&format!("`{key}` is not a broker key")), "{key}");
        }
        assert!(warning("retention.ms").contains("`log.retention.ms` sets the default"));
        assert!(warning("brokerid").contains("earlier Kafka release"), "although it is similar to broker.id");
        assert!(warning("listener.name.client.num.network.threads").contains("no effect in Milena yet"));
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
        let refused = ignore("log.retention.hour", &Origin::CommandLine).unwrap_err().to_string();
        assert_eq!(refused, "--set: unknown key `log.retention.hour`; did you mean `log.retention.hours`?");
        assert!(ignore("num.partition", &Origin::CommandLine).is_err());
    }
}
