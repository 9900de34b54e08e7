//! A value that a schema lists under `options`, in Avro's encoding. Pure.

use std::str::FromStr;

use milena_schema::MAX_DEPTH;
use milena_schema::avro::{Avro, Kind, Type, put_block, put_bytes, put_long};
use milena_text::json::Json;

/// The most JSON that is read for all options of a schema. A value counts again for each level and
/// for each type that is tried, since unions and defaults multiply the work.
const READ_BYTES_MAX: usize = 8 << 20;

type Result<T> = std::result::Result<T, String>;

pub fn number<T: FromStr>(value: &Json) -> Result<T> {
    let parsed = match value {
        Json::Number(digits) => digits.parse().ok(),
        _ => None,
    };
    parsed.ok_or_else(|| format!("{value} is not a number of the right type"))
}

/// Encodes the options of one schema.
pub struct Encoder<'a> {
    avro: &'a Avro,
    read_bytes: usize,
    /// The default of a field may lead back to its own record.
    depth: usize,
}

impl<'a> Encoder<'a> {
    pub fn new(avro: &'a Avro) -> Encoder<'a> {
        Encoder {
            avro,
            read_bytes: 0,
            depth: 0,
        }
    }

    pub fn encode(&mut self, of: &Type, value: &Json) -> Result<Vec<u8>> {
        let mut out = Vec::new();
        self.write(of, value, &mut out)?;
        Ok(out)
    }

    fn write(&mut self, of: &Type, value: &Json, out: &mut Vec<u8>) -> Result<()> {
        self.read_bytes += value.to_string().len();
        if self.read_bytes > READ_BYTES_MAX || self.depth > MAX_DEPTH {
            return Err("the options are too large".to_owned());
        }

        self.depth += 1;
        let written = self.write_kind(of, value, out);
        self.depth -= 1;
        written
    }

    fn write_kind(&mut self, of: &Type, value: &Json, out: &mut Vec<u8>) -> Result<()> {
        let avro = self.avro;
        let mismatch = || format!("the option {value} does not fit the type {}", of.label());
        match (&of.kind, value) {
            (Kind::Null, Json::Null) => {}
            (Kind::Boolean, Json::Boolean(flag)) => out.push((*flag).into()),
            (Kind::Int, _) => put_long(number::<i32>(value)?.into(), out),
            (Kind::Long, _) => put_long(number(value)?, out),
            (Kind::Float, _) => out.extend(number::<f32>(value)?.to_le_bytes()),
            (Kind::Double, _) => out.extend(number::<f64>(value)?.to_le_bytes()),
            (Kind::String, Json::String(text)) => put_bytes(text.as_bytes(), out),
            (Kind::Bytes, Json::String(text)) => {
                put_bytes(&latin_1(text).ok_or_else(mismatch)?, out);
            }
            (Kind::Fixed(size), Json::String(text)) => {
                let bytes = latin_1(text).filter(|bytes| bytes.len() == *size);
                out.extend(bytes.ok_or_else(mismatch)?);
            }
            (Kind::Enum { symbols, .. }, Json::String(text)) => {
                let place = symbols.iter().position(|symbol| symbol == text);
                put_long(place.ok_or_else(mismatch)? as i64, out);
            }
            (Kind::Array(items), Json::Array(values)) => {
                put_block(values.iter(), out, |value, out| {
                    self.write(&avro[*items], value, out)
                })?;
            }
            (Kind::Map(values), Json::Object(members)) => {
                put_block(members.iter(), out, |(key, value), out| {
                    put_bytes(key.as_bytes(), out);
                    self.write(&avro[*values], value, out)
                })?;
            }
            (Kind::Record { fields, .. }, Json::Object(_)) => {
                for field in fields {
                    let given = value.get(&field.name).cloned();
                    let member = given.or_else(|| field.default_value());
                    self.write(&avro[field.of], &member.unwrap_or(Json::Null), out)?;
                }
            }
            (Kind::Union(branches), _) => {
                let start = out.len();
                for (place, branch) in branches.iter().enumerate() {
                    put_long(place as i64, out);
                    let written = self.write(&avro[*branch], value, out);
                    if written.is_ok() || self.read_bytes > READ_BYTES_MAX {
                        return written;
                    }
                    out.truncate(start);
                }
                return Err(mismatch());
            }
            _ => return Err(mismatch()),
        }
        Ok(())
    }
}

/// Avro's JSON has one character for each byte.
fn latin_1(text: &str) -> Option<Vec<u8>> {
    text.chars().map(|byte| u8::try_from(byte).ok()).collect()
}
