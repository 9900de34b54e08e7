//! Turns keys and values into text: JSON if they name a schema, else UTF-8 or hexadecimal digits.

use milena_client::Record;
use milena_client::registry::{RecordPart, Registry, RegistryError};
use milena_records::to_hex;
use milena_text::json::{Json, Syntax};
use milena_types::TopicPartition;

const UNUSABLE_IDS_MAX: usize = 100;
const WARNINGS_MAX: usize = 20;
/// How deep a search looks into JSON that is itself in a JSON string.
const QUOTING_LEVELS_MAX: usize = 3;

pub struct Decoded<'a> {
    pub record: &'a Record,
    pub key: Option<Data<'a>>,
    pub value: Option<Data<'a>>,
}

pub struct Data<'a> {
    pub bytes: &'a [u8],
    pub shown: Shown<'a>,
}

pub enum Shown<'a> {
    Text(&'a str),
    Hex(String),
    Schema(milena_records::Decoded),
}

impl Data<'_> {
    /// `bytes` without a schema.
    pub fn plain(bytes: &[u8]) -> Data<'_> {
        let is_binary = |byte: &u8| *byte < b' ' && !b"\t\n\r".contains(byte);
        let shown = match std::str::from_utf8(bytes) {
            Ok(text) if !bytes.iter().any(is_binary) => Shown::Text(text),
            _ => Shown::Hex(to_hex(bytes)),
        };
        Data { bytes, shown }
    }

    pub fn text(&self) -> &str {
        match &self.shown {
            Shown::Text(text) => text,
            Shown::Hex(digits) => digits,
            Shown::Schema(decoded) => &decoded.json,
        }
    }

    pub fn with_schema(&self) -> Option<&milena_records::Decoded> {
        match &self.shown {
            Shown::Schema(decoded) => Some(decoded),
            _ => None,
        }
    }

    /// A string with a schema is shown in quotes, which a user may leave out.
    pub fn is(&self, wanted: &str) -> bool {
        any_spelling(self.text(), |text| {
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

/// Shows every record, also while the registry fails.
pub struct Decoder {
    schemas: Option<milena_records::Decoder>,
    /// As sentences.
    pub warnings: Vec<String>,
}

impl Decoder {
    pub fn new(registry: Option<Registry>) -> Decoder {
        Decoder {
            schemas: registry
                .map(|registry| milena_records::Decoder::new(registry, UNUSABLE_IDS_MAX)),
            warnings: Vec::new(),
        }
    }

    pub async fn decode<'a>(
        &mut self,
        partition: &TopicPartition,
        record: &'a Record,
    ) -> Decoded<'a> {
        Decoded {
            record,
            key: self.decode_part(partition, record, RecordPart::Key).await,
            value: self.decode_part(partition, record, RecordPart::Value).await,
        }
    }

    async fn decode_part<'a>(
        &mut self,
        partition: &TopicPartition,
        record: &'a Record,
        part: RecordPart,
    ) -> Option<Data<'a>> {
        let bytes = match part {
            RecordPart::Key => record.key.as_deref()?,
            RecordPart::Value => record.value.as_deref()?,
        };
        let Some(schemas) = &mut self.schemas else {
            return Some(Data::plain(bytes));
        };

        let decoded = schemas.decode(partition, record, part).await;
        for warning in schemas.take_warnings() {
            self.warn(warning);
        }

        match decoded {
            Ok(Some(decoded)) => {
                return Some(Data {
                    bytes,
                    shown: Shown::Schema(decoded),
                });
            }
            Ok(None) => {}
            Err(error) => {
                if matches!(error, RegistryError::Unavailable(_)) {
                    self.schemas = None;
                }
                self.warn(format!("data with a schema is not decoded: {error}"));
            }
        }
        Some(Data::plain(bytes))
    }

    fn warn(&mut self, mut clause: String) {
        if let Some(first_letter) = clause.get_mut(..1) {
            first_letter.make_ascii_uppercase();
        }
        if self.warnings.len() < WARNINGS_MAX {
            self.warnings.push(clause + ".");
        }
    }
}
