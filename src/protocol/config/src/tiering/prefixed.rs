//! The settings that Kafka passes on to plug-ins. Any of their values may be a secret.

use std::collections::BTreeMap;

use crate::{ConfigError, InvalidConfig, Origin, Settings};

/// The settings of an object store that nothing has read yet.
pub(super) struct Prefixed<'a> {
    settings: &'a Settings,
    unread: BTreeMap<&'a str, (&'a str, &'a Origin)>,
}

impl<'a> Prefixed<'a> {
    pub(super) fn new(settings: &'a Settings) -> Prefixed<'a> {
        let unread = settings
            .of_store()
            .map(|(name, value, origin)| (name, (value, origin)))
            .collect();
        Prefixed { settings, unread }
    }

    /// The value of `name`, which now counts as read.
    pub(super) fn take(&mut self, name: &str) -> Option<&'a str> {
        self.unread.remove(name).map(|(value, _)| value)
    }

    /// The settings that begin with `prefix`, without it. They now count as read.
    pub(super) fn take_all(&mut self, prefix: &str) -> Vec<(&'a str, &'a str)> {
        let mut taken = Vec::new();
        for (name, (value, _)) in &self.unread {
            if let Some(rest) = name.strip_prefix(prefix) {
                taken.push((rest, *value));
            }
        }

        self.unread.retain(|name, _| !name.starts_with(prefix));
        taken
    }

    /// An error that names the key but not its value. `reason` continues the sentence.
    pub(super) fn refuse(&self, name: &str, reason: &str) -> ConfigError {
        let sentence = format!("`{name}` {reason}");
        match self.settings.of_store().find(|(set, _, _)| *set == name) {
            Some((_, _, origin)) => ConfigError::Invalid {
                origin: origin.clone(),
                invalid: InvalidConfig::Conflict(sentence),
            },
            None => ConfigError::Contradiction(sentence),
        }
    }

    /// Adds a warning for each setting that was not read. `reason` continues the sentence.
    pub(super) fn warn_of_unread(self, reason: &str, warnings: &mut Vec<String>) {
        for (name, (_, origin)) in self.unread {
            warnings.push(format!(
                "{}`{name}` is accepted and {reason}",
                origin.prefix()
            ));
        }
    }
}
