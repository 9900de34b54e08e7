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
            None => self.live_versions(subject).collect(),
            Some(LATEST) => self.latest_version(subject).into_iter().collect(),
            Some(number) => {
                let found = self.live_version(subject, number);
                vec![found.ok_or_else(|| no_version(number))?]
            }
        };

        let config = self.config(subject)?;
        let mut draft = call.body::<Submission>()?.draft(subject)?;
        let checked = self
            .canonicalize(&mut draft, config.normalizes(call))
            .and_then(|parsed| {
                self.validate(&config, &draft, &parsed)?;
                Ok(parsed)
            });
        let messages = match checked {
            Ok(parsed) => self.conflicts(&config, &draft, &parsed, &earlier)?,
            Err(error) if error.code == Code::InvalidSchema && call.flag("verbose") => {
                vec![error.message]
            }
            Err(error) => return Err(error),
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

        let compared_versions = if level.is_transitive() {
            usize::MAX
        } else if level == Level::None {
            0
        } else {
            1
        };

        // With a compatibility group, only versions with the same value of that property count.
        let group = config.compatibility_group.as_ref();
        let in_group = earlier
            .iter()
            .filter(|old| group.is_none_or(|key| old.property(key) == draft.property(key)));
        for old in in_group.rev().take(compared_versions) {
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

const RESERVED_PROPERTY: &str = "confluent:reserved";

fn reserved_names(version: &Version) -> BTreeSet<String> {
    let list = version.property(RESERVED_PROPERTY).unwrap_or_default();
    let names = list.split(',').map(str::trim);
    names
        .filter(|name| !name.is_empty())
        .map(str::to_owned)
        .collect()
}

fn reserved_conflicts(draft: &Version, parsed: &Schema, earlier: &[&Stored]) -> Vec<String> {
    let reserved = reserved_names(draft);
    let reserved_before = earlier
        .last()
        .map(|old| reserved_names(old))
        .unwrap_or_default();

    let mut messages = Vec::new();
    for name in reserved_before.difference(&reserved) {
        messages.push(format!(
            "The reserved name '{name}' must stay in {RESERVED_PROPERTY}."
        ));
    }
    for name in reserved.intersection(&parsed.field_names()) {
        messages.push(format!(
            "Field '{name}' is listed in {RESERVED_PROPERTY}; rename it."
        ));
    }
    messages
}
