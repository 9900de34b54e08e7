//! The records of the brokers' own topics as JSON. Pure.

#[rustfmt::skip]
mod generated;
mod json;

use milena_client::Record;
use milena_client::registry::RecordPart;
use milena_text::json::Json;
use milena_types::TopicName;
use milena_wire::DecodeError;
use milena_wire::group_record::GroupRecord;
use milena_wire::remote_log_record::RemoteLogRecord;
use milena_wire::share_record::ShareRecord;
use milena_wire::transaction_record::TransactionRecord;

use self::json::InternalRecord;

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
    let json = decode(topic, record, part).map_err(|error| error.to_string())?;
    Ok(json.to_string())
}

fn decode(
    topic: &TopicName,
    record: &Record,
    part: RecordPart,
) -> Result<Json<'static>, DecodeError> {
    let key = record.key.clone().unwrap_or_default();
    let value = record.value.as_ref();
    Ok(match topic.as_str() {
        GROUPS => GroupRecord::decode(&key, value)?.part(part),
        TRANSACTIONS => TransactionRecord::decode(&key, value)?.part(part),
        SHARE_GROUPS => ShareRecord::decode(&key, value)?.part(part),
        _ => RemoteLogRecord::decode(value.cloned().unwrap_or_default())?.part(part),
    })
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
        let record = GroupRecord::GroupMetadata(key, Some(value));

        let key = record.part(RecordPart::Key);
        assert_eq!(key.text("type"), Some("GroupMetadata"));
        assert_eq!(key.text("group"), Some(name));

        let value = record.part(RecordPart::Value);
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
