//! The records of `_schemas` in Confluent's format. Compaction compares the bytes of keys, so the
//! order of their fields matters.

use base64::prelude::{BASE64_STANDARD, Engine};
use milena_schema::Level;
use serde::{Deserialize, Serialize};

use crate::contract::{Metadata, RuleSet};
use crate::subject::{self, TENANT};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(super) enum KeyType {
    Schema,
    Config,
    Mode,
    Context,
    DeleteSubject,
    ClearSubject,
    /// Confluent skips these. With a context, the value is the highest id that the context has
    /// used.
    #[default]
    Noop,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Key {
    pub keytype: KeyType,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub subject: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<i32>,
    #[serde(skip_serializing_if = "String::is_empty")]
    tenant: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub context: String,
    pub magic: i32,
}

impl Key {
    pub fn of_scope(keytype: KeyType, scope: &str) -> Key {
        Key {
            keytype,
            subject: scope.to_owned(),
            ..Key::default()
        }
    }

    pub fn of_context(keytype: KeyType, context: &str) -> Key {
        Key {
            keytype,
            tenant: TENANT.to_owned(),
            context: context.to_owned(),
            ..Key::default()
        }
    }
}

/// One version of a subject.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Version {
    #[serde(default)]
    pub subject: String,
    pub version: i32,
    pub id: i32,
    /// The GUID in base64. Confluent stores it if it has encrypted sensitive metadata.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub md5: Option<String>,
    /// The type is kept as text, since a topic may hold the types of plug-ins.
    #[serde(default = "avro")]
    pub schema_type: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<RuleSet>,
    pub schema: String,
    #[serde(default)]
    pub deleted: bool,
}

pub(super) fn avro() -> String {
    "AVRO".to_owned()
}

/// A GUID in a path, with or without hyphens.
pub(super) fn parse_guid(text: &str) -> Option<u128> {
    u128::from_str_radix(&text.replace('-', ""), 16).ok()
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Reference {
    pub name: String,
    pub subject: String,
    pub version: i32,
}

impl Version {
    pub fn key(&self) -> Key {
        Key {
            version: Some(self.version),
            magic: 1,
            ..Key::of_scope(KeyType::Schema, &self.subject)
        }
    }

    pub fn context(&self) -> &str {
        subject::context(&self.subject)
    }

    pub fn property(&self, name: &str) -> Option<&str> {
        self.metadata
            .as_ref()?
            .properties
            .get(name)
            .map(String::as_str)
    }

    /// Whether both may have the same id. Equal GUIDs do not prove that: the hash leaves out the
    /// type and the boundaries between texts.
    pub fn has_content_of(&self, other: &Version) -> bool {
        self.schema_type == other.schema_type
            && self.schema == other.schema
            && self.references == other.references
            && self.metadata == other.metadata
            && self.rule_set == other.rule_set
    }

    /// Confluent's hash of the content. Records carry it in headers, so it must never change.
    pub fn guid(&self) -> u128 {
        if let Some(text) = &self.md5
            && let Ok(bytes) = BASE64_STANDARD.decode(text)
            && let Ok(stored) = bytes.try_into()
        {
            return u128::from_be_bytes(stored);
        }

        let mut hash = md5::Context::new();
        hash.consume(&self.schema);
        for reference in &self.references {
            hash.consume(&reference.name);
            hash.consume(&reference.subject);
            hash.consume(reference.version.to_be_bytes());
        }
        if let Some(metadata) = &self.metadata {
            metadata.hash(&mut hash);
        }
        if let Some(rules) = &self.rule_set {
            rules.hash(&mut hash);
        }
        u128::from_be_bytes(hash.finalize().0)
    }
}

/// The settings of a scope.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Config {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alias_for_deks: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub normalize: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validate_fields: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validate_new_schemas: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validate_rules: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compatibility_level: Option<Level>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compatibility_policy: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compatibility_group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_metadata: Option<Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub override_metadata: Option<Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_rule_set: Option<RuleSet>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub override_rule_set: Option<RuleSet>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(super) enum Mode {
    Readwrite,
    Readonly,
    ReadonlyOverride,
    Import,
    Forward,
}

/// What is read from the values of the other key types.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct SmallValue {
    pub mode: Option<Mode>,
    pub version: i32,
    pub id: i32,
}
