//! Makes a line of a record.

use milena_client::{ConsumerRecord, Header};
use milena_text::float::Float;

use crate::command::kafka::failure::Outcome;
use crate::command::kafka::properties::FormatProperties;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Field {
    Timestamp,
    Partition,
    Offset,
    Delivery,
    Epoch,
    Headers,
    Key,
    Value,
}

/// In the order of a line.
const FIELDS: [(&str, Field); 8] = [
    ("print.timestamp", Field::Timestamp),
    ("print.partition", Field::Partition),
    ("print.offset", Field::Offset),
    ("print.delivery", Field::Delivery),
    ("print.epoch", Field::Epoch),
    ("print.headers", Field::Headers),
    ("print.key", Field::Key),
    ("print.value", Field::Value),
];

/// Returns `None` for bytes of the wrong length.
type Deserializer = fn(&[u8]) -> Option<String>;

pub struct Formatter {
    fields: Vec<Field>,
    between_fields: String,
    between_headers: String,
    line_end: String,
    null: String,
    of_keys: Option<Deserializer>,
    of_values: Option<Deserializer>,
    of_headers: Option<Deserializer>,
}

impl Formatter {
    pub fn new(mut properties: FormatProperties) -> Outcome<Formatter> {
        let mut fields = Vec::new();
        for (key, field) in FIELDS {
            if properties.flag(key, field == Field::Value) {
                fields.push(field);
            }
        }

        let formatter = Formatter {
            fields,
            between_fields: properties.text("key.separator", "\t"),
            between_headers: properties.text("headers.separator", ","),
            line_end: properties.text("line.separator", "\n"),
            null: properties.text("null.literal", "null"),
            of_keys: deserializer(&properties.text("key.deserializer", ""))?,
            of_values: deserializer(&properties.text("value.deserializer", ""))?,
            of_headers: deserializer(&properties.text("headers.deserializer", ""))?,
        };
        properties.warn_of_rest();
        Ok(formatter)
    }

    pub fn prints_timestamps(&self) -> bool {
        self.fields.contains(&Field::Timestamp)
    }

    /// Only a record of a share group has a `delivery_count`.
    pub fn line(
        &self,
        record: &ConsumerRecord,
        timestamp_type: &str,
        delivery_count: Option<u16>,
    ) -> Outcome<Vec<u8>> {
        let mut parts: Vec<Vec<u8>> = Vec::new();
        for field in &self.fields {
            parts.push(match field {
                Field::Timestamp => format!("{timestamp_type}:{}", record.timestamp.get()).into(),
                Field::Partition => format!("Partition:{}", record.partition).into(),
                Field::Offset => format!("Offset:{}", record.offset).into(),
                Field::Delivery => match delivery_count {
                    Some(count) => format!("Delivery:{count}").into(),
                    None => "Delivery:NOT_PRESENT".into(),
                },
                // Kafka's console consumers never have it.
                Field::Epoch => "Epoch:NOT_PRESENT".into(),
                Field::Headers if record.headers.is_empty() => "NO_HEADERS".into(),
                Field::Headers => self.headers(&record.headers)?,
                Field::Key => self.show(record.key.as_deref(), self.of_keys)?,
                Field::Value => self.show(record.value.as_deref(), self.of_values)?,
            });
        }

        let mut line = parts.join(self.between_fields.as_bytes());
        if !parts.is_empty() {
            line.extend(self.line_end.as_bytes());
        }
        Ok(line)
    }

    fn headers(&self, headers: &[Header]) -> Outcome<Vec<u8>> {
        let mut pairs = Vec::new();
        for header in headers {
            let value = self.show(header.value.as_deref(), self.of_headers)?;
            pairs.push([&header.key[..], &value[..]].join(&b':'));
        }
        Ok(pairs.join(self.between_headers.as_bytes()))
    }

    fn show(&self, bytes: Option<&[u8]>, deserializer: Option<Deserializer>) -> Outcome<Vec<u8>> {
        Ok(match (bytes, deserializer) {
            (None, _) => self.null.clone().into(),
            (Some(bytes), None) => bytes.to_vec(),
            (Some(bytes), Some(read)) => read(bytes)
                .ok_or("its size does not fit the deserializer")?
                .into(),
        })
    }
}

fn deserializer(class: &str) -> Outcome<Option<Deserializer>> {
    let name = class.trim_start_matches("org.apache.kafka.common.serialization.");
    let read: Deserializer = match name.trim_end_matches("Deserializer") {
        "" => return Ok(None),
        "String" | "UUID" => |bytes| Some(String::from_utf8_lossy(bytes).into_owned()),
        "Short" => |bytes| Some(i16::from_be_bytes(bytes.try_into().ok()?).to_string()),
        "Integer" => |bytes| Some(i32::from_be_bytes(bytes.try_into().ok()?).to_string()),
        "Long" => |bytes| Some(i64::from_be_bytes(bytes.try_into().ok()?).to_string()),
        "Float" => |bytes| Some(Float(f32::from_be_bytes(bytes.try_into().ok()?)).to_string()),
        "Double" => |bytes| Some(Float(f64::from_be_bytes(bytes.try_into().ok()?)).to_string()),
        _ => return Err(format!("{class} is not supported; see `milena consume --help`").into()),
    };
    Ok(Some(read))
}
