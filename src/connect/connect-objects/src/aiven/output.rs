//! The parts of a record that `format.output.fields` selects, as one line or one struct. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use milena_connect_api::{
    Config, Data, Error, Field, Header, Problem, Result, Schema, SinkRecord, Type, Value,
};
use milena_connect_convert::PlainJson;
use milena_text::date::iso::format_timestamp;
use milena_text::json::Quoted;

use super::keys::{FIELDS, TYPE};
use crate::keys::{invalid, is, text};
use crate::partitioner::timestamp_of;

/// In the order in which the original writes them as JSON.
const PARTS: [(Part, &str); 5] = [
    (Part::Headers, "headers"),
    (Part::Offset, "offset"),
    (Part::Value, "value"),
    (Part::Key, "key"),
    (Part::Timestamp, "timestamp"),
];

pub struct Output {
    parts: Vec<(Part, &'static str)>,
    has_envelope: bool,
    kind: Kind,
}

#[derive(Clone, Copy, PartialEq)]
enum Part {
    Key,
    Value,
    Offset,
    Timestamp,
    Headers,
}

enum Kind {
    Csv {
        encodes_value: bool,
    },
    Json,
    /// For Avro and Parquet, with the name of the envelope.
    Struct(String),
}

impl Output {
    pub fn read(config: &Config) -> std::result::Result<Output, Problem> {
        let refuse = |reason| invalid(config, FIELDS, reason);

        let mut parts = Vec::new();
        for name in config.list(FIELDS) {
            match PARTS
                .iter()
                .find(|(_, known)| known.eq_ignore_ascii_case(name))
            {
                Some(part) if !parts.contains(part) => parts.push(*part),
                _ => {
                    return Err(refuse(
                        "The fields are key, value, offset, timestamp and headers, each once",
                    ));
                }
            }
        }

        let has_envelope = config.flag("format.output.envelope");
        if parts.is_empty() || (!has_envelope && parts.len() > 1) {
            return Err(refuse(
                "It needs one field, or several with format.output.envelope=true",
            ));
        }

        let kind = match text(config, TYPE).to_ascii_lowercase().as_str() {
            "csv" => Kind::Csv {
                encodes_value: is(config, "format.output.fields.value.encoding", "base64"),
            },
            "json" | "jsonl" => Kind::Json,
            format => Kind::Struct(format!("io.aiven.{format}.output.schema.connector_records")),
        };
        Ok(Output {
            parts,
            has_envelope,
            kind,
        })
    }

    /// What the format gets for `record`.
    pub fn data(&self, record: &SinkRecord, json: &mut PlainJson) -> Result<Data> {
        let line = match &self.kind {
            Kind::Struct(name) => return self.as_struct(name, record),
            Kind::Json => self.as_json(record, json)?,
            Kind::Csv { encodes_value } => {
                let mut cells = Vec::new();
                for (part, _) in &self.parts {
                    cells.push(csv_cell(*part, record, *encodes_value)?);
                }
                cells.join(&b',')
            }
        };
        Ok(Data::schemaless(Value::Bytes(line.into())))
    }

    fn as_json(&self, record: &SinkRecord, json: &mut PlainJson) -> Result<Vec<u8>> {
        let mut members = Vec::new();
        for (part, name) in PARTS.iter().filter(|part| self.parts.contains(part)) {
            let value = json_member(*part, record, json)?;
            if !self.has_envelope {
                return Ok(value.into_bytes());
            }
            members.push(format!(r#""{name}":{value}"#));
        }
        Ok(format!("{{{}}}", members.join(",")).into_bytes())
    }

    fn as_struct(&self, envelope: &str, record: &SinkRecord) -> Result<Data> {
        let mut fields = Vec::new();
        let mut values = Vec::new();
        for (part, name) in &self.parts {
            let Data { schema, value } = typed(*part, record)?;
            let schema = schema.ok_or_else(|| {
                Error::Data(format!("Avro and Parquet need a schema for the {name}"))
            })?;

            // What may be null cannot be a row itself, and stays in the envelope.
            let is_unwrapped = !self.has_envelope && !schema.optional;
            match (&schema.kind, value) {
                (Type::Struct(_), value) if is_unwrapped => return Ok(Data::new(&schema, value)),
                (Type::Map(_, of_values), Value::Map(entries)) if is_unwrapped => {
                    for (key, value) in entries {
                        let Value::String(key) = key else {
                            return Err(Error::Data(
                                "a map needs string keys to be a row".to_owned(),
                            ));
                        };
                        fields.push(Field::new(key, of_values.clone()));
                        values.push(value);
                    }
                }
                (_, value) => {
                    fields.push(Field::new(*name, schema));
                    values.push(value);
                }
            }
        }

        let schema = Schema::new(Type::Struct(fields)).named(envelope);
        Ok(with_schema(schema, Value::Struct(values)))
    }
}

fn csv_cell(part: Part, sink_record: &SinkRecord, encodes_value: bool) -> Result<Vec<u8>> {
    let SinkRecord { record, origin } = sink_record;
    let cell = match part {
        Part::Key => BASE64_STANDARD.encode(bytes_of(&record.key, "key")?),
        Part::Value if encodes_value => BASE64_STANDARD.encode(bytes_of(&record.value, "value")?),
        Part::Value => return Ok(bytes_of(&record.value, "value")?.to_vec()),
        Part::Offset => origin.offset.to_string(),
        Part::Timestamp => record
            .timestamp
            .map_or(String::new(), |time| time.to_string()),
        Part::Headers => {
            let mut cell = String::new();
            for header in record.headers.iter() {
                let name = BASE64_STANDARD.encode(&header.name);
                let value = BASE64_STANDARD.encode(bytes_of(&header.value, "header")?);
                cell += &format!("{name}:{value};");
            }
            cell
        }
    };
    Ok(cell.into_bytes())
}

fn bytes_of<'a>(data: &'a Data, converter: &str) -> Result<&'a [u8]> {
    match &data.value {
        Value::Null => Ok(&[]),
        Value::Bytes(bytes) => Ok(bytes),
        Value::String(text) => Ok(text.as_bytes()),
        _ => Err(Error::Data(format!(
            "CSV needs bytes; set {converter}.converter to the ByteArrayConverter"
        ))),
    }
}

fn json_member(part: Part, sink_record: &SinkRecord, json: &mut PlainJson) -> Result<String> {
    let SinkRecord { record, origin } = sink_record;
    let mut text_of = |data: &Data| -> Result<String> {
        let mut text = Vec::new();
        json.write(data.schema.as_ref(), &data.value, &mut text)?;
        Ok(String::from_utf8(text).expect("JSON is UTF-8"))
    };

    Ok(match part {
        Part::Key => text_of(&record.key)?,
        Part::Value => text_of(&record.value)?,
        Part::Offset => origin.offset.to_string(),
        Part::Timestamp if record.timestamp.is_none() => "null".to_owned(),
        Part::Timestamp => {
            // Java leaves out a fraction of zero.
            let time = format_timestamp(timestamp_of(sink_record)?);
            format!(r#""{}Z""#, time.trim_end_matches(".000"))
        }
        Part::Headers => {
            let mut headers = Vec::new();
            for Header { name, value } in record.headers.iter() {
                let value = text_of(value)?;
                headers.push(format!(r#"{{"key":{},"value":{value}}}"#, Quoted(name)));
            }
            format!("[{}]", headers.join(","))
        }
    })
}

fn typed(part: Part, sink_record: &SinkRecord) -> Result<Data> {
    let SinkRecord { record, origin } = sink_record;
    let long = |number| with_schema(Schema::new(Type::Int64), Value::Int64(number));
    Ok(match part {
        Part::Key => record.key.clone(),
        Part::Value => record.value.clone(),
        Part::Offset => long(origin.offset),
        Part::Timestamp => long(timestamp_of(sink_record)?),
        Part::Headers => header_map(&record.headers)?,
    })
}

fn header_map(headers: &[Header]) -> Result<Data> {
    let of_names = Arc::new(Schema::new(Type::String));
    let of_values = headers
        .iter()
        .find_map(|header| header.value.schema.as_deref());
    let of_values = of_values.unwrap_or(&of_names).clone().or_null();

    // As in the original, the last header of a name wins.
    let mut by_name = BTreeMap::new();
    for Header { name, value } in headers {
        if value
            .schema
            .as_ref()
            .is_some_and(|own| own.kind != of_values.kind)
        {
            let message = "the headers differ in type; set header.converter to the StringConverter";
            return Err(Error::Data(message.to_owned()));
        }
        by_name.insert(name.clone(), value.value.clone());
    }

    let entries = by_name
        .into_iter()
        .map(|(name, value)| (Value::String(name), value));
    let schema = Schema::new(Type::Map(of_names, Arc::new(of_values)));
    Ok(with_schema(schema, Value::Map(entries.collect())))
}

fn with_schema(schema: Schema, value: Value) -> Data {
    Data::new(&Arc::new(schema), value)
}
