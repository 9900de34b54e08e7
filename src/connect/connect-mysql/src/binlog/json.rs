//! The binary form of a `JSON` column, as compact text. Pure.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value as Json;

use super::packed;
use crate::connection::{Failure, Fields, Result, to_text as cell_text};

/// The server allows 100 levels.
const MAX_DEPTH: usize = 128;
/// No document grows more than this as text. Bytes whose entries all point to one value would.
const MAX_GROWTH: usize = 16;

// The types of values.
const SMALL_OBJECT: u8 = 0;
const LARGE_OBJECT: u8 = 1;
const SMALL_ARRAY: u8 = 2;
const LARGE_ARRAY: u8 = 3;
const LITERAL: u8 = 4;
const INT16: u8 = 5;
const UINT16: u8 = 6;
const INT32: u8 = 7;
const UINT32: u8 = 8;
const INT64: u8 = 9;
const UINT64: u8 = 10;
const DOUBLE: u8 = 11;
const STRING: u8 = 12;
/// A value of an SQL type.
const OPAQUE: u8 = 15;

// The SQL types of such values.
const TIMESTAMP: u8 = 7;
const DATE: u8 = 10;
const TIME: u8 = 11;
const DATETIME: u8 = 12;
const DECIMAL: u8 = 246;

pub fn to_text(document: &[u8]) -> Result<Vec<u8>> {
    // A server that is not strict stores no bytes for NULL in a column that is NOT NULL.
    let Some((&kind, data)) = document.split_first() else {
        return Ok(b"null".to_vec());
    };

    let mut writer = Writer {
        text: String::new(),
        limit: document.len() * MAX_GROWTH,
    };
    writer.value(kind, data, 0)?;
    Ok(writer.text.into_bytes())
}

struct Writer {
    text: String,
    limit: usize,
}

impl Writer {
    fn value(&mut self, kind: u8, data: &[u8], depth: usize) -> Result<()> {
        if depth > MAX_DEPTH || self.text.len() > self.limit {
            return Err(Failure::malformed());
        }

        let mut fields = Fields(data);
        let scalar = match kind {
            SMALL_OBJECT | LARGE_OBJECT | SMALL_ARRAY | LARGE_ARRAY => {
                return self.container(kind, data, depth);
            }
            LITERAL => match fields.u8()? {
                0 => "null".to_owned(),
                1 => "true".to_owned(),
                2 => "false".to_owned(),
                _ => return Err(Failure::malformed()),
            },
            INT16 => fields.signed(2)?.to_string(),
            UINT16 => fields.unsigned(2)?.to_string(),
            INT32 => fields.signed(4)?.to_string(),
            UINT32 => fields.unsigned(4)?.to_string(),
            INT64 => fields.signed(8)?.to_string(),
            UINT64 => fields.unsigned(8)?.to_string(),
            DOUBLE => Json::from(f64::from_le_bytes(fields.array()?)).to_string(),
            STRING => quoted(counted(&mut fields)?),
            OPAQUE => opaque(fields.u8()?, counted(&mut fields)?)?,
            _ => return Err(Failure::malformed()),
        };

        self.text += &scalar;
        Ok(())
    }

    /// A container has its count and its size, an entry for each key, an entry for each value, and
    /// then what the entries point to.
    fn container(&mut self, kind: u8, data: &[u8], depth: usize) -> Result<()> {
        let is_object = matches!(kind, SMALL_OBJECT | LARGE_OBJECT);
        let is_large = matches!(kind, LARGE_OBJECT | LARGE_ARRAY);
        let width = if is_large { 4 } else { 2 };
        let from = |offset: u64| data.get(offset as usize..).ok_or_else(Failure::malformed);

        let mut entries = Fields(data);
        let count = entries.unsigned(width)? as usize;
        let _size = entries.unsigned(width)?;
        let key_entry_bytes = if is_object { width + 2 } else { 0 };
        let mut keys = Fields(entries.bytes(count * key_entry_bytes)?);

        self.text.push(if is_object { '{' } else { '[' });
        for index in 0..count {
            if index > 0 {
                self.text.push(',');
            }
            if is_object {
                let mut key = Fields(from(keys.unsigned(width)?)?);
                self.text += &quoted(key.bytes(keys.u16()?.into())?);
                self.text.push(':');
            }

            // A value that fits into the entry stands there instead of its offset.
            let kind = entries.u8()?;
            let is_inline = matches!(kind, LITERAL | INT16 | UINT16)
                || (is_large && matches!(kind, INT32 | UINT32));
            let value = if is_inline {
                entries.bytes(width)?
            } else {
                from(entries.unsigned(width)?)?
            };
            self.value(kind, value, depth + 1)?;
        }

        self.text.push(if is_object { '}' } else { ']' });
        Ok(())
    }
}

/// Bytes after their length, of which each byte has seven bits.
fn counted<'a>(fields: &mut Fields<'a>) -> Result<&'a [u8]> {
    let mut length = 0;
    for shift in (0..35).step_by(7) {
        let byte = fields.u8()?;
        length |= usize::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return fields.bytes(length);
        }
    }
    Err(Failure::malformed())
}

fn quoted(text: &[u8]) -> String {
    Json::from(String::from_utf8_lossy(text)).to_string()
}

fn opaque(sql_type: u8, data: &[u8]) -> Result<String> {
    let mut fields = Fields(data);
    match sql_type {
        DECIMAL => {
            let [precision, scale] = fields.array()?;
            packed::decimal(&mut fields, precision, scale)
        }
        TIMESTAMP | DATE | TIME | DATETIME => {
            let number = fields.signed(8)?;
            let bits = number.unsigned_abs() >> 24;
            let micros = (number.unsigned_abs() & 0xff_ffff) as u32;
            let text = match sql_type {
                TIME => cell_text(packed::time(number < 0, bits, micros)),
                _ => cell_text(packed::date_time(bits, micros)),
            };

            let short = match text.split_once(' ') {
                Some((date, _)) if sql_type == DATE => date,
                _ => text.trim_end_matches('0').trim_end_matches('.'),
            };
            Ok(format!("\"{short}\""))
        }
        _ => Ok(format!("\"{}\"", STANDARD.encode(data))),
    }
}
