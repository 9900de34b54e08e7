//! Config and mode. A subject inherits them from its context, and a context from `:.__GLOBAL:`.

use std::collections::BTreeMap;

use milena_schema::{Level, Policy};
use serde_json::{Map, Value, json};

use super::record::{Config, Key, KeyType, Mode};
use super::state::{Schemas, no_subject};
use crate::call::{Call, Decision, Entry, fields, patched, reply, store};
use crate::error::{Code, Result};
use crate::subject::{self, GLOBAL};

impl Config {
    pub fn normalizes(&self, call: &Call) -> bool {
        self.normalize == Some(true) || call.flag("normalize")
    }

    /// Whether it adds metadata or rules to new schemas.
    pub fn adds_contracts(&self) -> bool {
        self.default_metadata.is_some()
            || self.override_metadata.is_some()
            || self.default_rule_set.is_some()
            || self.override_rule_set.is_some()
    }
}

impl Schemas {
    /// The config in effect.
    pub(super) fn config(&self, scope: &str) -> Result<Config> {
        let mut config = Config {
            compatibility_level: Some(self.default_level),
            ..Config::default()
        };
        for layer in layers(&self.configs, scope) {
            config = patched(&config, fields(layer))?;
        }
        Ok(config)
    }

    /// The mode in effect: the innermost one, unless an outer one overrides it.
    pub(super) fn mode(&self, scope: &str) -> Mode {
        let mut mode = Mode::Readwrite;
        for &layer in layers(&self.modes, scope) {
            mode = layer;
            if mode == Mode::ReadonlyOverride {
                break;
            }
        }
        mode
    }

    pub(super) fn check_writable(&self, scope: &str) -> Result<()> {
        if !matches!(self.mode(scope), Mode::Readonly | Mode::ReadonlyOverride) {
            return Ok(());
        }

        let name = if scope.is_empty() {
            "The registry".to_owned()
        } else {
            format!("Subject {scope}")
        };
        Err(Code::NotPermitted.with(format!("{name} is in read-only mode")))
    }

    /// An alias is followed once, so aliases cannot loop.
    pub(super) fn resolve_alias(&self, name: String) -> String {
        let alias = self
            .configs
            .get(&name)
            .and_then(|config| config.alias.as_ref());
        match alias {
            Some(alias) if !alias.is_empty() && !name.is_empty() => {
                subject::within(subject::context(&name), alias)
            }
            _ => name,
        }
    }

    /// The config of `scope` itself, but with the level in effect: clients expect one in every
    /// config.
    fn own_config(&self, scope: &str) -> Result<Option<Config>> {
        let compatibility_level = self.config(scope)?.compatibility_level;
        let own = match self.configs.get(scope) {
            Some(own) => own.clone(),
            None if is_top(scope) => Config::default(),
            None => return Ok(None),
        };
        Ok(Some(Config {
            compatibility_level,
            ..own
        }))
    }

    pub(super) fn get_config(&self, call: &Call, scope: &str) -> Result<Decision> {
        let own_config = self.own_config(scope)?;
        if call.flag("defaultToGlobal") {
            return reply(&self.config(scope)?);
        }

        match own_config {
            Some(own) => reply(&own),
            None => Err(Code::NoConfig.with(format!(
                "Subject '{scope}' has no compatibility level of its own"
            ))),
        }
    }

    /// The level is `compatibility` in this request and its response, and `compatibilityLevel`
    /// elsewhere.
    pub(super) fn put_config(&self, call: &Call, scope: &str) -> Result<Decision> {
        subject::check_scope(scope)?;
        let mut changes: Map<String, Value> = call.body()?;
        changes.remove("compatibilityLevel");

        if let Some(level) = changes.remove("compatibility") {
            let level = word(&level).map(|name| name.parse::<Level>()).transpose();
            let level = level.map_err(|error| {
                Code::InvalidLevel.with(format!("Invalid compatibility level: {error}"))
            })?;
            changes.insert("compatibilityLevel".to_owned(), json!(level));
        }

        if let Some(value) = changes.get_mut("compatibilityPolicy") {
            let policy = word(value).map(|name| name.parse::<Policy>()).transpose();
            let policy = policy.map_err(|error| Code::InvalidLevel.with(error.to_string()))?;
            *value = json!(policy);
        }

        let old = self.configs.get(scope).cloned().unwrap_or_default();
        let config = patched(&old, changes)?;
        for rules in config
            .default_rule_set
            .iter()
            .chain(&config.override_rule_set)
        {
            rules.check()?;
        }
        self.check_writable(scope)?;

        let mut answer = fields(&config);
        let record = scoped(KeyType::Config, scope, answer.clone());
        if let Some(level) = answer.remove("compatibilityLevel") {
            answer.insert("compatibility".to_owned(), level);
        }

        store(vec![record], &answer)
    }

    pub(super) fn delete_config(&self, scope: &str) -> Result<Decision> {
        let old = self.own_config(scope)?.ok_or_else(|| no_subject(scope))?;
        self.check_writable(scope)?;
        let tombstone = Entry::tombstone(&Key::of_scope(KeyType::Config, scope));
        store(vec![tombstone], &old)
    }

    fn own_mode(&self, scope: &str) -> Option<Mode> {
        self.modes
            .get(scope)
            .copied()
            .or(is_top(scope).then_some(Mode::Readwrite))
    }

    pub(super) fn get_mode(&self, call: &Call, scope: &str) -> Result<Decision> {
        let mode = if call.flag("defaultToGlobal") {
            Some(self.mode(scope))
        } else {
            self.own_mode(scope)
        };
        let mode = mode.ok_or_else(|| {
            Code::NoMode.with(format!("Subject '{scope}' has no mode of its own"))
        })?;
        reply(&json!({ "mode": mode }))
    }

    pub(super) fn put_mode(&self, call: &Call, scope: &str) -> Result<Decision> {
        subject::check_scope(scope)?;
        let body: Map<String, Value> = call.body()?;
        let invalid = || {
            Code::InvalidMode
                .with("Invalid mode: use READWRITE, READONLY, READONLY_OVERRIDE or IMPORT")
        };

        // Null removes the mode of the scope.
        let Some(name) = word(body.get("mode").ok_or_else(invalid)?) else {
            let tombstone = Entry::tombstone(&Key::of_scope(KeyType::Mode, scope));
            return store(vec![tombstone], &body);
        };
        let mode: Mode = serde_json::from_value(Value::String(name)).map_err(|_| invalid())?;
        if mode == Mode::Forward && scope != GLOBAL {
            return Err(invalid());
        }

        // An import starts from nothing, unless it is forced: soft-deleted versions are erased.
        let mut records = Vec::new();
        let starts_import = mode == Mode::Import && self.mode(scope) != Mode::Import;
        if starts_import && !call.flag("force") {
            let existing = self.in_scope(scope);
            if let Some(live) = existing.iter().find(|stored| !stored.deleted) {
                let message = format!(
                    "Cannot import while subject '{}' exists; add force=true",
                    live.subject
                );
                return Err(Code::NotPermitted.with(message));
            }

            self.check_unreferenced(&existing, true)?;
            records = self.erase(&existing);
        }

        let answer = json!({ "mode": mode });
        records.push(scoped(KeyType::Mode, scope, fields(&answer)));
        store(records, &answer)
    }

    pub(super) fn delete_mode(&self, call: &Call, scope: &str) -> Result<Decision> {
        let old = self.own_mode(scope);
        let recursive = call.flag("recursive");
        if old.is_none() && !recursive {
            return Err(no_subject(scope));
        }

        let tombstone = |scope: &str| Entry::tombstone(&Key::of_scope(KeyType::Mode, scope));
        let mut records = Vec::new();
        if recursive {
            for name in self.modes.keys() {
                if name != scope && subject::is_in(name, scope) {
                    records.push(tombstone(name));
                }
            }
        }
        records.push(tombstone(scope));
        store(records, &json!({ "mode": old }))
    }
}

/// The values that apply to `scope`, outermost first.
fn layers<'a, T>(values: &'a BTreeMap<String, T>, scope: &str) -> impl Iterator<Item = &'a T> {
    let context = subject::within(subject::context(scope), "");
    [values.get(GLOBAL), values.get(&context), values.get(scope)]
        .into_iter()
        .flatten()
}

/// Whether `scope` shows defaults when nothing is set.
fn is_top(scope: &str) -> bool {
    scope.is_empty() || scope == GLOBAL
}

/// The name of a constant, in upper case. `None` for null.
fn word(value: &Value) -> Option<String> {
    match value {
        Value::Null => None,
        Value::String(text) => Some(text.to_uppercase()),
        other => Some(other.to_string()),
    }
}

/// The record that sets the config or mode of `scope`.
fn scoped(keytype: KeyType, scope: &str, mut value: Map<String, Value>) -> Entry {
    if !scope.is_empty() {
        value.insert("subject".to_owned(), scope.into());
    }
    Entry::put(&Key::of_scope(keytype, scope), &value)
}
