//! Generates an enum for the records in each coordinator's topic, which consist of a key and a
//! value.

use std::fmt::Write;

use milena_definitions::Message;

use super::table::{Method, header};
use super::text::snake_case;

/// Name of the enum, topic, and directory of the definitions.
pub const COORDINATORS: [(&str, &str, &str); 3] = [
    ("GroupRecord", "__consumer_offsets", "group-coordinator/"),
    ("ShareRecord", "__share_group_state", "share-coordinator/"),
    (
        "TransactionRecord",
        "__transaction_state",
        "transaction-coordinator/",
    ),
];

/// The enum for the records in `topic`.
pub fn record_enum(name: &str, topic: &str, keys: &[&Message]) -> String {
    let mut keys = keys.to_vec();
    keys.sort_by_key(|message| message.key);
    let mut out = header(&format!("The records of the topic `{topic}`."));
    out.push_str("use bytes::Bytes;\n\nuse crate::messages::*;\n");
    out.push_str(
        "use crate::{DecodeError, EncodeError, KeyValue, Message, Record, coordinator};\n\n",
    );

    let _ = writeln!(
        out,
        "/// A record of the topic `{topic}`. A record without a value is a tombstone."
    );
    out.push_str("#[allow(clippy::large_enum_variant, reason = \"records are short-lived\")]\n");

    let _ = writeln!(
        out,
        "#[derive(Clone, Debug, PartialEq)]\npub enum {name} {{"
    );

    for record in &keys {
        let record_name = record_name(record);
        let key = path(&record.name);
        let value = path(&value_name(record));
        let _ = writeln!(
            out,
            "    /// `{record_name}`.\n    {record_name}({key}, Option<{value}>),"
        );
    }

    let _ = writeln!(out, "}}\n\nimpl {name} {{");
    let methods = [
        Method {
            doc: "Kafka's name of the record.",
            signature: "fn name(&self) -> &'static str",
            binding: "..",
            arm: |key| format!("{:?}", record_name(key)),
        },
        Method {
            doc: "The number of its type.",
            signature: "fn record_type(&self) -> i16",
            binding: "..",
            arm: |key| format!("{}::TYPE", path(&key.name)),
        },
        Method {
            doc: "The newest version of its value. Older brokers may not be able to read it.",
            signature: "fn version_newest(&self) -> i16",
            binding: "..",
            arm: |key| format!("*{}::VERSIONS.end()", path(&value_name(key))),
        },
        Method {
            doc: "Encodes the record, with its value in `version`.",
            signature: "fn encode(&self, version: i16) -> Result<KeyValue, EncodeError>",
            binding: "key, value",
            arm: |_| "coordinator::encode(key, value, version)".into(),
        },
    ];
    for method in methods {
        method.write(&mut out, name, &keys, record_name);
    }

    decode(&mut out, name, topic, &keys);
    out.push_str("}\n");
    out
}

fn decode(out: &mut String, name: &str, topic: &str, keys: &[&Message]) {
    out.push_str("/// Decodes a record from its key and value.\n");
    let _ = writeln!(
        out,
        "pub fn decode(key: &Bytes, value: Option<&Bytes>) -> Result<{name}, DecodeError> {{"
    );
    let _ = writeln!(
        out,
        "let (record_type, d) = coordinator::decode_type(key, \"a key of {topic}\")?;"
    );
    out.push_str("Ok(match record_type {\n");

    for record in keys {
        let key = record.key.expect("a record has a type");
        let _ = writeln!(
            out,
            "{key} => {{ let (key, value) = coordinator::decode(d, value)?; {name}::{}(key, value) \
             }}",
            record_name(record)
        );
    }

    out.push_str("unknown => return Err(coordinator::unknown(&d, unknown)),\n})\n}\n");
}

/// The name of the record whose key is `key`.
pub fn record_name(key: &Message) -> String {
    key.name.trim_end_matches("Key").to_owned()
}

/// The name of the value that belongs to `key`.
fn value_name(key: &Message) -> String {
    format!("{}Value", record_name(key))
}

fn path(name: &str) -> String {
    format!("{}::{name}", snake_case(name))
}
