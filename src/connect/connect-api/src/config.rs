//! Configuration keys of connectors, converters and transforms, and their values.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use crate::{Error, Result};

/// The type of a key, as Kafka's `ConfigDef` names it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs, reason = "the names say it all")]
pub enum KeyType {
    Boolean,
    String,
    Short,
    Int,
    Long,
    Double,
    /// Items separated by commas.
    List,
    Class,
    /// A string that is never shown.
    Password,
}

/// How prominently a form should show a key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs, reason = "the names say it all")]
pub enum Importance {
    High,
    Medium,
    Low,
}

/// The definition of a key.
#[derive(Clone, PartialEq, Debug)]
pub struct Key {
    /// Its name.
    pub name: &'static str,
    /// Its type.
    pub kind: KeyType,
    /// Whether a configuration must have it.
    pub required: bool,
    /// The value if a configuration does not have it.
    pub default: Option<&'static str>,
    /// The allowed values, in any case. Empty if all are allowed.
    pub choices: &'static [&'static str],
    /// The smallest allowed integer.
    pub min: Option<i64>,
    /// How prominently to show it.
    pub importance: Importance,
    /// What it does.
    pub doc: &'static str,
}

/// What is wrong with the value of a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Problem {
    /// The name of the key.
    pub key: String,
    /// One sentence.
    pub message: String,
}

impl Problem {
    /// A problem of `key`.
    pub fn new(key: impl Into<String>, message: impl Into<String>) -> Problem {
        Problem {
            key: key.into(),
            message: message.into(),
        }
    }

    /// A wrong value, in the form that Kafka uses.
    pub fn invalid(key: &str, value: &str, reason: impl fmt::Display) -> Problem {
        Problem::new(
            key,
            format!("Invalid value {value} for configuration {key}: {reason}"),
        )
    }
}

impl From<Problem> for Error {
    fn from(problem: Problem) -> Error {
        Error::Fatal(problem.message)
    }
}

impl Key {
    /// A key that may be missing.
    pub const fn optional(name: &'static str, kind: KeyType, doc: &'static str) -> Key {
        Key {
            name,
            kind,
            required: false,
            default: None,
            choices: &[],
            min: None,
            importance: Importance::Medium,
            doc,
        }
    }

    /// A key that must be given.
    pub const fn required(name: &'static str, kind: KeyType, doc: &'static str) -> Key {
        Key {
            required: true,
            importance: Importance::High,
            ..Key::optional(name, kind, doc)
        }
    }

    /// Sets the default.
    pub const fn or(self, default: &'static str) -> Key {
        Key {
            default: Some(default),
            required: false,
            ..self
        }
    }

    /// Sets the allowed values.
    pub const fn one_of(self, choices: &'static [&'static str]) -> Key {
        Key { choices, ..self }
    }

    /// Sets the smallest allowed integer.
    pub const fn at_least(self, min: i64) -> Key {
        Key {
            min: Some(min),
            ..self
        }
    }

    /// Checks the value that a configuration has for this key under the name `name`, which may have
    /// a prefix.
    pub fn check(&self, name: &str, value: Option<&str>) -> Option<Problem> {
        let Some(value) = value.map(str::trim) else {
            let message =
                format!("Missing required configuration \"{name}\" which has no default value.");
            return self.required.then(|| Problem::new(name, message));
        };

        self.refusal(value)
            .map(|reason| Problem::invalid(name, value, reason))
    }

    /// Why `value` is not valid for this key, if it is not.
    fn refusal(&self, value: &str) -> Option<String> {
        let is_one_of = |choices: &[&str]| {
            choices
                .iter()
                .any(|choice| choice.eq_ignore_ascii_case(value))
        };

        let not_a_number = |type_name: &str| Some(format!("Not a number of type {type_name}"));
        match self.kind {
            KeyType::Boolean if !is_one_of(&["true", "false"]) => {
                return Some("Expected value to be either true or false".to_owned());
            }
            KeyType::Short if value.parse::<i16>().is_err() => return not_a_number("SHORT"),
            KeyType::Int if value.parse::<i32>().is_err() => return not_a_number("INT"),
            KeyType::Long if value.parse::<i64>().is_err() => return not_a_number("LONG"),
            KeyType::Double if value.parse::<f64>().is_err() => return not_a_number("DOUBLE"),
            _ => {}
        }

        if let Some(min) = self.min
            && value.parse::<i64>().is_ok_and(|number| number < min)
        {
            return Some(format!("Value must be at least {min}"));
        }

        if !self.choices.is_empty() && !is_one_of(self.choices) {
            let choices = self.choices.join(", ");
            return Some(format!("String must be one of: {choices}"));
        }

        None
    }
}

/// Keys and their values. `Debug` shows only the keys, since a value may be a password.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Config(pub BTreeMap<String, String>);

impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

impl<K: Into<String>, V: Into<String>> FromIterator<(K, V)> for Config {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(pairs: I) -> Config {
        Config(
            pairs
                .into_iter()
                .map(|(key, value)| (key.into(), value.into()))
                .collect(),
        )
    }
}

impl Config {
    /// The value without surrounding spaces.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(|value| value.trim())
    }

    /// The value as a number or another type. Fails if it is missing or does not parse.
    pub fn parse<T: FromStr<Err: fmt::Display>>(&self, key: &str) -> Result<T> {
        let value = self
            .get(key)
            .ok_or_else(|| Error::Fatal(format!("`{key}` is missing")))?;
        value
            .parse()
            .map_err(|error| Problem::invalid(key, value, error).into())
    }

    /// Whether the value is `true`, in any case.
    pub fn flag(&self, key: &str) -> bool {
        self.get(key)
            .is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The items of a list; empty if the key is missing.
    pub fn list(&self, key: &str) -> Vec<&str> {
        self.get(key)
            .unwrap_or("")
            .split(',')
            .map(str::trim)
            .filter(|item| !item.is_empty())
            .collect()
    }

    /// The keys that start with `prefix`, without it.
    pub fn under(&self, prefix: &str) -> Config {
        self.0
            .iter()
            .filter_map(|(key, value)| Some((key.strip_prefix(prefix)?, value)))
            .collect()
    }

    /// Adds the defaults of the missing `keys`.
    pub fn with_defaults(mut self, keys: &[Key]) -> Config {
        for key in keys {
            if let Some(default) = key.default {
                self.0
                    .entry(key.name.to_owned())
                    .or_insert_with(|| default.to_owned());
            }
        }

        self
    }

    /// The problems of keys that would change data, but that the connector does not implement. Each
    /// comes with the one value that describes what the connector does, or with `""`.
    pub fn unsupported(&self, keys: &[(&str, &str)]) -> Vec<Problem> {
        let mut problems = Vec::new();
        for &(key, harmless) in keys {
            let Some(value) = self.get(key) else {
                continue;
            };
            if value.is_empty() || value.eq_ignore_ascii_case(harmless) {
                continue;
            }

            let reason = if harmless.is_empty() {
                "this key is not supported".to_owned()
            } else {
                format!("only {harmless} is supported")
            };
            problems.push(Problem::invalid(key, value, reason));
        }
        problems
    }

    /// The problems of `keys`, whose names here start with `prefix`.
    pub fn problems(&self, prefix: &str, keys: &[Key]) -> Vec<Problem> {
        let mut problems = Vec::new();
        for key in keys {
            let name = format!("{prefix}{}", key.name);
            problems.extend(key.check(&name, self.get(&name)));
        }
        problems
    }
}
