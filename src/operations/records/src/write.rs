//! Writes the line of a record.

use milena_client::Record;
use milena_types::{PartitionIndex, TopicName};
use serde_json::{Value, json};

use crate::hex::to_hex;

/// A key or value that has a schema.
pub struct Decoded {
    /// Its JSON, on one line.
    pub json: String,
    /// Its schema.
    pub schema: SchemaName,
    /// Its Protobuf message, unless that is the first of the schema.
    pub message: Option<String>,
}

/// How a record names its schema. A build without the registry has this type too.
pub enum SchemaName {
    /// The number that its registry gave it.
    Id(i32),
    /// Its GUID, as text.
    Guid(String),
    /// It names none, and the user has chosen this decoder.
    Decoder(&'static str),
}

impl SchemaName {
    /// A number or a string.
    pub fn to_json(&self) -> Value {
        match self {
            SchemaName::Id(id) => json!(id),
            SchemaName::Guid(guid) => json!(guid),
            SchemaName::Decoder(name) => json!(name),
        }
    }
}

/// Where a record came from.
pub struct Origin<'a> {
    /// Only if several are read.
    pub topic: Option<&'a TopicName>,
    /// Its partition.
    pub partition: PartitionIndex,
    /// Only in a share group.
    pub delivery_count: Option<u16>,
}

/// The line of `record`, without a line end.
pub fn to_line(
    origin: &Origin,
    record: &Record,
    key: Option<&Decoded>,
    value: Option<&Decoded>,
) -> String {
    let headers = record.headers.iter().map(
        |header| json!({ "key": plain(&header.key), "value": header.value.as_deref().map(plain) }),
    );
    let mut object = json!({
        "partition": origin.partition.get(),
        "offset": record.offset.get(),
        "timestamp": record.timestamp.get(),
        "headers": Vec::from_iter(headers),
    });
    if let Some(topic) = origin.topic {
        object["topic"] = json!(topic.as_str());
    }
    if let Some(count) = origin.delivery_count {
        object["delivery_count"] = json!(count);
    }

    // Decoded parts are inserted as text: a `Value` would round their decimals and sort their fields.
    let mut more = String::new();
    for (name, data, decoded) in [("key", &record.key, key), ("value", &record.value, value)] {
        match decoded {
            Some(decoded) => more += &members(name, decoded),
            None => object[name] = json!(data.as_deref().map(plain)),
        }
    }

    let mut line = object.to_string();
    line.insert_str(line.len() - 1, &more);
    line
}

fn members(name: &str, decoded: &Decoded) -> String {
    let kind = match decoded.schema {
        SchemaName::Id(_) => "schema_id",
        SchemaName::Guid(_) => "schema_guid",
        SchemaName::Decoder(_) => "decoder",
    };
    let schema = decoded.schema.to_json();

    let mut text = format!(r#","{name}":{},"{name}_{kind}":{schema}"#, decoded.json);
    if let Some(message) = &decoded.message {
        text += &format!(r#","{name}_message":{}"#, json!(message));
    }
    text
}

fn plain(bytes: &[u8]) -> Value {
    match str::from_utf8(bytes) {
        Ok(text) => json!(text),
        Err(_) => json!({ "hex": to_hex(bytes) }),
    }
}
