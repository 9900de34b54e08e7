//! What describes a class, and the checks of its name and its configuration.

use milena_connect_api::{Config, Key, Problem};

/// What a class is used for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    /// `key.converter` and `value.converter`.
    Converter,
    /// `header.converter`.
    HeaderConverter,
    /// `transforms.NAME.type`.
    Transformation,
    /// `predicates.NAME.type`.
    Predicate,
}

impl Role {
    /// The `type` in the answer of `/connector-plugins`.
    pub fn name(self) -> &'static str {
        match self {
            Role::Converter => "converter",
            Role::HeaderConverter => "header_converter",
            Role::Transformation => "transformation",
            Role::Predicate => "predicate",
        }
    }
}

/// A class in one role.
#[derive(Clone, PartialEq, Debug)]
pub struct Class {
    /// The full name of the Java class.
    pub name: String,
    /// What it is used for.
    pub role: Role,
    /// Its keys, without a prefix.
    pub keys: Vec<Key>,
}

pub(crate) fn is_named(class: &str, name: &str) -> bool {
    let name = name.trim();
    let simple = class.rsplit('.').next().unwrap_or(class);
    class == name || simple == name || simple.strip_suffix("Converter") == Some(name)
}

/// The configuration with its defaults, or all that is wrong with single keys.
pub(crate) fn checked(config: &Config, prefix: &str, keys: &[Key]) -> Result<Config, Vec<Problem>> {
    let problems = config.problems(prefix, keys);
    if problems.is_empty() {
        Ok(config.under(prefix).with_defaults(keys))
    } else {
        Err(problems)
    }
}

/// A value that a class cannot use. `key` has no prefix.
pub(crate) struct Invalid {
    pub key: &'static str,
    pub reason: String,
}

impl Invalid {
    pub fn new(key: &'static str, reason: impl ToString) -> Invalid {
        Invalid {
            key,
            reason: reason.to_string(),
        }
    }

    pub fn problem(self, config: &Config, prefix: &str) -> Problem {
        let name = format!("{prefix}{}", self.key);

        // An address may contain a password.
        let is_secret = self.key.ends_with(".url") || self.key.ends_with(".user.info");
        let value = if is_secret {
            "[hidden]"
        } else {
            config.get(&name).unwrap_or("null")
        };
        Problem::invalid(&name, value, self.reason)
    }
}
