//! Reads a key or value into the columns of a row.

use std::collections::BTreeMap;

use milena_client::Header;
use milena_client::registry::RecordPart;
use milena_schema::{Decoded, Form, Schema, SchemaId};
use milena_sql_core::{SqlType, Value};

use crate::content::{Content, may_be_envelope};
use crate::error::Result;
use crate::json_read::{BytesAs, Meaning, Parser, Wanted, from_text};
use crate::layout::Layouts;
use crate::{Format, Part, plain};

/// The schemas that a reader has fetched, or why the registry has none.
pub type KnownSchemas = BTreeMap<SchemaId, Result<Schema, Box<str>>>;

/// Why a record was not read.
#[derive(Debug)]
pub enum Unread {
    /// It can be read once this schema is known.
    NeedsSchema(SchemaId),
    Invalid(Box<str>),
}

impl From<Box<str>> for Unread {
    fn from(why: Box<str>) -> Unread {
        Unread::Invalid(why)
    }
}

fn invalid(why: impl ToString) -> Unread {
    Unread::Invalid(why.to_string().into())
}

/// The payload as JSON, and the format of its schema.
pub fn decode(
    known: &KnownSchemas,
    id: SchemaId,
    payload: &[u8],
    form: Form,
) -> Result<(Decoded, Format), Unread> {
    let schema = known
        .get(&id)
        .ok_or(Unread::NeedsSchema(id))?
        .as_ref()
        .map_err(invalid)?;
    let decoded = schema.decode_as(payload, form).map_err(invalid)?;
    Ok((decoded, Format::of_schema(schema)))
}

/// A key or value without a schema as text for people, with the name of its format.
pub fn as_text(bytes: &[u8]) -> (&'static str, String) {
    if let Ok(text) = str::from_utf8(bytes)
        && !text.contains(is_binary)
    {
        let is_json = text.starts_with(['{', '[']) && Parser::new(bytes).skip().is_ok();
        let format = if is_json { "JSON" } else { "KAFKA_STRING" };
        return (format, text.to_owned());
    }

    if let Ok(four) = bytes.try_into() {
        ("KAFKA_INT", i32::from_be_bytes(four).to_string())
    } else if let Ok(eight) = bytes.try_into() {
        ("KAFKA_BIGINT", i64::from_be_bytes(eight).to_string())
    } else {
        ("BYTES", bytes.escape_ascii().to_string())
    }
}

/// Reads some columns of a key or value.
#[derive(Clone, Debug)]
pub struct Reader {
    part: Part,
    is_bare: bool,
    wanted: Vec<Wanted>,
    /// For each wanted column, its position among all.
    positions: Vec<usize>,
    /// The schema of PROTOBUF_NOSR.
    schema: Option<Schema>,
    /// Whether the columns are those of the `payload`, if a record has a schema of Connect.
    reads_payload: bool,
    layouts: Layouts,
}

impl Reader {
    /// `slots` has the place in the row for each column, or `None` if it is not read.
    pub fn new(part: &Part, slots: impl IntoIterator<Item = Option<usize>>) -> Result<Reader> {
        let mut wanted = Vec::new();
        let mut positions = Vec::new();
        for (position, (field, slot)) in part.fields.iter().zip(slots).enumerate() {
            let Some(slot) = slot else { continue };
            wanted.push(Wanted {
                name: field.name.clone(),
                ty: field.ty.clone(),
                slot,
            });
            positions.push(position);
        }

        let schema = if part.encoding.format == Format::ProtobufNoSr {
            part.schema("")?
        } else {
            None
        };

        let is_of_envelope = |name: &str| {
            name.eq_ignore_ascii_case("schema") || name.eq_ignore_ascii_case("payload")
        };
        let reads_payload = match part.ty() {
            SqlType::Struct(fields) => !fields.iter().any(|field| is_of_envelope(&field.name)),
            // These can hold the whole record.
            SqlType::String | SqlType::Map(..) => false,
            _ => true,
        };

        Ok(Reader {
            reads_payload,
            layouts: Layouts::cached(),
            part: part.clone(),
            is_bare: part.is_bare(),
            wanted,
            positions,
            schema,
        })
    }

    /// Fills slots that are NULL. Returns false if the text is JSON's `null`.
    #[inline]
    pub fn read(
        &self,
        bytes: &[u8],
        headers: &[Header],
        known: &KnownSchemas,
        row: &mut [Value],
    ) -> Result<bool, Unread> {
        match self.part.encoding.format {
            _ if self.wanted.is_empty() => Ok(true),
            // As in ksqlDB, both formats read JSON with and without a schema id.
            Format::Json | Format::JsonSr => {
                let json = SchemaId::split(bytes).map_or(bytes, |(_, payload)| payload);
                if may_be_envelope(json) {
                    return self.read_envelope(json, row);
                }
                self.read_json(Parser::new(json), row)
            }
            _ => self.read_other(bytes, headers, known, row),
        }
    }

    fn read_envelope(&self, json: &[u8], row: &mut [Value]) -> Result<bool, Unread> {
        let content = Content::plain(json, &self.layouts);
        let place = match &content.envelope {
            Some(envelope) if self.reads_payload => envelope.payload.clone(),
            _ => 0..json.len(),
        };
        let parser = Parser::new(&json[place.clone()]).with_marks(&content.marks, place.start);
        self.read_json(parser, row)
    }

    fn read_other(
        &self,
        bytes: &[u8],
        headers: &[Header],
        known: &KnownSchemas,
        row: &mut [Value],
    ) -> Result<bool, Unread> {
        if let Some(schema) = &self.schema {
            // The 0 stands for the message indexes, and selects the first message.
            let decoded = schema
                .decode_as(&[&[0], bytes].concat(), Form::Columns)
                .map_err(invalid)?;
            return self.read_json(Parser::new(decoded.json.as_bytes()), row);
        }

        match self.part.encoding.format {
            Format::Kafka => {
                row[self.wanted[0].slot] = plain::read_kafka(bytes, &self.wanted[0].ty)?
            }
            // Only a topic that is queried without a definition has a column of no format.
            Format::None => row[self.wanted[0].slot] = untyped(bytes, known)?,
            Format::Delimited => {
                let fields = plain::split(
                    &String::from_utf8_lossy(bytes),
                    self.part.encoding.delimiter,
                )?;

                if fields.len() != self.part.fields.len() {
                    return Err(invalid(format!(
                        "it has {} fields, not {}",
                        fields.len(),
                        self.part.fields.len()
                    )));
                }

                for (wanted, &position) in self.wanted.iter().zip(&self.positions) {
                    let text = &fields[position];
                    if !text.is_empty() {
                        row[wanted.slot] = from_text(text, &wanted.ty, BytesAs::Base64)?;
                    }
                }
            }
            _ => {
                let part = if self.part.is_key {
                    RecordPart::Key
                } else {
                    RecordPart::Value
                };
                let (id, payload) = part
                    .split(bytes, headers)
                    .ok_or_else(|| invalid("it has no schema id"))?;
                let (decoded, format) = decode(known, id, &payload, Form::Columns)?;
                let parser = Parser::with_bytes_as(decoded.json.as_bytes(), BytesAs::of(format));
                let marks = Meaning::of_avro(decoded.times);
                return self.read_json(parser.with_marks(&marks, 0), row);
            }
        }

        Ok(true)
    }

    #[inline]
    fn read_json(&self, mut parser: Parser, row: &mut [Value]) -> Result<bool, Unread> {
        let is_null = parser.peek() == b'n';
        if is_null {
            parser.skip()?;
        } else if self.is_bare {
            let only = &self.wanted[0];
            row[only.slot] = parser.value(&only.ty)?;
        } else {
            parser.fields(&self.wanted, row)?;
        }

        parser.end()?;
        Ok(!is_null)
    }
}

/// Text as it is; numbers and records with a schema as what they hold.
pub(super) fn untyped(bytes: &[u8], known: &KnownSchemas) -> Result<Value, Unread> {
    if let Some((id @ SchemaId::Id(1..), payload)) = SchemaId::split(bytes) {
        match decode(known, id, payload, Form::Columns) {
            Ok((decoded, _)) => {
                return Ok(Parser::new(decoded.json.as_bytes()).value(&SqlType::Any)?);
            }
            Err(Unread::Invalid(_)) => {}
            Err(unknown_schema) => return Err(unknown_schema),
        }
    }

    Ok(plain_value(bytes))
}

/// A key, value or header without a schema. Binary data of 4 or 8 bytes is a number. Text stays as
/// it is, also with control characters. Other bytes are written with escapes such as `\xff`.
pub fn plain_value(bytes: &[u8]) -> Value {
    let text = str::from_utf8(bytes)
        .ok()
        .filter(|text| !text.starts_with('\0'));
    let may_be_number =
        || text.is_none_or(|text| text.contains(is_binary) && !text.starts_with("\x1b["));

    if let Ok(four) = bytes.try_into()
        && may_be_number()
    {
        Value::BigInt(i32::from_be_bytes(four).into())
    } else if let Ok(eight) = bytes.try_into()
        && may_be_number()
    {
        Value::BigInt(i64::from_be_bytes(eight))
    } else if let Some(text) = text {
        Value::string(text)
    } else {
        Value::string(bytes.escape_ascii().to_string())
    }
}

fn is_binary(character: char) -> bool {
    character.is_control() && !character.is_whitespace()
}
