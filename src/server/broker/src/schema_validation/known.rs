//! The schema ids and GUIDs in the registry's topic, with their subjects. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use base64::prelude::{BASE64_STANDARD, Engine};
use milena_batch::Record;
use milena_config::SubjectStrategy;
use serde_json::Value;

/// How a record names its schema.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum SchemaId {
    Number(i64),
    Guid(u128),
}

impl SchemaId {
    /// Reads the start of a key, value or header: the byte 0 and an id, or the byte 1 and a GUID.
    pub(super) fn of(bytes: &[u8]) -> Option<SchemaId> {
        match bytes.split_first()? {
            (0, rest) => Some(SchemaId::Number(
                i32::from_be_bytes(*rest.first_chunk()?).into(),
            )),
            (1, rest) => Some(SchemaId::Guid(u128::from_be_bytes(*rest.first_chunk()?))),
            _ => None,
        }
    }
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SchemaId::Number(id) => write!(f, "id {id}"),
            SchemaId::Guid(guid) => write!(f, "GUID {guid:032x}"),
        }
    }
}

/// One version of a subject: the subject without its context, the context, and the version.
type Place = (String, String, i64);

/// The registered schemas. Soft-deleted versions and all contexts count, since consumers can
/// resolve their ids.
#[derive(Default)]
pub(super) struct KnownSchemas {
    /// The number and the GUID of the schema in each version.
    ids: BTreeMap<Place, [SchemaId; 2]>,
    /// The same entries, ordered by id and then by subject.
    places: BTreeSet<(SchemaId, Place)>,
}

impl KnownSchemas {
    /// Applies a record of the registry's topic. Those that are not about a schema are skipped.
    pub(super) fn apply(&mut self, record: &Record) {
        let json =
            |bytes: Option<&[u8]>| serde_json::from_slice::<Value>(bytes.unwrap_or_default());
        let key = json(record.key.as_deref()).unwrap_or_default();
        if key["keytype"].as_str() != Some("SCHEMA") {
            return;
        }
        let (Some(name), Some(version)) = (key["subject"].as_str(), key["version"].as_i64()) else {
            return;
        };

        // A subject in a context is written `:.context:subject`.
        let (context, subject) = name
            .strip_prefix(":.")
            .and_then(|rest| rest.split_once(':'))
            .unwrap_or(("", name));
        let place = (subject.to_owned(), context.to_owned(), version);

        // The record replaces what was known about this version. A tombstone has no id, and so only
        // removes it.
        for id in self.ids.remove(&place).into_iter().flatten() {
            self.places.remove(&(id, place.clone()));
        }

        let value = json(record.value.as_deref()).unwrap_or_default();
        if let Some(id) = value["id"].as_i64() {
            let ids = [
                SchemaId::Number(id),
                SchemaId::Guid(stored_guid(&value).unwrap_or_else(|| guid(&value))),
            ];
            self.places.extend(ids.map(|id| (id, place.clone())));
            self.ids.insert(place, ids);
        }
    }

    /// Whether `id` is registered for the `part` (key or value) of `topic`. The broker parses no
    /// schemas, so any text counts as a record name.
    pub(super) fn allows(
        &self,
        id: SchemaId,
        strategy: SubjectStrategy,
        topic: &str,
        part: &str,
    ) -> bool {
        let prefix = match strategy {
            SubjectStrategy::Topic => format!("{topic}-{part}"),
            SubjectStrategy::TopicRecord => format!("{topic}-"),
            SubjectStrategy::Record => String::new(),
        };

        // The subjects of an id are sorted, so if any of them matches, the first one from `prefix`
        // on does.
        let lowest = (id, (prefix.clone(), String::new(), i64::MIN));
        let Some((found, (subject, ..))) = self.places.range(lowest..).next() else {
            return false;
        };

        let is_match = match strategy {
            SubjectStrategy::Topic => *subject == prefix,
            SubjectStrategy::TopicRecord | SubjectStrategy::Record => subject.starts_with(&prefix),
        };
        *found == id && is_match
    }
}

/// Confluent's registry stores the GUID if it has encrypted metadata that went into it.
fn stored_guid(value: &Value) -> Option<u128> {
    let bytes = BASE64_STANDARD.decode(value["md5"].as_str()?).ok()?;
    Some(u128::from_be_bytes(bytes.try_into().ok()?))
}

/// The GUID of a schema that has no stored one: the MD5 hash of its parts, in the registry's order.
fn guid(value: &Value) -> u128 {
    const RULE: [&str; 11] = [
        "name",
        "doc",
        "kind",
        "mode",
        "type",
        "tags",
        "params",
        "expr",
        "onSuccess",
        "onFailure",
        "disabled",
    ];

    let metadata = &value["metadata"];
    let rules = &value["ruleSet"];
    let mut hash = md5::Context::new();
    let mut add = |object: &Value, fields: &[&str]| {
        for name in fields {
            feed(&mut hash, &object[name]);
        }
    };
    let present =
        serde_json::json!({ "metadata": metadata.is_object(), "ruleSet": rules.is_object() });

    add(value, &["schema"]);
    for reference in value["references"].as_array().into_iter().flatten() {
        add(reference, &["name", "subject", "version"]);
    }

    add(&present, &["metadata"]);
    add(metadata, &["tags", "properties", "sensitive"]);
    add(&present, &["ruleSet"]);

    for list in ["migrationRules", "domainRules", "encodingRules"] {
        for rule in rules[list].as_array().into_iter().flatten() {
            add(rule, &RULE);
        }
    }

    add(rules, &["enableAt"]);
    u128::from_be_bytes(hash.finalize().0)
}

/// Adds `value` to `hash`. The recursion is bounded, because the parser limits the depth to 128.
fn feed(hash: &mut md5::Context, value: &Value) {
    match value {
        Value::Null | Value::Bool(false) => {}
        Value::Bool(true) => hash.consume([1]),
        Value::Number(number) => hash.consume((number.as_i64().unwrap_or(0) as i32).to_be_bytes()),
        Value::String(text) => hash.consume(text),
        Value::Array(items) => {
            for item in items {
                feed(hash, item);
            }
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                hash.consume(name);
                feed(hash, field);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{Offset, Timestamp};

    use super::*;

    #[test]
    fn a_stored_guid_replaces_the_computed_one() {
        let mut known = KnownSchemas::default();
        known.apply(&Record {
            offset: Offset::ZERO,
            timestamp: Timestamp(0),
            key: Some(r#"{"keytype":"SCHEMA","subject":"t-value","version":1}"#.into()),
            value: Some(r#"{"id":5,"md5":"AAAAAAAAAAAAAAAAAAAABw==","schema":"{}"}"#.into()),
            headers: Vec::new(),
        });

        assert!(known.allows(SchemaId::Guid(7), SubjectStrategy::Topic, "t", "value"));
    }
}
