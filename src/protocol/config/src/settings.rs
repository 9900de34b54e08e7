//! The settings of a node with their origins. Later settings override earlier ones, so `--set`
//! overrides the file. Keys are checked, and so is the type of each value.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::key::{Key, Kind};
use crate::keys::{is_of_object_store, listener_key};
use crate::origin::Origin;
use crate::value::Value;
use crate::{ConfigError, InvalidConfig, broker_key, unknown_keys};

/// A key and its value as written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Setting {
    /// The key.
    pub key: String,
    /// The value, not parsed yet.
    pub value: String,
    /// Where it was set.
    pub origin: Origin,
}

/// The broker keys that are set. All are known and have valid values.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Settings {
    set: BTreeMap<&'static str, (String, Origin)>,
    /// The settings of single listeners, by full key: `listener.name.NAME.KEY`.
    of_listeners: BTreeMap<String, (String, Origin)>,
    /// The settings with a prefix of tiered storage, by full key. They are never shown.
    of_store: BTreeMap<String, (String, Origin)>,
}

impl Settings {
    /// Collects `settings`; of several with the same key, the last one counts. Misspelt keys and
    /// invalid values are errors. Also returns warnings, one sentence each, about settings that are
    /// accepted but have no effect.
    pub fn from(
        settings: impl IntoIterator<Item = Setting>,
    ) -> Result<(Settings, Vec<String>), ConfigError> {
        let settings: Vec<Setting> = settings.into_iter().collect();
        let last: BTreeMap<String, usize> = settings
            .iter()
            .enumerate()
            .map(|(index, setting)| (setting.key.clone(), index))
            .collect();

        let mut result = Settings::default();
        let mut warnings = Vec::new();
        let mut earlier: BTreeMap<String, Origin> = BTreeMap::new();
        for (index, setting) in settings.into_iter().enumerate() {
            let Setting { key, origin, .. } = &setting;
            if last[key] != index {
                earlier.insert(key.clone(), origin.clone());
                continue;
            }

            let repetition = match earlier.get(key) {
                Some(earlier) if earlier.is_file() && origin.is_file() && is_known(key) => {
                    Some(format!(
                        "{}`{key}` was already set in {earlier}; this line wins",
                        origin.prefix()
                    ))
                }
                _ => None,
            };
            result.add(setting, &mut warnings)?;
            warnings.extend(repetition);
        }

        result.merge_broker_id()?;
        Ok((result, warnings))
    }

    fn add(&mut self, setting: Setting, warnings: &mut Vec<String>) -> Result<(), ConfigError> {
        let Setting {
            key: name,
            value,
            origin,
        } = setting;

        if is_of_object_store(&name) {
            let value = value.trim().to_owned();
            self.of_store.insert(name, (value, origin));
            return Ok(());
        }

        let of_listener = listener_key(&name);
        let Some(key) = of_listener.or_else(|| broker_key(&name)) else {
            // settings of configuration providers were already used
            if !name.starts_with("config.providers.") {
                warnings.push(unknown_keys::ignore(&name, &origin)?);
            }
            return Ok(());
        };

        let value = value.trim().to_owned();
        let parsed =
            Value::parse(key, &value).map_err(|invalid| refused(&origin, &value, invalid))?;

        // Parsing removes duplicates, so a list is then shorter than its text.
        let distinct_items = parsed.list().len();
        if distinct_items > 0 && distinct_items < value.split(',').count() {
            warnings.push(format!(
                "{}`{name}` has duplicate entries, which are ignored",
                origin.prefix()
            ));
        }

        if !key.has_effect() && Some(value.as_str()) != key.default().text() {
            warnings.push(format!(
                "{}`{name}` is accepted and has no effect in Milena yet",
                origin.prefix()
            ));
        }

        match of_listener {
            Some(_) => self.of_listeners.insert(name, (value, origin)),
            None => self.set.insert(key.name(), (value, origin)),
        };

        Ok(())
    }

    /// `broker.id` is the older name of `node.id`.
    fn merge_broker_id(&mut self) -> Result<(), ConfigError> {
        const NONE: Value = Value::Number(-1);

        let Some(older) = self.set.get("broker.id").cloned() else {
            return Ok(());
        };
        if self.value("broker.id") == NONE {
            return Ok(());
        }

        self.set.entry("node.id").or_insert(older);
        if self.value("node.id") == self.value("broker.id") {
            return Ok(());
        }

        let id = self.get("node.id").unwrap_or_default();
        Err(self.refuse(
            "broker.id",
            format!("it must be the same as `node.id`, which is {id}"),
        ))
    }

    /// Sets `name`, which is `key` with or without the prefix of a listener, to a value of the
    /// cluster's dynamic configuration.
    pub(crate) fn alter(&mut self, name: &str, key: &'static Key, value: &str) {
        let value = (value.trim().to_owned(), Origin::Cluster);
        if name == key.name() {
            self.set.insert(key.name(), value)
        } else {
            self.of_listeners.insert(name.to_owned(), value)
        };
    }

    /// Sets `name` to `value` if it is not set.
    pub(crate) fn set_default(&mut self, name: &str, value: &str) {
        self.set
            .entry(known(name).name())
            .or_insert_with(|| (value.to_owned(), Origin::Default));
    }

    /// The text that `name` is set to.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.set.get(name).map(|(value, _)| value.as_str())
    }

    /// The settings of single listeners: full key, value and origin, in order of keys.
    pub fn of_listeners(&self) -> impl Iterator<Item = (&str, &str, &Origin)> {
        self.of_listeners
            .iter()
            .map(|(name, (value, origin))| (name.as_str(), value.as_str(), origin))
    }

    /// The settings with a prefix of tiered storage: full key, value and origin.
    pub(crate) fn of_store(&self) -> impl Iterator<Item = (&str, &str, &Origin)> {
        self.of_store
            .iter()
            .map(|(name, (value, origin))| (name.as_str(), value.as_str(), origin))
    }

    /// Whether topics can use tiered storage. Kafka's switch decides if it is set.
    pub(crate) fn has_tiering(&self) -> bool {
        const SWITCH: &str = "remote.log.storage.system.enable";

        if self.get(SWITCH).is_some() {
            return flag(self, SWITCH);
        }
        self.get("milena.remote.storage.url")
            .is_some_and(|url| !url.is_empty())
    }

    /// The value and origin of `name`, a key with the prefix of a listener.
    pub(crate) fn of_listener(&self, name: &str) -> Option<(&str, Origin)> {
        self.of_listeners
            .get(name)
            .map(|(value, origin)| (value.as_str(), origin.clone()))
    }

    /// The source of the value of `name`.
    pub fn origin(&self, name: &str) -> Origin {
        self.set
            .get(name)
            .map_or(Origin::Default, |(_, origin)| origin.clone())
    }

    /// All keys that are set, in order of names.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, &str, &Origin)> {
        self.set
            .iter()
            .map(|(name, (value, origin))| (*name, value.as_str(), origin))
    }

    /// The value of `name`, or its default.
    pub fn value(&self, name: &str) -> Value {
        let key = known(name);
        match self.get(name).or(key.default().text()) {
            Some(text) => {
                Value::parse(key, text).expect("settings are checked when they are added")
            }
            None => Value::Null,
        }
    }

    /// An error for the value of `name`, with what is expected instead.
    pub(crate) fn refuse(&self, name: &str, expected: impl Into<String>) -> ConfigError {
        let key = known(name);
        let value = self.get(name).or(key.default().text()).unwrap_or_default();
        let invalid = InvalidConfig::Value {
            key: key.name(),
            value: value.to_owned(),
            expected: expected.into(),
        };
        refused(&self.origin(name), value, invalid)
    }
}

pub(crate) fn long(settings: &Settings, key: &str) -> i64 {
    settings
        .value(key)
        .number()
        .expect("a key with a numeric type and default")
}

pub(crate) fn int(settings: &Settings, key: &str) -> i32 {
    i32::try_from(long(settings, key)).expect("a 32-bit type")
}

pub(crate) fn size(settings: &Settings, key: &str) -> usize {
    usize::try_from(long(settings, key)).expect("a key that is at least 0")
}

pub(crate) fn flag(settings: &Settings, key: &str) -> bool {
    settings
        .value(key)
        .boolean()
        .expect("a key with a boolean type and default")
}

pub(crate) fn millis(settings: &Settings, key: &str) -> Duration {
    Duration::from_millis(size(settings, key) as u64)
}

/// An error for `value` from `origin`.
fn refused(origin: &Origin, value: &str, invalid: InvalidConfig) -> ConfigError {
    ConfigError::Invalid {
        origin: origin.clone(),
        invalid: hide_provided(origin, value, invalid),
    }
}

/// Removes the value of a configuration provider from the message.
pub(crate) fn hide_provided(origin: &Origin, value: &str, invalid: InvalidConfig) -> InvalidConfig {
    match (origin, invalid) {
        (Origin::Provided { written, .. }, InvalidConfig::Value { key, expected, .. }) => {
            // Every second part stands between backticks, where a message quotes the value.
            let mut parts: Vec<&str> = expected.split('`').collect();
            for quoted in parts.iter_mut().skip(1).step_by(2) {
                if value.contains(*quoted) {
                    *quoted = "…";
                }
            }

            InvalidConfig::Value {
                key,
                value: written.to_string(),
                expected: parts.join("`"),
            }
        }
        (_, invalid) => invalid,
    }
}

/// Whether the value of the broker key `name` must be hidden: it is a password, or the key is
/// unknown and may be one.
pub fn is_secret(name: &str) -> bool {
    let key = broker_key(name)
        .or_else(|| listener_key(name))
        .or_else(|| crate::dynamic_key(name));
    key.is_none_or(|key| key.kind() == Kind::Password)
}

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut map = f.debug_map();
        let of_listeners = self.of_listeners().map(|(name, value, _)| (name, value));
        let plain = self.iter().map(|(name, value, _)| (name, value));
        for (name, value) in plain.chain(of_listeners) {
            let shown = if is_secret(name) { "[hidden]" } else { value };
            map.entry(&name, &shown);
        }

        map.finish()
    }
}

#[cfg(test)]
impl Settings {
    /// Settings of the command line, for tests.
    pub(crate) fn of(pairs: &[(&str, &str)]) -> Settings {
        let settings = pairs.iter().map(|(key, value)| Setting {
            key: (*key).to_owned(),
            value: (*value).to_owned(),
            origin: Origin::CommandLine,
        });
        Settings::from(settings).unwrap().0
    }
}

fn is_known(name: &str) -> bool {
    broker_key(name).or_else(|| listener_key(name)).is_some()
}

fn known(name: &str) -> &'static Key {
    broker_key(name).expect("the key is in the table")
}
