//! Reads the records of a topic that no statement has defined.
//!
//! Each value is read in its own format: with its schema if it has a schema id, and otherwise as
//! JSON. One that does not parse still gives a row, so every query of the topic sees the same rows,
//! whichever fields it names.

use std::borrow::Cow;

use milena_client::registry::RecordPart;
use milena_client::{Header, TopicName};
use milena_schema::{Form, SchemaId};
use milena_sql_core::Value;

use crate::content::{Content, Layer, find_member};
use crate::json_read::{Parser, Wanted};
use crate::layout::Layouts;
use crate::reader::untyped;
use crate::{Format, KnownSchemas, Unread};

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
    /// Whether a field may be in an inner [`Layer`].
    pub has_layers: bool,
    /// Whether the outermost fields of the type ANY have their decimals as they are stored.
    pub keeps_decimals: bool,
    pub layouts: Layouts,
}

impl TopicReader {
    /// Fills slots that are NULL. What does not parse stays NULL, and the result says so in a clause
    /// about the record. It fails only for a schema that is not known yet.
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
                Err(Unread::Invalid(why)) => problem = Some(unparsed(&why)),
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

        if let Some(slot) = self.whole_value {
            row[slot] = match self.decode(value, headers, known, Form::Lossless) {
                Ok(decoded) => as_string(&decoded.json),
                Err(Unread::Invalid(_)) => as_string(value),
                Err(unknown_schema) => return Err(unknown_schema),
            };
        }

        // This only saves time.
        if !self.has_layers && !self.fields.is_empty() && schema_id(value, headers).is_none() {
            let mut parser = Parser::new(value);
            if parser.fields(&self.fields, row).is_ok() && parser.end().is_ok() {
                return Ok(problem);
            }
        }

        if !self.fields.is_empty() {
            let of_fields = match self.decode(value, headers, known, Form::Columns) {
                Ok(decoded) => self.read_fields(&decoded, row),
                // The other form shows a malformed field as bytes.
                Err(Unread::Invalid(why)) => {
                    match self.decode(value, headers, known, Form::Lossless) {
                        Ok(decoded) => self.read_fields(&decoded, row),
                        Err(_) => Some(unparsed(&why)),
                    }
                }
                Err(unknown_schema) => return Err(unknown_schema),
            };
            problem = of_fields.or(problem);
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
        form: Form,
    ) -> Result<Content<'a>, Unread> {
        let Some((id, payload)) = schema_id(value, headers) else {
            return Ok(Content::plain(value, &self.layouts));
        };

        // A JSON topic needs no registry, even if some of its values start as a schema id does.
        if self.format == Format::Json {
            return Ok(Content::plain(payload, &self.layouts));
        }

        let schema = known.get(&id).ok_or(Unread::NeedsSchema(id))?;
        let schema = schema
            .as_ref()
            .map_err(|why| Unread::Invalid(why.clone()))?;
        Ok(Content::with_schema(schema, payload, form, &self.layouts)?)
    }

    fn read_fields(&self, content: &Content<'_>, row: &mut [Value]) -> Option<Box<str>> {
        let mut parser = content.parser_at(0);
        parser.converts_decimals = !self.keeps_decimals;
        if !self.has_layers && parser.fields(&self.fields, row).is_ok() && parser.end().is_ok() {
            return content.warning.as_deref().map(partly_parsed);
        }

        // A truncated record has no fields.
        for field in &self.fields {
            row[field.slot] = Value::Null;
        }
        let members = match content.members() {
            Ok(members) => members,
            Err(why) => return Some(unparsed(&why)),
        };

        // A value that does not fit its column hides no other.
        let mut problem = None;
        for Wanted { name, ty, slot } in &self.fields {
            let Some((layer, start)) = find_member(&content.json, &members, name, true) else {
                continue;
            };
            let mut parser = content.parser_at(start);
            parser.converts_decimals = !self.keeps_decimals || layer != Layer::Outer;
            match parser.value(ty) {
                Ok(value) => row[*slot] = value,
                Err(why) => _ = problem.get_or_insert_with(|| format!("{name}: {why}")),
            }
        }
        problem
            .as_deref()
            .or(content.warning.as_deref())
            .map(partly_parsed)
    }
}

fn unparsed(why: &str) -> Box<str> {
    format!("does not parse, so its fields are NULL (ROWVAL shows it): {why}").into()
}

fn partly_parsed(why: &str) -> Box<str> {
    format!("has a field that does not parse (ROWVAL shows it): {why}").into()
}

/// Text as it is. Other bytes are written with escapes such as `\xff`.
fn as_string(bytes: &[u8]) -> Value {
    match str::from_utf8(bytes) {
        Ok(text) => Value::string(text),
        Err(_) => Value::string(bytes.escape_ascii().to_string()),
    }
}
