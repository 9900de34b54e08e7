//! Reads the lines of `milena produce --json`. They have the form that `milena consume --json`
//! prints.

use bytes::Bytes;
use milena_client::Header;
use milena_terminal::Problem;
use milena_terminal::input::separator::hex_byte;
use milena_terminal::input::time::parse_time;
use milena_text::json::{Json, Syntax};
use milena_types::{PartitionIndex, Timestamp};

const DEPTH_MAX: usize = 200;

/// The fields of one line.
pub struct Line<'a> {
    pub key: Json<'a>,
    pub value: Json<'a>,
    pub headers: Vec<Header>,
    pub partition: Option<PartitionIndex>,
    pub timestamp: Option<Timestamp>,
}

/// Parses any JSON text.
pub fn parse(text: &[u8]) -> Result<Json<'_>, Problem> {
    let text = str::from_utf8(text).map_err(|_| "it is not UTF-8, so save it as UTF-8")?;
    Json::parse(text, Syntax::Standard, DEPTH_MAX)
        .map_err(|error| format!("it is not one JSON value: {error}"))
}

/// Parses a line.
pub fn parse_line(text: &[u8]) -> Result<Line<'_>, Problem> {
    const EXPECTED: &str =
        r#"write {"key": …, "value": …}, or leave out --json to send the line as it is"#;

    let Json::Object(members) = parse(text)? else {
        return Err(format!("it is not an object, so {EXPECTED}"));
    };

    let mut key = Json::Null;
    let mut value = None;
    let mut headers = Vec::new();
    let mut partition = None;
    let mut timestamp = None;
    for (name, json) in members {
        match (&*name, json) {
            ("key", json) => key = json,
            ("value", json) => value = Some(json),
            ("headers" | "partition" | "timestamp", Json::Null) => {}
            ("headers", json) => headers = parse_headers(&json)?,
            ("partition", json) => match json.to_string().parse() {
                Ok(index @ 0..) => partition = Some(PartitionIndex(index)),
                _ => return Err("the partition must be a number from 0".to_owned()),
            },
            ("timestamp", Json::String(time)) => timestamp = Some(parse_time(&time)?),
            // `consume` prints -1 for a record without a timestamp.
            ("timestamp", Json::Number(digits)) if digits == "-1" => {}
            ("timestamp", json) => timestamp = Some(parse_time(&format!("@{json}"))?),
            // These say where a copied record came from.
            ("topic" | "offset", _) => {}
            ("key_schema_id" | "key_schema_guid" | "value_schema_id" | "value_schema_guid", _) => {}
            _ => return Err(format!("a record has no field `{name}`, so {EXPECTED}")),
        }
    }

    Ok(Line {
        key,
        // A forgotten field must not delete a key.
        value: value.ok_or(r#"it has no value; for a tombstone, write "value": null"#)?,
        headers,
        partition,
        timestamp,
    })
}

/// Reads `[{"key": …, "value": …}, …]` or `{KEY: VALUE, …}`.
fn parse_headers(json: &Json) -> Result<Vec<Header>, Problem> {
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
                let (Some(key), Some(value)) = (item.get("key"), item.get("value")) else {
                    return Err(EXPECTED.to_owned());
                };
                headers.push(Header {
                    key: bytes_of(key)?.ok_or(EXPECTED)?,
                    value: bytes_of(value)?,
                });
            }
        }
        _ => return Err(EXPECTED.to_owned()),
    }
    Ok(headers)
}

/// A string stands for its text, `{"hex": …}` for any bytes, and other JSON for itself.
pub fn bytes_of(json: &Json) -> Result<Option<Bytes>, Problem> {
    let bytes = match (json, json.members()) {
        (Json::Null, _) => return Ok(None),
        (Json::String(text), _) => text.as_bytes().to_vec(),
        (_, [(name, Json::String(digits))]) if name == "hex" => {
            from_hex(digits).ok_or("`hex` must have two hexadecimal digits for each byte")?
        }
        _ => json.to_string().into_bytes(),
    };
    Ok(Some(bytes.into()))
}

fn from_hex(digits: &str) -> Option<Vec<u8>> {
    let (pairs, []) = digits.as_bytes().as_chunks() else {
        return None;
    };
    let bytes = pairs.iter().map(|[high, low]| hex_byte(*high, *low));
    bytes.collect()
}
