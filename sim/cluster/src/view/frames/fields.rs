//! Describes a request or reply of any API by its errors and fields. It decodes them by the message's
//! definition, and so needs no code for each of the APIs.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use bytes::Bytes;
use milena_fields::Message;
use milena_text::json::Json;
use milena_types::{ErrorCode, Uuid};

/// The fields of a message are cut off after about this many characters. Its errors never are.
const FIELDS_CHARS_MAX: usize = 240;
/// Fields that name a topic, and fields that name one of its partitions.
const TOPIC_FIELDS: [&str; 3] = ["name", "topic", "topic_name"];
const PARTITION_FIELDS: [&str; 4] = ["index", "partition", "partition_index", "partitions"];

/// The definitions of all requests and responses, by Kafka's names.
static DEFINITIONS: LazyLock<BTreeMap<String, Message>> = LazyLock::new(|| {
    let messages = milena_fields::of_apis().into_iter();
    messages
        .map(|message| (message.name.clone(), message))
        .collect()
});

/// What a message says.
#[derive(Default, Debug)]
pub(super) struct Fields {
    /// Its errors, each once, and then its fields.
    pub text: String,
    /// The first partition that it names; may be empty.
    pub partition: String,
}

/// Describes the message called `name`; `None` if `body` is not one. `topics` has the names of topics
/// by id.
pub(super) fn describe(
    name: &str,
    version: i16,
    body: &Bytes,
    topics: &BTreeMap<Uuid, String>,
) -> Option<Fields> {
    let message =
        milena_fields::to_json_without_bytes(DEFINITIONS.get(name)?, version, body).ok()?;
    let mut values = Vec::new();
    collect_values("", &message, 0, &mut values);

    let mut errors: Vec<String> = Vec::new();
    let mut shown: Vec<(String, String)> = Vec::new();
    for Value { field, text, depth } in values {
        if field.ends_with("error_code") {
            let Some(error) = text.parse().ok().and_then(error_name) else {
                continue;
            };

            // The error of one item is also shown in its place, among those of the others.
            if depth > 1 {
                shown.push(("error".to_owned(), error.clone()));
            }
            if !errors.contains(&error) {
                errors.push(error);
            }
        } else if let Some(name) = text.parse().ok().and_then(|id: Uuid| topics.get(&id)) {
            if shown.last().is_none_or(|(_, before)| before != name) {
                shown.push(("topic".to_owned(), name.clone()));
            }
        } else if !says_nothing(&field, &text) {
            shown.push((field, text));
        }
    }

    errors.push(joined(&shown));
    Some(Fields {
        text: errors.join(" ").trim().to_owned(),
        partition: first_partition(&shown).unwrap_or_default(),
    })
}

/// The name of the error `code`; `None` if it is no error.
pub(super) fn error_name(code: i16) -> Option<String> {
    match ErrorCode::from_wire(code) {
        Some(ErrorCode::None) => None,
        Some(error) => Some(error.name().to_owned()),
        None => Some(format!("error {code}")),
    }
}

/// A number or string in a message.
struct Value {
    /// The field that has it, alone or in a list.
    field: String,
    text: String,
    /// The number of structs around it.
    depth: usize,
}

fn collect_values(field: &str, json: &Json, depth: usize, values: &mut Vec<Value>) {
    let text = match json {
        Json::Null => return,
        Json::Array(items) => {
            return items
                .iter()
                .for_each(|item| collect_values(field, item, depth, values));
        }
        Json::Object(members) => {
            return members
                .iter()
                .for_each(|(name, value)| collect_values(name, value, depth + 1, values));
        }
        Json::Boolean(value) => value.to_string(),
        Json::String(text) if text.contains(char::is_whitespace) => format!("{text:?}"),
        Json::Number(text) | Json::String(text) => text.to_string(),
    };

    let mut name = String::new();
    for letter in field.chars() {
        if letter.is_ascii_uppercase() {
            name.push('_');
        }
        name.push(letter.to_ascii_lowercase());
    }
    values.push(Value {
        field: name,
        text,
        depth,
    });
}

/// Whether a value stands for "none".
fn says_nothing(field: &str, text: &str) -> bool {
    match text {
        "" | "-2147483648" => true,
        // With this epoch a member leaves its group.
        "-1" => field != "member_epoch",
        "0" => field == "throttle_time_ms",
        _ => text.parse().is_ok_and(|id: Uuid| id == Uuid::ZERO),
    }
}

/// `field=value` for each field, with commas between the values of a list.
fn joined(shown: &[(String, String)]) -> String {
    let mut text = String::new();
    let mut before = "";
    for (field, value) in shown {
        if text.len() > FIELDS_CHARS_MAX {
            text.push_str(" …");
            break;
        }

        if field == before {
            text.push_str(&format!(",{value}"));
        } else {
            text.push_str(&format!(" {field}={value}"));
        }
        before = field;
    }
    text.trim_start().to_owned()
}

fn first_partition(shown: &[(String, String)]) -> Option<String> {
    let position = shown
        .iter()
        .position(|(field, _)| PARTITION_FIELDS.contains(&field.as_str()))?;
    let (_, topic) = shown[..position]
        .iter()
        .rfind(|(field, _)| TOPIC_FIELDS.contains(&field.as_str()))?;
    Some(format!("{topic}-{}", shown[position].1))
}

#[cfg(test)]
mod tests {
    use milena_wire::messages::end_txn_response::EndTxnResponse;
    use milena_wire::messages::offset_commit_response::{
        OffsetCommitResponse, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
    };
    use milena_wire::{ApiKey, Str, encode};

    use super::*;

    fn described<M: milena_wire::Message>(message: &M, version: i16) -> Fields {
        let body = encode(message, version).unwrap();
        describe(M::NAME, version, &body, &BTreeMap::new()).unwrap()
    }

    #[test]
    fn every_api_has_definitions() {
        for key in ApiKey::ALL {
            if key.versions_known().is_empty() {
                continue;
            }
            for name in [format!("{key}Request"), format!("{key}Response")] {
                assert!(DEFINITIONS.contains_key(name.as_str()), "{name}");
            }
        }
    }

    #[test]
    fn errors_come_first_at_any_depth() {
        let refused = EndTxnResponse {
            error_code: ErrorCode::InvalidTxnState.code(),
            producer_id: 7,
            ..Default::default()
        };
        assert_eq!(
            described(&refused, 5).text,
            "INVALID_TXN_STATE producer_id=7"
        );

        let partition = |partition_index, error: ErrorCode| OffsetCommitResponsePartition {
            partition_index,
            error_code: error.code(),
            ..Default::default()
        };
        let topic = OffsetCommitResponseTopic {
            name: Str::from("t0"),
            partitions: vec![
                partition(2, ErrorCode::None),
                partition(3, ErrorCode::IllegalGeneration),
            ],
            ..Default::default()
        };
        let commit = OffsetCommitResponse {
            topics: vec![topic],
            ..Default::default()
        };

        let fields = described(&commit, 8);
        assert_eq!(
            fields.text,
            "ILLEGAL_GENERATION name=t0 partition_index=2,3 error=ILLEGAL_GENERATION"
        );
        assert_eq!(fields.partition, "t0-2");
    }
}
