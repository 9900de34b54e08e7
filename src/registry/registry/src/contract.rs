//! Metadata and rule sets. The registry keeps, merges and hashes them; clients execute the rules.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use crate::error::{Code, Result};

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Metadata {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tags: BTreeMap<String, BTreeSet<String>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty", deserialize_with = "texts")]
    pub properties: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub sensitive: BTreeSet<String>,
}

impl Metadata {
    pub fn merge(mut self, newer: Metadata) -> Metadata {
        self.tags.extend(newer.tags);
        self.properties.extend(newer.properties);
        self.sensitive.extend(newer.sensitive);
        self
    }

    pub fn hash(&self, into: &mut md5::Context) {
        into.consume([1]);
        for (path, tags) in &self.tags {
            into.consume(path);
            for tag in tags {
                into.consume(tag);
            }
        }
        for (key, value) in &self.properties {
            into.consume(key);
            into.consume(value);
        }
        for name in &self.sensitive {
            into.consume(name);
        }
    }
}

/// A map of texts, for which clients also send numbers and booleans.
fn texts<'de, D: Deserializer<'de>>(
    from: D,
) -> std::result::Result<BTreeMap<String, String>, D::Error> {
    let mut texts = BTreeMap::new();
    for (key, value) in BTreeMap::<String, Value>::deserialize(from)? {
        let text = match value {
            Value::String(text) => text,
            Value::Number(_) | Value::Bool(_) => value.to_string(),
            _ => {
                let message = format!("the value of '{key}' is not a string");
                return Err(serde::de::Error::custom(message));
            }
        };
        texts.insert(key, text);
    }
    Ok(texts)
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RuleSet {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    migration_rules: Vec<Rule>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    domain_rules: Vec<Rule>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    encoding_rules: Vec<Rule>,
    #[serde(skip_serializing_if = "String::is_empty")]
    enable_at: String,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Rule {
    name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    doc: String,
    #[serde(default = "default_kind")]
    kind: String,
    #[serde(default = "default_mode")]
    mode: String,
    #[serde(rename = "type")]
    executor: String,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    tags: BTreeSet<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty", deserialize_with = "texts")]
    params: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    expr: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    on_success: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    on_failure: String,
    disabled: bool,
}

fn default_kind() -> String {
    "TRANSFORM".to_owned()
}

fn default_mode() -> String {
    "WRITEREAD".to_owned()
}

impl RuleSet {
    fn rules(&self) -> impl Iterator<Item = &Rule> {
        self.migration_rules
            .iter()
            .chain(&self.domain_rules)
            .chain(&self.encoding_rules)
    }

    fn lists(&mut self) -> [&mut Vec<Rule>; 3] {
        [
            &mut self.migration_rules,
            &mut self.domain_rules,
            &mut self.encoding_rules,
        ]
    }

    pub fn has_type(&self, executor: &str) -> bool {
        self.rules().any(|rule| rule.executor == executor)
    }

    /// A rule of `newer` replaces the one with its name.
    pub fn merge(mut self, mut newer: RuleSet) -> RuleSet {
        for (old, new) in self.lists().into_iter().zip(newer.lists()) {
            let names: BTreeSet<&String> = new.iter().map(|rule| &rule.name).collect();
            old.retain(|rule| !names.contains(&rule.name));
            old.append(new);
        }

        if !newer.enable_at.is_empty() {
            self.enable_at = newer.enable_at;
        }
        self
    }

    pub fn without(mut self, names: &BTreeSet<String>) -> RuleSet {
        for rules in self.lists() {
            rules.retain(|rule| !names.contains(&rule.name));
        }
        self
    }

    pub fn hash(&self, into: &mut md5::Context) {
        into.consume([1]);
        for rule in self.rules() {
            for text in [
                &rule.name,
                &rule.doc,
                &rule.kind,
                &rule.mode,
                &rule.executor,
            ] {
                into.consume(text);
            }
            for tag in &rule.tags {
                into.consume(tag);
            }
            for (key, value) in &rule.params {
                into.consume(key);
                into.consume(value);
            }
            for text in [&rule.expr, &rule.on_success, &rule.on_failure] {
                into.consume(text);
            }
            if rule.disabled {
                into.consume([1]);
            }
        }

        into.consume(&self.enable_at);
    }

    pub fn check(&self) -> Result<()> {
        const PLACES: [&str; 5] = ["ALL", "CLIENT", "GATEWAY", "SERVER", "NONE"];

        if !self.enable_at.is_empty() && !PLACES.contains(&self.enable_at.as_str()) {
            return Err(
                Code::InvalidRuleSet.with(format!("enableAt must be one of {}", PLACES.join(", ")))
            );
        }

        let mut names = BTreeSet::new();
        for (index, rule) in self.rules().enumerate() {
            let modes = if index < self.migration_rules.len() {
                ["UPGRADE", "DOWNGRADE", "UPDOWN"]
            } else {
                ["WRITE", "READ", "WRITEREAD"]
            };
            let [_, _, both_ways] = modes;
            let has_two_actions = rule.on_success.contains(',') || rule.on_failure.contains(',');

            let problem = if !is_name(&rule.name, 256) {
                "needs a name of up to 256 letters, digits, _ and - that begins with a letter or _"
                    .to_owned()
            } else if !names.insert(&rule.name) {
                "occurs twice".to_owned()
            } else if rule.executor.is_empty() {
                "has no type".to_owned()
            } else if !["TRANSFORM", "CONDITION"].contains(&rule.kind.as_str()) {
                "needs the kind TRANSFORM or CONDITION".to_owned()
            } else if !modes.contains(&rule.mode.as_str()) {
                format!("needs one of the modes {}", modes.join(", "))
            } else if has_two_actions && rule.mode != both_ways {
                format!("has two actions, which needs the mode {both_ways}")
            } else {
                continue;
            };
            return Err(Code::InvalidRuleSet.with(format!("Rule '{}' {problem}", rule.name)));
        }

        Ok(())
    }
}

/// Whether `text` can name a rule or a key.
pub(crate) fn is_name(text: &str, longest: usize) -> bool {
    text.starts_with(|c: char| c.is_alphabetic() || c == '_')
        && text
            .chars()
            .all(|c| c.is_alphanumeric() || matches!(c, '_' | '-'))
        && text.chars().count() <= longest
}
