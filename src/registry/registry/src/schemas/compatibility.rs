//! Chooses the versions that a new schema must be compatible with, and words the result.

use std::collections::BTreeSet;

use milena_schema::{Level, Schema};
use serde_json::json;

use super::record::{Config, Version};
use super::register::Submission;
use super::state::{Schemas, Stored, no_version};
use crate::call::{Call, Decision, LATEST, reply};
use crate::error::{Code, Result};

impl Schemas {
    /// Tests a schema against one version, or against those that a registration would use.
    pub(super) fn test(
        &self,
        call: &Call,
        subject: &str,
        version: Option<i32>,
    ) -> Result<Decision> {
        let earlier = match version {
            None => self.versions(subject, false).collect(),
            Some(LATEST) => self.version(subject, LATEST, false).into_iter().collect(),
            Some(number) => vec![
                self.version(subject, number, false)
                    .ok_or_else(|| no_version(number))?,
            ],
        };

        let config = self.config(subject)?;
        let mut draft = call.body::<Submission>()?.draft(subject)?;
        let parsed = self.canonicalize(&mut draft, config.normalizes(call));
        let messages = match parsed
            .and_then(|parsed| self.validate(&config, &draft, &parsed).map(|()| parsed))
        {
            Err(error) if error.code == Code::InvalidSchema && call.flag("verbose") => {
                vec![error.message]
            }
            parsed => self.conflicts(&config, &draft, &parsed?, &earlier)?,
        };

        if call.flag("verbose") {
            reply(&json!({ "is_compatible": messages.is_empty(), "messages": messages }))
        } else {
            reply(&json!({ "is_compatible": messages.is_empty() }))
        }
    }

    /// Why `draft` cannot follow `earlier`, which is oldest first. Empty if it can.
    pub(super) fn conflicts(
        &self,
        config: &Config,
        draft: &Version,
        parsed: &Schema,
        earlier: &[&Stored],
    ) -> Result<Vec<String>> {
        let level = config.compatibility_level.unwrap_or(self.default_level);
        let policy = config
            .compatibility_policy
            .as_ref()
            .and_then(|name| name.parse().ok())
            .unwrap_or_default();
        let validates = config.validate_fields == Some(true);
        let mut messages = if validates {
            reserved_conflicts(draft, parsed, earlier)
        } else {
            Vec::new()
        };
        let count = if level.is_transitive() {
            usize::MAX
        } else {
            usize::from(level != Level::None)
        };

        let group = config.compatibility_group.as_ref();
        let in_group = earlier
            .iter()
            .filter(|old| group.is_none_or(|key| old.property(key) == draft.property(key)));
        for old in in_group.rev().take(count) {
            let number = old.version;
            let old_schema = self.parse(old).map_err(|error| {
                error.code.with(format!(
                    "The stored version {number} cannot be compared. {}",
                    error.message
                ))
            })?;
            let found = parsed.check(level, policy, &[(number, old_schema)]);
            if !found.is_empty() {
                messages.extend(found.iter().map(|conflict| conflict.message()));
                messages.push(format!("{{oldSchemaVersion: {number}}}"));
                messages.push(format!("{{oldSchema: '{}'}}", old.schema));
                break;
            }
        }

        if !messages.is_empty() {
            messages.push(format!(
                "{{validateFields: '{validates}', compatibility: '{level}'}}"
            ));
        }

        Ok(messages)
    }
}

fn reserved_conflicts(draft: &Version, parsed: &Schema, earlier: &[&Stored]) -> Vec<String> {
    const KEY: &str = "confluent:reserved";

    let reserved = |version: &Version| -> BTreeSet<String> {
        let names = version
            .property(KEY)
            .unwrap_or_default()
            .split(',')
            .map(str::trim);
        names
            .filter(|name| !name.is_empty())
            .map(str::to_owned)
            .collect()
    };
    let now = reserved(draft);
    let fields = parsed.field_names();
    let before = earlier.last().map(|old| reserved(old)).unwrap_or_default();
    let freed = before
        .difference(&now)
        .map(|name| format!("The reserved name '{name}' must stay in {KEY}."));
    let used = now
        .intersection(&fields)
        .map(|name| format!("Field '{name}' is listed in {KEY}; rename it."));
    freed.chain(used).collect()
}
