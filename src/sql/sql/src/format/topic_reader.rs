//! Reads the records of a topic that no statement has defined.
//!
//! Each value is read in its own format: with its schema if it has a schema id, and otherwise as
//! JSON. One that does not parse still gives a row, so every query of the topic sees the same rows,
//! whichever fields it names.

use std::borrow::Cow;

use milena_client::registry::RecordPart;
use milena_client::{Header, TopicName};
use milena_schema::SchemaId;
use milena_sql_core::Value;

use super::json_read::{BytesAs, Parsed, Parser, Wanted};
use super::reader::untyped;
use super::{Format, KnownSchemas, Unread};

/// The schema id of a value, and its bytes without that. No registry gives out the id 0.
#[inline]
pub fn schema_id<'a>(value: &'a [u8], headers: &[Header]) -> Option<(SchemaId, Cow<'a, [u8]>)> {
    // This only saves time.
    if headers.is_empty() && value.starts_with(b"{") {
        return None;
    }

    RecordPart::Value
        .split(value, headers)
        .filter(|(id, _)| *id != SchemaId::Id(0))
}

/// Reads some columns of a topic.
#[derive(Clone)]
pub struct TopicReader {
    pub name: TopicName,
    /// What most of the sampled values have.
    pub format: Format,
    /// The slot of `ROWKEY`, if it is read.
    pub key: Option<usize>,
    pub has_number_keys: bool,
    /// The slot of `ROWVAL`, if it is read.
    pub whole_value: Option<usize>,
    pub fields: Vec<Wanted>,
}

/// A value as JSON.
struct Decoded<'a> {
    json: Cow<'a, [u8]>,
    bytes_as: BytesAs,
}

impl TopicReader {
    /// Fills slots that are NULL. If the record does not parse, it leaves the fields NULL and
    /// returns the reason. It fails only for a schema that is not known yet.
    #[inline]
    pub fn read(
        &self,
        key: Option<&[u8]>,
        value: &[u8],
        headers: &[Header],
        known: &KnownSchemas,
        row: &mut [Value],
    ) -> Result<Option<Box<str>>, Unread> {
        let mut problem = None;
        if let Some((slot, key)) = self.key.zip(key) {
            match self.read_key(key, known) {
                Ok(key) => row[slot] = key,
                Err(Unread::Invalid(why)) => problem = Some(why),
                Err(unknown_schema) => return Err(unknown_schema),
            }
        }

        if self.fields.is_empty() && self.whole_value.is_none() {
            return Ok(problem);
        }

        // A topic whose values have no fields shows each value as a whole.
        if self.format == Format::None
            && let Some(slot) = self.whole_value
        {
            row[slot] = match untyped(value, known) {
                Err(Unread::Invalid(_)) => as_string(value),
                read => read?,
            };
            return Ok(problem);
        }

        let decoded = match self.decode(value, headers, known) {
            Ok(decoded) => Ok(decoded),
            Err(Unread::Invalid(why)) => Err(why),
            Err(unknown_schema) => return Err(unknown_schema),
        };

        if let Some(slot) = self.whole_value {
            row[slot] = as_string(decoded.as_ref().map_or(value, |decoded| &*decoded.json));
        }

        if !self.fields.is_empty()
            && let Err(why) = decoded.and_then(|decoded| self.read_fields(&decoded, row))
        {
            // The first fields of a truncated record have been read by now.
            for field in &self.fields {
                row[field.slot] = Value::Null;
            }
            problem = Some(why);
        }

        Ok(problem)
    }

    fn read_key(&self, key: &[u8], known: &KnownSchemas) -> Result<Value, Unread> {
        if !self.has_number_keys {
            return untyped(key, known);
        }

        match key.try_into() {
            Ok(bytes) => Ok(Value::BigInt(i64::from_be_bytes(bytes))),
            Err(_) => Err(Unread::Invalid(
                "its key is not a number of 8 bytes, as the others are".into(),
            )),
        }
    }

    #[inline]
    fn decode<'a>(
        &self,
        value: &'a [u8],
        headers: &[Header],
        known: &KnownSchemas,
    ) -> Result<Decoded<'a>, Unread> {
        let Some((id, payload)) = schema_id(value, headers) else {
            return Ok(Decoded {
                json: Cow::Borrowed(value),
                bytes_as: BytesAs::Base64,
            });
        };

        // A JSON topic needs no registry, even if some of its values start as a schema id does.
        if self.format == Format::Json {
            return Ok(Decoded {
                json: payload,
                bytes_as: BytesAs::Base64,
            });
        }

        let schema = known.get(&id).ok_or(Unread::NeedsSchema(id))?;
        let schema = schema
            .as_ref()
            .map_err(|why| Unread::Invalid(why.clone()))?;
        let format = Format::of_schema(schema);
        if format == Format::JsonSr {
            return Ok(Decoded {
                json: payload,
                bytes_as: BytesAs::Base64,
            });
        }

        let json = schema
            .decode(&payload)
            .map_err(|error| Unread::Invalid(error.to_string().into()))?;
        Ok(Decoded {
            json: Cow::Owned(json.into_bytes()),
            bytes_as: BytesAs::of(format),
        })
    }

    #[inline]
    fn read_fields(&self, decoded: &Decoded<'_>, row: &mut [Value]) -> Parsed<()> {
        let mut parser = Parser::with_bytes_as(&decoded.json, decoded.bytes_as);
        parser.fields(&self.fields, row)?;
        parser.end()
    }
}

/// Text as it is. Other bytes are written with escapes such as `\xff`.
fn as_string(bytes: &[u8]) -> Value {
    match str::from_utf8(bytes) {
        Ok(text) => Value::string(text),
        Err(_) => Value::string(bytes.escape_ascii().to_string()),
    }
}
