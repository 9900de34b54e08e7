//! Errors in a configuration. Each message is one sentence with the key, where it is set, the value
//! and what is expected.

use crate::origin::Origin;

/// An invalid key or value. The messages are those of Kafka's responses to AlterConfigs and
/// CreateTopics.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidConfig {
    /// There is no topic key of this name.
    #[error("Unknown topic config name: {0}")]
    UnknownKey(String),
    /// The value is not valid for its key.
    #[error("Invalid value {value} for configuration {key}: {expected}")]
    Value {
        /// The key.
        key: &'static str,
        /// The value as given.
        value: String,
        /// What is valid.
        expected: String,
    },
    /// Keys that contradict each other.
    #[error("{0}")]
    Conflict(String),
}

/// Why a node's configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// A properties file has a syntax error.
    #[error("{}{reason}", .origin.prefix())]
    Syntax {
        /// The file and line.
        origin: Origin,
        /// What is wrong.
        reason: &'static str,
    },
    /// An unknown key that looks like a misspelt one.
    #[error("{}unknown key `{key}`; did you mean `{suggestion}`?", .origin.prefix())]
    UnknownKey {
        /// The key.
        key: String,
        /// Where it was set.
        origin: Origin,
        /// The most similar key.
        suggestion: &'static str,
    },
    /// A variable in a value, `${provider:[path:]key}`, that cannot be replaced.
    #[error("{}`{key}` contains {variable}, but {reason}", .origin.prefix())]
    Variable {
        /// The key whose value contains it.
        key: String,
        /// Where it was set.
        origin: Origin,
        /// The variable as it was written.
        variable: String,
        /// Why.
        reason: String,
    },
    /// A configuration provider that cannot be used.
    #[error("{}`{key}`: {reason}", .origin.prefix())]
    Provider {
        /// The invalid key.
        key: String,
        /// Where it was set.
        origin: Origin,
        /// Why.
        reason: String,
    },
    /// A value that is not valid for its key.
    #[error("{}{invalid}", .origin.prefix())]
    Invalid {
        /// Where it was set.
        origin: Origin,
        /// What is wrong.
        invalid: InvalidConfig,
    },
    /// Valid values that contradict each other.
    #[error("{0}")]
    Contradiction(String),
}

impl ConfigError {
    /// Where the wrong value was set, if the error is about a single one.
    pub fn origin(&self) -> Option<&Origin> {
        match self {
            ConfigError::Syntax { origin, .. }
            | ConfigError::UnknownKey { origin, .. }
            | ConfigError::Variable { origin, .. }
            | ConfigError::Provider { origin, .. }
            | ConfigError::Invalid { origin, .. } => Some(origin),
            ConfigError::Contradiction(_) => None,
        }
    }
}

/// A setting without effect.
pub(crate) struct Unused {
    pub(crate) name: String,
    pub(crate) origin: Origin,
    pub(crate) reason: String,
    pub(crate) loses_protection: bool,
}

impl Unused {
    pub(crate) fn warning(&self) -> String {
        format!(
            "{}`{}` has no effect, as {}",
            self.origin.prefix(),
            self.name,
            self.reason
        )
    }
}
