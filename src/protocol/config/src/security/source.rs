//! Typed access to security keys. A client has them in a map. A node has them under the prefix of a
//! listener and of a mechanism, or without a prefix.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Secret;
use crate::settings::hide_provided;
use crate::{ConfigError, InvalidConfig, Key, Origin, Settings, Value, broker_key};

/// A value that cannot be used, and where it was set.
pub(super) struct Refusal {
    origin: Origin,
    pub(super) invalid: InvalidConfig,
}

impl From<Refusal> for ConfigError {
    fn from(Refusal { origin, invalid }: Refusal) -> ConfigError {
        ConfigError::Invalid { origin, invalid }
    }
}

/// Where the keys are looked up.
#[derive(Clone, Copy)]
pub(super) enum Source<'a> {
    /// The properties of a client.
    Client(&'a BTreeMap<String, String>),
    /// The settings of a node, and the prefixes to try before the plain key.
    Node(&'a Settings, &'a [String]),
}

impl<'a> Source<'a> {
    /// The text that `name` is set to, even if it is empty.
    pub(super) fn find(self, name: &str) -> Option<(&'a str, Origin)> {
        match self {
            Source::Client(properties) => properties
                .get(name)
                .map(|text| (text.trim(), Origin::Default)),
            Source::Node(settings, _) => self
                .find_prefixed(name)
                .or_else(|| Some((settings.get(name)?, settings.origin(name)))),
        }
    }

    /// As [`Source::find`], but only under a prefix.
    pub(super) fn find_prefixed(self, name: &str) -> Option<(&'a str, Origin)> {
        let Source::Node(settings, prefixes) = self else {
            return None;
        };
        prefixes
            .iter()
            .find_map(|prefix| settings.of_listener(&format!("{prefix}{name}")))
    }

    /// The value of `name`, or its default.
    pub(super) fn value(self, name: &str) -> Result<Value, Refusal> {
        let key = key(name);
        let (text, origin) = match (self.find(name), key.default().text()) {
            (Some(found), _) => found,
            (None, Some(default)) => (default, Origin::Default),
            (None, None) => return Ok(Value::Null),
        };
        Value::parse(key, text).map_err(|invalid| Refusal { origin, invalid })
    }

    /// The text of `name`, or its default. `None` if it is empty.
    pub(super) fn text(self, name: &str) -> Option<String> {
        let text = self
            .find(name)
            .map(|(text, _)| text)
            .or(key(name).default().text());
        text.filter(|text| !text.is_empty()).map(str::to_owned)
    }

    pub(super) fn secret(self, name: &str) -> Option<Secret> {
        self.text(name).map(Secret::new)
    }

    pub(super) fn flag(self, name: &str) -> Result<bool, Refusal> {
        Ok(self.value(name)?.boolean().unwrap_or_default())
    }

    pub(super) fn list(self, name: &str) -> Result<Vec<String>, Refusal> {
        Ok(self.value(name)?.list().to_vec())
    }

    /// A number of milliseconds. `None` if it is not set or not positive.
    pub(super) fn millis(self, name: &str) -> Result<Option<Duration>, Refusal> {
        match self.value(name)?.number() {
            Some(millis) if millis > 0 => Ok(Some(Duration::from_millis(millis.unsigned_abs()))),
            _ => Ok(None),
        }
    }

    /// Refuses a Java class in `name`, unless it is Kafka's class with the simple name `built_in`.
    pub(super) fn class(self, name: &str, built_in: Option<&str>) -> Result<(), Refusal> {
        let Some(class) = self.text(name) else {
            return Ok(());
        };

        let simple = class
            .strip_prefix("org.apache.kafka.")
            .and_then(|rest| rest.rsplit('.').next());
        if simple.is_some() && simple == built_in {
            Ok(())
        } else {
            Err(self.refuse(name, "Milena cannot load Java classes; remove this setting"))
        }
    }

    /// The error for the value of `name`, which must not be a secret.
    pub(super) fn refuse(self, name: &str, expected: impl Into<String>) -> Refusal {
        let value = self.text(name).unwrap_or_default();
        let origin = self.origin(name);
        let invalid = InvalidConfig::Value {
            key: key(name).name(),
            value: value.clone(),
            expected: expected.into(),
        };
        Refusal {
            invalid: hide_provided(&origin, &value, invalid),
            origin,
        }
    }

    /// An error that says `sentence`, at the place where `name` is set.
    pub(super) fn conflict(self, name: &str, sentence: impl Into<String>) -> Refusal {
        Refusal {
            origin: self.origin(name),
            invalid: InvalidConfig::Conflict(sentence.into()),
        }
    }

    fn origin(self, name: &str) -> Origin {
        self.find(name)
            .map_or(Origin::Default, |(_, origin)| origin)
    }
}

fn key(name: &str) -> &'static Key {
    broker_key(name).expect("the key is in the table")
}
