//! A key or value as JSON, and what the formats share to write and read it.

use std::fmt::{Display, Write};

use base64::prelude::{BASE64_STANDARD, Engine};
use milena_text::date::TimeType;
use milena_text::json::Json;

use crate::MAX_DECODED_BYTES;
use crate::error::{Error, Result, excerpt, refuse};

/// The member that holds, in base64, what cannot be decoded. No field can have this name.
pub(crate) const BYTES_KEY: &str = "@bytes";

/// What the JSON of a record is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// To be shown or copied: [`Schema::encode`](crate::Schema::encode) gives the same value again.
    Lossless,
    /// To be read into typed columns. An Avro union never names its branch, and a malformed field
    /// is an error, since no column could hold its bytes.
    Columns,
}

/// A key or value as JSON.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Decoded {
    /// One line.
    pub json: String,
    /// The full name of the Protobuf message, unless it is the first of its schema.
    pub message: Option<String>,
    /// Why the first part that is shown as bytes was not decoded.
    pub warning: Option<String>,
    /// With [`Form::Columns`]: where in `json` a number starts that is a date or a time, in order.
    pub times: Vec<(usize, TimeType)>,
}

impl Decoded {
    pub(crate) fn put(&mut self, text: impl Display) -> Result<()> {
        write!(self.json, "{text}").map_err(Error::new)?;
        if self.json.len() > MAX_DECODED_BYTES {
            refuse!("the decoded record exceeds the limit of {MAX_DECODED_BYTES} bytes");
        }
        Ok(())
    }

    /// Appends the comma before an item or a member, unless it is the first.
    pub(crate) fn separate(&mut self) {
        if !self.json.ends_with(['[', '{']) {
            self.json.push(',');
        }
    }

    /// Appends `digits`, or the name of a `number` that JSON lacks.
    pub(crate) fn put_float(&mut self, number: f64, digits: impl Display) -> Result<()> {
        match number {
            f64::INFINITY => self.put("\"Infinity\""),
            f64::NEG_INFINITY => self.put("\"-Infinity\""),
            _ if number.is_nan() => self.put("\"NaN\""),
            _ => self.put(digits),
        }
    }

    /// Adds `bytes` to the open object.
    pub(crate) fn put_undecoded(&mut self, bytes: &[u8], reason: impl Display) -> Result<()> {
        self.warning.get_or_insert_with(|| reason.to_string());
        self.separate();
        let base64 = BASE64_STANDARD.encode(bytes);
        self.put(format_args!(r#""{BYTES_KEY}":"{base64}""#))
    }
}

/// The bytes of an object that has no other member than [`BYTES_KEY`].
pub(crate) fn undecoded(json: &Json) -> Option<Vec<u8>> {
    match json.members() {
        [(key, Json::String(base64))] if key == BYTES_KEY => BASE64_STANDARD.decode(&**base64).ok(),
        _ => None,
    }
}

/// Reads an `f32` or an `f64` with one rounding. A number that is too large is not infinity.
pub(crate) fn parse_float<T: std::str::FromStr + Into<f64> + Copy>(text: &str) -> Option<T> {
    let number: T = text.parse().ok()?;
    let has_digits = text.bytes().any(|byte| byte.is_ascii_digit());
    (number.into().is_finite() || !has_digits).then_some(number)
}

pub(crate) fn mismatch(expected: impl Display, json: &Json) -> Error {
    let found = match json {
        Json::Number(digits) => excerpt(digits),
        _ => json.kind().to_owned(),
    };
    Error::new(format!("expected {expected}, not {found}"))
}
