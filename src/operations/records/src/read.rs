//! Reads the line of a record. An error is a clause about the line, such as "it has no value".

use std::collections::BTreeSet;

use bytes::Bytes;
use milena_client::Header;
use milena_text::json::{self, Json, Reader, Syntax};
use milena_types::PartitionIndex;

use crate::hex::from_hex;

/// The 200 levels of a decoded value, and the line around it.
const DEPTH_MAX: usize = 201;

/// The number 7 does not tell whether it had four bytes or eight.
const CHOSEN_DECODER: &str = "a chosen decoder has replaced its bytes, so copy it without one";

/// What a line holds.
pub enum Line<'a> {
    /// A record.
    Record(Box<Fields<'a>>),
    /// The last line of a download says what the download lacks.
    Incomplete(String),
}

/// The fields of a record.
pub struct Fields<'a> {
    /// `null` if the line has none.
    pub key: Part<'a>,
    /// `null` for a tombstone.
    pub value: Part<'a>,
    /// In their order.
    pub headers: Vec<Header>,
    /// Not negative.
    pub partition: Option<PartitionIndex>,
    /// Milliseconds, or a time as a person writes it.
    pub timestamp: Option<Json<'a>>,
    /// Whether the record was read from a topic, and not typed.
    pub has_offset: bool,
    /// Whether the console has marked it as aborted or undecided.
    pub is_uncommitted: bool,
}

/// A key or a value.
pub struct Part<'a> {
    /// As the line has it.
    pub json: Json<'a>,
    /// Whether the line names its schema. Then `{"hex": …}` is a value like any other.
    pub is_decoded: bool,
    /// The number of that schema.
    pub schema_id: Option<i32>,
    /// The Protobuf message that the line names.
    pub message: Option<String>,
}

impl<'a> Part<'a> {
    /// A part about which nothing else is known.
    pub fn new(json: Json<'a>) -> Part<'a> {
        Part {
            json,
            is_decoded: false,
            schema_id: None,
            message: None,
        }
    }

    /// The member `name` of `line`.
    fn of(line: &Json<'a>, name: &str) -> Result<Part<'a>, String> {
        let json = line.get(name).unwrap_or(&Json::Null);

        // A download without `form=record` has the form of the console's pages.
        if line.get("header_count").is_some() && *json != Json::Null {
            return Part::of_page(json);
        }

        let beside = |suffix| line.get(&format!("{name}_{suffix}"));
        let schema = beside("schema_id").or(beside("schema_guid"));
        Ok(Part {
            json: json.clone(),
            is_decoded: line.get(name).is_some() && schema.is_some_and(|id| *id != Json::Null),
            schema_id: line.int(&format!("{name}_schema_id")),
            message: beside("message").and_then(Json::as_str).map(str::to_owned),
        })
    }

    fn of_page(data: &Json) -> Result<Part<'a>, String> {
        let text = data.text("text").filter(|_| !data.is_true("is_cut"));
        let text = text.ok_or("it has only a part of the record")?;
        let json = match data.text("format") {
            Some("schema") => parse_json(text.as_bytes())?.into_owned(),
            Some("hex") => Json::Object(vec![("hex".into(), text.into())]),
            Some("decoder") => return Err(CHOSEN_DECODER.to_owned()),
            _ => text.into(),
        };
        Ok(Part {
            json,
            is_decoded: data.text("format") == Some("schema"),
            schema_id: data.int("schema_id"),
            message: data.text("message").map(str::to_owned),
        })
    }

    /// Whether it stands for bytes that are no text: `{"hex": …}`, or a string that starts as a
    /// schema id does. Short encoded values are often valid UTF-8.
    pub fn is_binary(&self) -> bool {
        let has_id = self
            .json
            .as_str()
            .is_some_and(|text| text.starts_with('\0'));
        !self.is_decoded && (has_id || hex_digits(&self.json).is_some())
    }

    /// Its bytes without a schema.
    pub fn bytes(&self) -> Result<Option<Bytes>, String> {
        if self.is_decoded && hex_digits(&self.json).is_some() {
            return Ok(Some(self.json.to_string().into()));
        }
        bytes_of(&self.json)
    }
}

/// Parses any JSON text.
pub fn parse_json(text: &[u8]) -> Result<Json<'_>, String> {
    let text = str::from_utf8(text).map_err(|_| "it is not UTF-8, so save it as UTF-8")?;
    Json::parse(text, Syntax::Standard, DEPTH_MAX)
        .map_err(|error| format!("it is not one JSON value: {error}"))
}

/// Refuses a JSON text in which an object has two values for one key. Parsing keeps only the last.
pub fn refuse_repeated_keys(text: &[u8]) -> Result<(), String> {
    match repeated_key(&mut Reader::new(text, Syntax::Standard, DEPTH_MAX)) {
        Ok(Some(key)) => Err(format!(
            "`{key:.100}` occurs twice; keep its first or its second value"
        )),
        // Parsing reports other mistakes.
        Ok(None) | Err(_) => Ok(()),
    }
}

fn repeated_key(reader: &mut Reader) -> Result<Option<String>, json::Error> {
    let mut found = None;
    match reader.peek() {
        b'[' => {
            reader.open_array()?;
            while found.is_none() && reader.next_item()? {
                found = repeated_key(reader)?;
            }
        }
        b'{' => {
            let mut keys = BTreeSet::new();
            reader.open_object()?;
            while found.is_none()
                && let Some(key) = reader.next_key()?
            {
                found = match keys.replace(key) {
                    Some(key) => Some(String::from_utf8_lossy(&key).into_owned()),
                    None => repeated_key(reader)?,
                };
            }
        }
        _ => reader.skip()?,
    }
    Ok(found)
}

/// Parses a line. The error for JSON that is not a record ends with `advice`.
pub fn parse_line<'a>(text: &'a [u8], advice: &str) -> Result<Line<'a>, String> {
    let line = parse_json(text)?;
    refuse_repeated_keys(text)?;
    let Json::Object(members) = &line else {
        return Err(format!("it is not an object, so {advice}"));
    };
    if members.len() == 1
        && let Some(reason) = line.text("incomplete")
    {
        return Ok(Line::Incomplete(reason.to_owned()));
    }

    let mut headers = Vec::new();
    let mut partition = None;
    let mut timestamp = None;
    for (name, json) in members {
        match (&**name, json) {
            ("headers" | "partition" | "timestamp", Json::Null) => {}
            ("headers", _) => headers = parse_headers(json)?,
            ("partition", _) => match json.to_string().parse() {
                Ok(index @ 0..) => partition = Some(PartitionIndex(index)),
                _ => return Err("the partition must be a number from 0".to_owned()),
            },
            // A record without a timestamp has -1.
            ("timestamp", Json::Number(digits)) if digits == "-1" => {}
            ("timestamp", _) => timestamp = Some(json.clone()),
            ("key" | "key_schema_id" | "key_schema_guid" | "key_message", _) => {}
            ("value" | "value_schema_id" | "value_schema_guid" | "value_message", _) => {}
            // These say where a copied record came from.
            ("topic" | "offset" | "delivery_count" | "header_count", _) => {}
            ("transaction" | "is_dead_letter", _) if line.get("header_count").is_some() => {}
            ("key_decoder" | "value_decoder", _) => return Err(CHOSEN_DECODER.to_owned()),
            _ => return Err(format!("a record has no field `{name}`, so {advice}")),
        }
    }

    // A forgotten field must not delete a key.
    if line.get("value").is_none() {
        return Err(r#"it has no value; for a tombstone, write "value": null"#.to_owned());
    }
    if line
        .int("header_count")
        .is_some_and(|count| count as usize != headers.len())
    {
        return Err("it has only some headers of the record".to_owned());
    }

    Ok(Line::Record(Box::new(Fields {
        key: Part::of(&line, "key")?,
        value: Part::of(&line, "value")?,
        headers,
        partition,
        timestamp,
        has_offset: line.get("offset").is_some(),
        is_uncommitted: line.get("transaction").is_some(),
    })))
}

/// Reads `[{"key": …, "value": …}, …]` or `{KEY: VALUE, …}`.
fn parse_headers(json: &Json) -> Result<Vec<Header>, String> {
    const EXPECTED: &str = r#"headers must be an object, or a list of {"key": …, "value": …}"#;

    let mut headers = Vec::new();
    match json {
        Json::Object(members) => {
            for (key, value) in members {
                headers.push(Header {
                    key: Bytes::copy_from_slice(key.as_bytes()),
                    value: bytes_of(value)?,
                });
            }
        }
        Json::Array(items) => {
            for item in items {
                let value = item.get("value").ok_or(EXPECTED)?;
                let (key, value) = match (item.get("key"), item.get("name")) {
                    (Some(key), _) => (key, bytes_of(value)?),
                    // The form of the console's pages.
                    (None, Some(name)) if *value == Json::Null => (name, None),
                    (None, Some(name)) if value.get("format").is_some() => {
                        (name, Part::of_page(value)?.bytes()?)
                    }
                    _ => return Err(EXPECTED.to_owned()),
                };
                headers.push(Header {
                    key: bytes_of(key)?.ok_or(EXPECTED)?,
                    value,
                });
            }
        }
        _ => return Err(EXPECTED.to_owned()),
    }
    Ok(headers)
}

/// A string stands for its text, `{"hex": …}` for any bytes, and other JSON for itself.
fn bytes_of(json: &Json) -> Result<Option<Bytes>, String> {
    let bytes = match (json, hex_digits(json)) {
        (Json::Null, _) => return Ok(None),
        (Json::String(text), _) => text.as_bytes().to_vec(),
        (_, Some(digits)) => {
            from_hex(digits).ok_or("`hex` must have two hexadecimal digits for each byte")?
        }
        _ => json.to_string().into_bytes(),
    };
    Ok(Some(bytes.into()))
}

fn hex_digits<'j>(json: &'j Json) -> Option<&'j str> {
    json.text("hex").filter(|_| json.members().len() == 1)
}
