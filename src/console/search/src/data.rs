//! A key or value as a person reads it, and the search for text in it. Pure.

use std::borrow::Cow;

use milena_client::Record;
use milena_records::to_hex;
use milena_schema::{Form, Schema};
use milena_sql_formats::{Content, Layouts};
use milena_text::json::{Json, Syntax};

/// How deep a search looks into JSON that is itself in a JSON string.
const QUOTING_LEVELS_MAX: usize = 3;

/// A record with its key and value as text.
pub struct Decoded<'a> {
    /// As it was read.
    pub record: &'a Record,
    /// `None` for null.
    pub key: Option<Data<'a>>,
    /// `None` for a tombstone.
    pub value: Option<Data<'a>>,
}

/// A key, a value, or the value of a header.
pub struct Data<'a> {
    /// As they were read.
    pub bytes: &'a [u8],
    /// What they stand for.
    pub shown: Shown<'a>,
    pub(crate) encoded: Option<Encoded<'a>>,
    pub(crate) layouts: Layouts,
}

/// What matters to people in a record of Connect.
#[derive(Default)]
pub struct Nested {
    /// The JSON without the schema that the record contains.
    pub payload: Option<String>,
    /// The `op` of a change event, and its row as JSON.
    pub change: Option<(String, String)>,
}

/// Data with a schema. It is decoded a second time for a filter, or for its dates.
pub(crate) struct Encoded<'a> {
    pub schema: Schema,
    pub payload: Cow<'a, [u8]>,
}

impl Encoded<'_> {
    /// The full name of its Protobuf message.
    pub fn message(&self) -> Option<String> {
        let message = self.schema.message(&mut &self.payload[..]).ok()?;
        Some(message.full_name().to_owned())
    }
}

/// The text of [`Data`], by where it comes from.
pub enum Shown<'a> {
    /// The bytes are text.
    Text(&'a str),
    /// The digits of bytes that are no text.
    Hex(String),
    /// The bytes name a schema of the registry.
    Schema(milena_records::Decoded),
    /// The result of a [`Decoding`](crate::Decoding). It may not tell the exact bytes.
    Chosen {
        /// The name of the decoding.
        decoding: &'static str,
        /// A string without quotes, or JSON.
        text: String,
        /// Whether `text` is JSON.
        is_json: bool,
    },
}

impl<'a> Data<'a> {
    pub(crate) fn new(bytes: &'a [u8], shown: Shown<'a>) -> Data<'a> {
        Data {
            bytes,
            shown,
            encoded: None,
            layouts: Layouts::default(),
        }
    }

    /// `bytes` without a schema.
    pub fn plain(bytes: &'a [u8]) -> Data<'a> {
        let is_binary = |byte: &u8| *byte < b' ' && !b"\t\n\r".contains(byte);
        let shown = match std::str::from_utf8(bytes) {
            Ok(text) if !bytes.iter().any(is_binary) => Shown::Text(text),
            _ => Shown::Hex(to_hex(bytes)),
        };
        Data::new(bytes, shown)
    }

    /// The text. Avro's dates and times are numbers in it, so that it can be encoded again.
    pub fn text(&self) -> &str {
        match &self.shown {
            Shown::Text(text) => text,
            Shown::Hex(text) | Shown::Chosen { text, .. } => text,
            Shown::Schema(decoded) => &decoded.json,
        }
    }

    /// The text with dates and times in ISO 8601 and decimals as numbers, if its schema has any.
    pub fn text_with_dates(&self) -> Option<String> {
        // A search asks this of every record, and most schemas have no such types.
        let is_promising = match &self.encoded {
            Some(encoded) => self
                .layouts
                .may_have_marks(&encoded.schema, encoded.message().as_deref()),
            None => matches!(self.shown, Shown::Text(_)),
        };
        if is_promising {
            self.content().readable()
        } else {
            None
        }
    }

    /// The parts of a record of Connect. `text` is [`Data::text_with_dates`], or else the text.
    pub fn nested(&self, text: &str) -> Nested {
        // The decoder `text` is the way to see such a record whole.
        if matches!(self.shown, Shown::Chosen { .. }) {
            return Nested::default();
        }

        let content = Content::plain(text.as_bytes(), &self.layouts);
        let owned = |json: &[u8]| String::from_utf8_lossy(json).into_owned();
        Nested {
            payload: content.payload().map(owned),
            change: content
                .change()
                .map(|[op, row]| (owned(op).trim_matches('"').to_owned(), owned(row))),
        }
    }

    pub(crate) fn content(&self) -> Content<'_> {
        if let Some(Encoded { schema, payload }) = &self.encoded
            && let Ok(content) = Content::with_schema(
                schema,
                Cow::Borrowed(&payload[..]),
                Form::Columns,
                &self.layouts,
            )
        {
            return content;
        }

        let json = match self.shown {
            Shown::Hex(_) => self.bytes,
            _ => self.text().trim_start_matches('\u{feff}').as_bytes(),
        };
        Content::plain(json, &self.layouts)
    }

    /// The JSON and its schema, if that is one of the registry.
    pub fn with_schema(&self) -> Option<&milena_records::Decoded> {
        match &self.shown {
            Shown::Schema(decoded) => Some(decoded),
            _ => None,
        }
    }

    /// A string with a schema is shown in quotes, which a user may leave out.
    pub fn is(&self, wanted: &str) -> bool {
        self.bytes == wanted.as_bytes()
            || any_spelling(self.text(), |text| {
                let unquoted = text.strip_prefix('"').and_then(|it| it.strip_suffix('"'));
                text == wanted || (self.with_schema().is_some() && unquoted == Some(wanted))
            })
    }

    /// Binary data matches by its digits, and by the words in it.
    pub fn contains(&self, wanted: &str) -> bool {
        let has_wanted = |text: &str| text.contains(wanted);
        let is_binary = matches!(self.shown, Shown::Hex(_));
        any_spelling(self.text(), has_wanted)
            || (is_binary && any_spelling(&String::from_utf8_lossy(self.bytes), has_wanted))
            || self.text_with_dates().is_some_and(|text| has_wanted(&text))
    }
}

/// Whether `text` matches as it is, or without JSON's escapes: many writers spell `ü` as `\u00fc`.
pub fn any_spelling(text: &str, matches: impl Fn(&str) -> bool) -> bool {
    let matches_unescaped = |levels| matches(&unescaped(text, levels));
    matches(text) || (text.contains('\\') && (1..=QUOTING_LEVELS_MAX).any(matches_unescaped))
}

/// `text` with the content of each JSON string in place of its spelling.
fn unescaped(mut text: &str, levels: usize) -> String {
    let mut plain = String::with_capacity(text.len());
    while levels > 0
        && let Some(start) = text.find('"')
        && let Ok((Json::String(content), rest)) =
            Json::parse_first(&text[start..], Syntax::Lenient, 1)
    {
        plain += &text[..=start];
        plain += &unescaped(&content, levels - 1);
        plain.push('"');
        text = rest;
    }
    plain + text
}
