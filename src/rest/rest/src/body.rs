//! Reads the records in the body of a request. Pure.
//!
//! The syntax of the whole body is checked first, so that a body that was cut off writes nothing.
//! Then each level is split into the texts of its members. No tree is built, so a JSON value keeps
//! its digits and its order, and needs no more memory than its text.

use std::borrow::Cow;

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use bytes::Bytes;
use milena_client::Header;
use milena_http::StatusCode;
use milena_text::date::iso;
use milena_text::json::{self, Reader, Syntax};
use milena_types::{PartitionIndex, Timestamp};

use crate::Error;

/// The most records in a body. An empty record has two bytes, but its answer has hundreds.
pub const RECORDS_MAX: usize = 10_000;
/// The most headers of a record.
pub const HEADERS_MAX: usize = 1_000;
/// The most headers in a body. An empty one takes five times its text in memory.
pub const ALL_HEADERS_MAX: usize = 50_000;
/// The most levels of arrays and objects in a body. Each takes stack.
pub const DEPTH_MAX: usize = 200;
/// How much of an unknown name a message repeats.
const SHOWN_CHARS_MAX: usize = 64;

/// The end of a sentence about something that asks for a schema.
pub(crate) const NO_SCHEMAS: &str = "needs a schema, and the REST proxy supports no formats with \
                                     schemas: serialise the record yourself, and send it as binary";

/// Some clients leave out the padding.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// How the JSON of a key or value becomes bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    /// A string in base64.
    Binary,
    /// Any JSON, which is written without the white space between its tokens.
    Json,
    /// A string, which is written in UTF-8.
    String,
}

impl Format {
    /// Its `type` in version 3.
    pub fn name(self) -> &'static str {
        match self {
            Format::Binary => "BINARY",
            Format::Json => "JSON",
            Format::String => "STRING",
        }
    }
}

/// A key or a value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Data {
    /// The format in which it has arrived.
    pub format: Format,
    /// `None` for null.
    pub bytes: Option<Bytes>,
}

/// A record of a request. What it leaves out is `None`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Record {
    /// Its partition.
    pub partition: Option<PartitionIndex>,
    /// Its timestamp.
    pub timestamp: Option<Timestamp>,
    /// Its key.
    pub key: Option<Data>,
    /// Its value.
    pub value: Option<Data>,
    /// Its headers.
    pub headers: Vec<Header>,
}

/// Reads `{"records": [RECORD, …]}`. One invalid record fails the whole body.
pub fn read_v2(body: &[u8], format: Format) -> Result<Vec<Record>, Error> {
    let invalid = |message| Error::Refused(StatusCode::UNPROCESSABLE_ENTITY, message);

    let mut reader = start(body)?;
    let text = reader.raw().map_err(not_json)?;
    reader.end().map_err(not_json)?;

    let texts = record_texts_v2(text).map_err(invalid)?;
    if texts.len() > RECORDS_MAX {
        return Err(too_many_records());
    }

    let mut records = Vec::new();
    for (index, text) in texts.into_iter().enumerate() {
        let record = record_v2(text, format);
        records.push(record.map_err(|reason| invalid(format!("records[{index}]: {reason}")))?);
    }
    Ok(records)
}

/// Reads records that follow each other without commas. An invalid record fails alone.
pub fn read_v3(body: &[u8]) -> Result<Vec<Result<Record, Error>>, Error> {
    let mut reader = start(body)?;
    let mut texts = Vec::new();
    // A reader is unusable after an error, so a copy looks for the end.
    while reader.clone().end().is_err() {
        if texts.len() == RECORDS_MAX {
            return Err(too_many_records());
        }
        texts.push(reader.raw().map_err(not_json)?);
    }

    let mut records = Vec::new();
    let mut headers = 0;
    for text in texts {
        let record = record_v3(text).map_err(Error::bad_request);
        headers += record.as_ref().map_or(0, |record| record.headers.len());
        if headers > ALL_HEADERS_MAX {
            let message = format!("The body has more than {ALL_HEADERS_MAX} headers");
            return Err(Error::Refused(StatusCode::PAYLOAD_TOO_LARGE, message));
        }
        records.push(record);
    }
    Ok(records)
}

/// A reader at the start of `body`, which has some text.
fn start(body: &[u8]) -> Result<Reader<'_>, Error> {
    if let Err(error) = str::from_utf8(body) {
        let message = format!("The body is not UTF-8 at byte {}", error.valid_up_to() + 1);
        return Err(Error::bad_request(message));
    }
    if body.trim_ascii().is_empty() {
        return Err(Error::bad_request("The body is empty"));
    }
    Ok(reader_of(body))
}

fn reader_of(text: &[u8]) -> Reader<'_> {
    Reader::new(text, Syntax::Standard, DEPTH_MAX)
}

fn not_json(error: json::Error) -> Error {
    Error::bad_request(match error.problem {
        json::Problem::TooDeep => format!("The body has more than {DEPTH_MAX} levels of nesting"),
        _ => format!("The body is not JSON: {error}"),
    })
}

fn too_many_records() -> Error {
    let message = format!("The body has more than {RECORDS_MAX} records");
    Error::Refused(StatusCode::PAYLOAD_TOO_LARGE, message)
}

// The functions below take valid JSON. Their errors are sentences for the client.

fn record_texts_v2(text: &[u8]) -> Result<Vec<&[u8]>, String> {
    let names = [
        "records",
        "key_schema",
        "key_schema_id",
        "value_schema",
        "value_schema_id",
    ];
    let [records, of_schemas @ ..] = members("the body", text, names)?;
    if of_schemas.iter().any(Option::is_some) {
        return Err(format!("the body {NO_SCHEMAS}"));
    }

    let texts = items("`records`", records.unwrap_or(b"[]"), RECORDS_MAX)?;
    if texts.is_empty() {
        return Err("`records` must have at least one record".to_owned());
    }
    Ok(texts)
}

fn record_v2(text: &[u8], format: Format) -> Result<Record, String> {
    let [partition, key, value] = members("a record", text, ["partition", "key", "value"])?;

    Ok(Record {
        partition: partition.map(partition_index).transpose()?,
        key: Some(data("the key", key, format)?),
        value: Some(data("the value", value, format)?),
        ..Record::default()
    })
}

fn record_v3(text: &[u8]) -> Result<Record, String> {
    let names = ["partition_id", "timestamp", "key", "value", "headers"];
    let [partition, time, key, value, header_list] = members("a record", text, names)?;

    Ok(Record {
        partition: partition.map(partition_index).transpose()?,
        timestamp: time.map(timestamp).transpose()?,
        key: key.map(|key| data_v3("the key", key)).transpose()?,
        value: value.map(|value| data_v3("the value", value)).transpose()?,
        headers: headers(header_list.unwrap_or(b"[]"))?,
    })
}

/// Reads `{"type": FORMAT, "data": DATA}`.
fn data_v3(what: &str, text: &[u8]) -> Result<Data, String> {
    let names = [
        "type",
        "data",
        "schema",
        "schema_id",
        "schema_version",
        "subject",
        "subject_name_strategy",
    ];
    let [format, content, of_schemas @ ..] = members(what, text, names)?;
    if of_schemas.iter().any(Option::is_some) {
        return Err(format!("{what} {NO_SCHEMAS}"));
    }

    // Without a type, Confluent's proxy takes the newest schema of the topic.
    let name = format.and_then(string).unwrap_or_default();
    let format = match name.to_ascii_uppercase().as_slice() {
        b"BINARY" => Format::Binary,
        b"JSON" => Format::Json,
        b"STRING" => Format::String,
        b"AVRO" | b"PROTOBUF" | b"JSONSCHEMA" => return Err(format!("{what} {NO_SCHEMAS}")),
        _ => return Err(format!("{what} needs the `type` BINARY, JSON or STRING")),
    };
    data(what, content, format)
}

fn data(what: &str, text: Option<&[u8]>, format: Format) -> Result<Data, String> {
    let decode = |text: &[u8]| match format {
        Format::Json => Ok(without_white_space(text)),
        Format::String => string(text)
            .map(Cow::into_owned)
            .ok_or_else(|| format!("{what} must be a string")),
        Format::Binary => string(text)
            .and_then(|encoded| BASE64.decode(encoded).ok())
            .ok_or_else(|| format!("{what} must be a string in base64")),
    };

    let bytes = text.map(decode).transpose()?.map(Bytes::from);
    Ok(Data { format, bytes })
}

/// Equal keys must have equal bytes however a client lays out its JSON. Otherwise they would go to
/// different partitions, and compaction would keep both.
fn without_white_space(text: &[u8]) -> Vec<u8> {
    let mut compact = Vec::with_capacity(text.len());
    let mut is_in_string = false;
    let mut is_escaped = false;

    for &byte in text {
        if is_in_string || !byte.is_ascii_whitespace() {
            compact.push(byte);
        }
        if byte == b'"' && !is_escaped {
            is_in_string = !is_in_string;
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    compact
}

/// Reads `[{"name": TEXT, "value": BASE64}, …]`.
fn headers(text: &[u8]) -> Result<Vec<Header>, String> {
    let texts = items("`headers`", text, HEADERS_MAX)?;
    if texts.len() > HEADERS_MAX {
        return Err(format!("the record has more than {HEADERS_MAX} headers"));
    }

    let mut headers = Vec::new();
    for text in texts {
        let [name, value] = members("a header", text, ["name", "value"])?;
        let name = name.and_then(string);
        let name = name.ok_or("a header needs a `name` that is a string")?;
        headers.push(Header {
            key: name.into_owned().into(),
            value: data("the value of a header", value, Format::Binary)?.bytes,
        });
    }
    Ok(headers)
}

fn partition_index(text: &[u8]) -> Result<PartitionIndex, String> {
    match String::from_utf8_lossy(text).parse() {
        Ok(index) => Ok(PartitionIndex(index)),
        Err(_) => Err("the partition must be an integer of 32 bits".to_owned()),
    }
}

fn timestamp(text: &[u8]) -> Result<Timestamp, String> {
    let content = string(text).unwrap_or_default();
    match iso::parse_timestamp(&String::from_utf8_lossy(&content)) {
        Some(millis @ 0..) => Ok(Timestamp(millis)),
        _ => Err("the timestamp must be like \"2026-03-31T09:30:15Z\", from 1970 on".to_owned()),
    }
}

/// The content of `text`, if it is a string.
fn string(text: &[u8]) -> Option<Cow<'_, [u8]>> {
    reader_of(text).string().ok()
}

/// The texts of the members `names` of an object; `None` for one that is missing or null.
///
/// Any other member is an error. If it were ignored, a misspelt `value` would write a tombstone.
fn members<'a, const N: usize>(
    what: &str,
    text: &'a [u8],
    names: [&str; N],
) -> Result<[Option<&'a [u8]>; N], String> {
    let no_object = |_: json::Error| format!("{what} must be an object");

    let mut reader = reader_of(text);
    reader.open_object().map_err(no_object)?;

    let mut found = [None; N];
    while let Some(key) = reader.next_key().map_err(no_object)? {
        let key = String::from_utf8_lossy(&key);
        let Some(index) = names.iter().position(|name| *name == key) else {
            return Err(format!(
                "{what} has the unknown member `{key:.SHOWN_CHARS_MAX$}`"
            ));
        };
        if found[index].is_some() {
            return Err(format!("{what} has the member `{key}` twice"));
        }
        found[index] = Some(reader.raw().map_err(no_object)?);
    }

    Ok(found.map(|member| member.filter(|text| *text != b"null")))
}

/// The texts of the items of an array. It stops as soon as they are more than `max`.
fn items<'a>(what: &str, text: &'a [u8], max: usize) -> Result<Vec<&'a [u8]>, String> {
    let no_array = |_: json::Error| format!("{what} must be an array");

    let mut reader = reader_of(text);
    reader.open_array().map_err(no_array)?;

    let mut texts = Vec::new();
    while texts.len() <= max && reader.next_item().map_err(no_array)? {
        texts.push(reader.raw().map_err(no_array)?);
    }
    Ok(texts)
}
