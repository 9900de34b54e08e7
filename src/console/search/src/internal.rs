//! The records of the brokers' own topics as JSON. Pure.
//!
//! Their fifty types are generated, and only `Debug` lists their fields. So this reads what `Debug`
//! prints, and a new type or field needs no change here.

use milena_client::Record;
use milena_client::registry::RecordPart;
use milena_text::date::iso;
use milena_text::json::Json;
use milena_types::TopicName;
use milena_wire::DecodeError;
use milena_wire::group_record::GroupRecord;
use milena_wire::remote_log_record::RemoteLogRecord;
use milena_wire::share_record::ShareRecord;
use milena_wire::transaction_record::TransactionRecord;

const GROUPS: &str = "__consumer_offsets";
const TRANSACTIONS: &str = "__transaction_state";
const SHARE_GROUPS: &str = "__share_group_state";
const REMOTE_LOGS: &str = "__remote_log_metadata";

pub(crate) fn is_internal(topic: &TopicName, part: RecordPart) -> bool {
    match topic.as_str() {
        GROUPS | TRANSACTIONS | SHARE_GROUPS => true,
        REMOTE_LOGS => part == RecordPart::Value,
        _ => false,
    }
}

/// The fields of the key or the value, after the `type` of the record.
pub(crate) fn to_json(
    topic: &TopicName,
    record: &Record,
    part: RecordPart,
) -> Result<String, String> {
    if !is_internal(topic, part) {
        return Err(format!("{topic} is no topic of a coordinator"));
    }
    let printed = print(topic, record).map_err(|error| error.to_string())?;
    let json = part_of(&printed, part).ok_or("its fields cannot be shown")?;
    Ok(json.to_string())
}

/// `Type(key, Some(value))`, or `Type(value)`.
fn print(topic: &TopicName, record: &Record) -> Result<String, DecodeError> {
    let key = record.key.clone().unwrap_or_default();
    let value = record.value.as_ref();
    Ok(match topic.as_str() {
        GROUPS => format!("{:?}", GroupRecord::decode(&key, value)?),
        TRANSACTIONS => format!("{:?}", TransactionRecord::decode(&key, value)?),
        SHARE_GROUPS => format!("{:?}", ShareRecord::decode(&key, value)?),
        _ => format!(
            "{:?}",
            RemoteLogRecord::decode(value.cloned().unwrap_or_default())?
        ),
    })
}

fn part_of(printed: &str, part: RecordPart) -> Option<Json<'_>> {
    let (name, rest) = printed.split_once('(')?;
    let parts = Printed { rest }.items(")")?;
    let fields = match part {
        RecordPart::Key => parts.first()?,
        RecordPart::Value => parts.last()?,
    };

    let mut members = vec![("type".into(), Json::String(name.into()))];
    members.extend_from_slice(fields.members());
    Some(Json::Object(members))
}

/// Reads the output of a derived `Debug`.
struct Printed<'a> {
    rest: &'a str,
}

impl<'a> Printed<'a> {
    fn value(&mut self) -> Option<Json<'a>> {
        if self.skip("[") {
            return self.items("]").map(Json::Array);
        }
        if self.skip("Some(") {
            return self.items(")")?.pop();
        }
        if self.skip("\"") || self.skip("b\"") {
            return Some(Json::String(self.string()?.into()));
        }

        Some(match self.until(&[' ', ',', ')', ']'])? {
            _ if self.skip(" { ") => self.fields()?,
            "None" => Json::Null,
            "true" => Json::Boolean(true),
            "false" => Json::Boolean(false),
            digits if digits.parse::<i64>().is_ok() => Json::Number(digits.into()),
            "" => return None,
            uuid => Json::String(uuid.into()),
        })
    }

    fn items(&mut self, end: &str) -> Option<Vec<Json<'a>>> {
        let mut items = Vec::new();
        while !self.skip(end) {
            items.push(self.value()?);
            self.skip(", ");
        }
        Some(items)
    }

    fn fields(&mut self) -> Option<Json<'a>> {
        let mut members = Vec::new();
        while !self.skip(" }") {
            let name = self.until(&[':'])?;
            self.skip(": ");
            let value = self.value()?;
            self.skip(", ");

            let value = match value {
                Json::Array(tags) if name == "unknown_tagged_fields" && tags.is_empty() => continue,
                Json::Number(digits) if name.contains("timestamp") => match digits.parse() {
                    Ok(millis @ 1..) => Json::String((iso::format_timestamp(millis) + "Z").into()),
                    _ => Json::Number(digits),
                },
                other => other,
            };
            members.push((name.into(), value));
        }
        Some(Json::Object(members))
    }

    /// The rest of a string. Bytes become one character each.
    fn string(&mut self) -> Option<String> {
        let mut text = String::new();
        loop {
            text += self.until(&['"', '\\'])?;
            if self.skip("\"") {
                return Some(text);
            }

            text.push(match self.take(2)? {
                r"\0" => '\0',
                r"\n" => '\n',
                r"\r" => '\r',
                r"\t" => '\t',
                r"\x" => u8::from_str_radix(self.take(2)?, 16).ok()?.into(),
                r"\u" => {
                    self.skip("{");
                    let digits = self.until(&['}'])?;
                    self.skip("}");
                    char::from_u32(u32::from_str_radix(digits, 16).ok()?)?
                }
                other => other.chars().next_back()?,
            });
        }
    }

    fn skip(&mut self, text: &str) -> bool {
        self.rest.starts_with(text) && self.take(text.len()).is_some()
    }

    fn until(&mut self, ends: &[char]) -> Option<&'a str> {
        self.take(self.rest.find(ends)?)
    }

    fn take(&mut self, bytes: usize) -> Option<&'a str> {
        let (taken, rest) = self.rest.split_at_checked(bytes)?;
        self.rest = rest;
        Some(taken)
    }
}

#[cfg(test)]
mod tests {
    use milena_wire::Str;
    use milena_wire::messages::group_metadata_key::GroupMetadataKey;
    use milena_wire::messages::group_metadata_value::{GroupMetadataValue, MemberMetadata};

    use super::*;

    #[test]
    fn names_and_bytes_keep_every_character() {
        let name = "a\", b: [1] }) \\ '\0\n\u{1b}\u{301}ü";
        let key = GroupMetadataKey {
            group: Str::copy_from(name),
        };
        let member = MemberMetadata {
            assignment: vec![0, b'"', 0xff].into(),
            ..Default::default()
        };
        let value = GroupMetadataValue {
            current_state_timestamp: 1500,
            members: vec![member.clone(), member],
            ..Default::default()
        };
        let printed = format!("{:?}", GroupRecord::GroupMetadata(key, Some(value)));

        let key = part_of(&printed, RecordPart::Key).unwrap();
        assert_eq!(key.text("type"), Some("GroupMetadata"));
        assert_eq!(key.text("group"), Some(name));

        let value = part_of(&printed, RecordPart::Value).unwrap();
        assert_eq!(
            value.text("current_state_timestamp"),
            Some("1970-01-01T00:00:01.500Z")
        );
        let Some(Json::Array(members)) = value.get("members") else {
            panic!("no members in {value}");
        };
        assert_eq!(members[1].text("assignment"), Some("\0\"ÿ"));
    }
}
