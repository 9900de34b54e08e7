//! Describes a request or reply of any API by its errors and fields. It reads them from the
//! message's pretty `Debug` text, which has one value on each line, and so needs no code for each
//! of the APIs.

use std::collections::BTreeMap;
use std::fmt::Debug;

use bytes::Bytes;
use milena_types::{ErrorCode, Uuid};
use milena_wire::{Message, MessageVisitor, decode_prefix, every_message};

/// The fields of a message are cut off after about this many characters. Its errors never are.
const FIELDS_CHARS_MAX: usize = 240;
/// Fields that name a topic, and fields that name one of its partitions.
const TOPIC_FIELDS: [&str; 3] = ["name", "topic", "topic_name"];
const PARTITION_FIELDS: [&str; 4] = ["index", "partition", "partition_index", "partitions"];

type Decode = fn(&mut Bytes, i16) -> Option<Box<dyn Debug>>;

/// The decoders of all messages, by Kafka's names.
pub(super) struct Decoders(BTreeMap<&'static str, Decode>);

impl Default for Decoders {
    fn default() -> Decoders {
        let mut decoders = Decoders(BTreeMap::new());
        every_message(&mut decoders);
        decoders
    }
}

impl MessageVisitor for Decoders {
    fn visit<M: Message>(&mut self) {
        self.0.insert(M::NAME, |body, version| {
            let message: M = decode_prefix(body, version).ok()?;
            Some(Box::new(message))
        });
    }
}

/// What a message says.
#[derive(Default, Debug)]
pub(super) struct Fields {
    /// Its errors, each once, and then its fields.
    pub text: String,
    /// The first partition that it names; may be empty.
    pub partition: String,
}

impl Decoders {
    /// Describes the message called `name`; `None` if `body` is not one. `topics` has the names of
    /// topics by id.
    pub(super) fn describe(
        &self,
        name: &str,
        version: i16,
        mut body: Bytes,
        topics: &BTreeMap<Uuid, String>,
    ) -> Option<Fields> {
        let message = self.0.get(name)?(&mut body, version)?;
        let pretty = format!("{message:#?}");
        let values = values(&pretty);

        let mut errors: Vec<String> = Vec::new();
        let mut shown: Vec<(&str, String)> = Vec::new();
        for Value { field, text, depth } in values {
            if field.ends_with("error_code") {
                let Some(error) = text.parse().ok().and_then(error_name) else {
                    continue;
                };

                // The error of one item is also shown in its place, among those of the others.
                if depth > 1 {
                    shown.push(("error", error.clone()));
                }
                if !errors.contains(&error) {
                    errors.push(error);
                }
            } else if field == "topic_id" {
                let name = text.parse().ok().and_then(|id: Uuid| topics.get(&id));
                let before = shown.last().map(|(_, value)| value);
                match name {
                    Some(_) if name == before => {}
                    Some(name) => shown.push(("topic", name.clone())),
                    None if !says_nothing(field, text) => shown.push((field, text.to_owned())),
                    None => {}
                }
            } else if !says_nothing(field, text) {
                shown.push((field, unquoted(text).to_owned()));
            }
        }

        errors.push(joined(&shown));
        Some(Fields {
            text: errors.join(" ").trim().to_owned(),
            partition: first_partition(&shown).unwrap_or_default(),
        })
    }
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
struct Value<'t> {
    /// The field that has it, alone or in a list.
    field: &'t str,
    text: &'t str,
    /// The number of structs, lists and options around it.
    depth: usize,
}

fn values(pretty: &str) -> Vec<Value<'_>> {
    let mut values = Vec::new();
    // The field of each struct, list and option that is open.
    let mut open: Vec<&str> = Vec::new();

    for line in pretty.lines().map(str::trim) {
        let (field, text) = match line.split_once(": ") {
            Some((field, text)) if !field.contains('"') => (field, text),
            _ => (open.last().copied().unwrap_or_default(), line),
        };

        if text.ends_with(['{', '[', '(']) {
            open.push(field);
        } else if text.starts_with(['}', ']', ')']) {
            open.pop();
        } else {
            values.push(Value {
                field,
                text: text.trim_end_matches(','),
                depth: open.len(),
            });
        }
    }
    values
}

/// Whether a value stands for "none", or is bytes that no reader could read.
fn says_nothing(field: &str, text: &str) -> bool {
    match text {
        "None" | "[]" | "\"\"" | "-2147483648" => true,
        // With this epoch a member leaves its group.
        "-1" => field != "member_epoch",
        "0" => field == "throttle_time_ms",
        _ => text.starts_with("b\"") || text.parse().is_ok_and(|id: Uuid| id == Uuid::ZERO),
    }
}

/// A string without its quotes, unless it has spaces.
fn unquoted(text: &str) -> &str {
    if text.contains(' ') {
        text
    } else {
        text.trim_matches('"')
    }
}

/// `field=value` for each field, with commas between the values of a list.
fn joined(shown: &[(&str, String)]) -> String {
    let mut text = String::new();
    let mut before = "";
    for (field, value) in shown {
        if text.len() > FIELDS_CHARS_MAX {
            text.push_str(" …");
            break;
        }

        if *field == before {
            text.push_str(&format!(",{value}"));
        } else {
            text.push_str(&format!(" {field}={value}"));
        }
        before = field;
    }
    text.trim_start().to_owned()
}

fn first_partition(shown: &[(&str, String)]) -> Option<String> {
    let position = shown
        .iter()
        .position(|(field, _)| PARTITION_FIELDS.contains(field))?;
    let (_, topic) = shown[..position]
        .iter()
        .rfind(|(field, _)| TOPIC_FIELDS.contains(field))?;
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

    fn described<M: Message>(message: &M, version: i16) -> Fields {
        let body = encode(message, version).unwrap();
        Decoders::default()
            .describe(M::NAME, version, body, &BTreeMap::new())
            .unwrap()
    }

    #[test]
    fn every_api_has_decoders() {
        let decoders = Decoders::default();
        for key in ApiKey::ALL {
            if key.versions_known().is_empty() {
                continue;
            }
            for name in [format!("{key}Request"), format!("{key}Response")] {
                assert!(decoders.0.contains_key(name.as_str()), "{name}");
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
