//! The converters of strings, bytes, booleans and numbers.

use std::sync::Arc;

use bytes::Bytes;
use milena_connect_api::{Config, Data, Key, KeyType, Result, Schema, Type, Value};

use crate::java::to_java_string;
use crate::model::{Logical, optional, refuse, type_name, value_name};

pub const STRING_KEYS: &[Key] =
    &[
        Key::optional("converter.encoding", KeyType::String, "The character set.")
            .or("UTF-8")
            .one_of(&[
                "UTF-8",
                "UTF8",
                "ISO-8859-1",
                "US-ASCII",
                "UTF-16",
                "UTF-16BE",
                "UTF-16LE",
            ]),
    ];

const BYTE_ORDER_MARK: u16 = 0xfeff;

#[derive(Clone, Copy)]
enum Charset {
    Utf8,
    /// One byte for each character, up to this one.
    SingleByte(u8),
    Utf16 {
        is_little_endian: bool,
        has_mark: bool,
    },
}

impl Charset {
    fn encode(self, text: String) -> Bytes {
        match self {
            Charset::Utf8 => text.into(),
            Charset::SingleByte(highest) => text
                .chars()
                .map(|character| match u8::try_from(character) {
                    Ok(byte) if byte <= highest => byte,
                    _ => b'?',
                })
                .collect(),
            Charset::Utf16 {
                is_little_endian,
                has_mark,
            } => {
                let to_bytes = if is_little_endian {
                    u16::to_le_bytes
                } else {
                    u16::to_be_bytes
                };

                let mut bytes = Vec::with_capacity(2 * text.len() + 2);
                if has_mark && !text.is_empty() {
                    bytes.extend(to_bytes(BYTE_ORDER_MARK));
                }
                bytes.extend(text.encode_utf16().flat_map(to_bytes));
                bytes.into()
            }
        }
    }

    fn decode(self, bytes: &[u8]) -> String {
        match self {
            Charset::Utf8 => match str::from_utf8(bytes) {
                Ok(text) => text.to_owned(),
                Err(_) => String::from_utf8_lossy(bytes).into_owned(),
            },
            Charset::SingleByte(highest) => bytes
                .iter()
                .map(|byte| {
                    if *byte <= highest {
                        char::from(*byte)
                    } else {
                        char::REPLACEMENT_CHARACTER
                    }
                })
                .collect(),
            Charset::Utf16 {
                is_little_endian,
                has_mark,
            } => {
                let (is_little_endian, bytes) = match bytes {
                    [0xff, 0xfe, rest @ ..] if has_mark => (true, rest),
                    [0xfe, 0xff, rest @ ..] if has_mark => (false, rest),
                    _ => (is_little_endian, bytes),
                };
                let unit = if is_little_endian {
                    u16::from_le_bytes
                } else {
                    u16::from_be_bytes
                };
                let units: Vec<u16> = bytes
                    .chunks(2)
                    .map(|pair| pair.try_into().map_or(0xfffd, unit))
                    .collect();
                String::from_utf16_lossy(&units)
            }
        }
    }
}

pub struct SimpleConverter {
    schema: Arc<Schema>,
    charset: Charset,
}

impl SimpleConverter {
    pub fn new(kind: Type, config: &Config) -> SimpleConverter {
        let encoding = config.get("converter.encoding").unwrap_or("");
        let charset = match encoding.to_ascii_uppercase().as_str() {
            "ISO-8859-1" => Charset::SingleByte(0xff),
            "US-ASCII" => Charset::SingleByte(0x7f),
            name if name.starts_with("UTF-16") => Charset::Utf16 {
                is_little_endian: name == "UTF-16LE",
                has_mark: name == "UTF-16",
            },
            _ => Charset::Utf8,
        };

        SimpleConverter {
            schema: optional(kind),
            charset,
        }
    }

    pub fn encode(&self, data: &Data) -> Result<Option<Bytes>> {
        let kind = &self.schema.kind;
        let schema = data.schema.as_deref();
        let is_logical = || schema.and_then(Logical::of).is_some();
        Ok(Some(match (kind, &data.value) {
            (_, Value::Null) => return Ok(None),
            (Type::String, value) => self.charset.encode(to_java_string(schema, value)?),
            _ if is_logical() => refuse!(
                "the converter writes {}, not a logical type",
                type_name(kind)
            ),
            (Type::Bytes, Value::Bytes(bytes)) => bytes.clone(),
            (Type::Boolean, Value::Boolean(flag)) => vec![u8::from(*flag)].into(),
            (Type::Int16, Value::Int16(number)) => number.to_be_bytes().to_vec().into(),
            (Type::Int32, Value::Int32(number)) => number.to_be_bytes().to_vec().into(),
            (Type::Int64, Value::Int64(number)) => number.to_be_bytes().to_vec().into(),
            (Type::Float32, Value::Float32(number)) => number.to_be_bytes().to_vec().into(),
            (Type::Float64, Value::Float64(number)) => number.to_be_bytes().to_vec().into(),
            (_, value) => {
                refuse!(
                    "the converter writes {}, but the value is {}",
                    type_name(kind),
                    value_name(value)
                )
            }
        }))
    }

    pub fn decode(&self, bytes: Option<Bytes>) -> Result<Data> {
        let Some(bytes) = bytes else {
            return Ok(Data::new(&self.schema, Value::Null));
        };

        let value = match (&self.schema.kind, &bytes[..]) {
            (Type::String, bytes) => Some(Value::String(self.charset.decode(bytes))),
            (Type::Bytes, _) => Some(Value::Bytes(bytes.clone())),
            (Type::Boolean, [flag @ (0 | 1)]) => Some(Value::Boolean(*flag == 1)),
            (Type::Int16, bytes) => exactly(bytes).map(|raw| Value::Int16(i16::from_be_bytes(raw))),
            (Type::Int32, bytes) => exactly(bytes).map(|raw| Value::Int32(i32::from_be_bytes(raw))),
            (Type::Int64, bytes) => exactly(bytes).map(|raw| Value::Int64(i64::from_be_bytes(raw))),
            (Type::Float32, bytes) => {
                exactly(bytes).map(|raw| Value::Float32(f32::from_be_bytes(raw)))
            }
            (Type::Float64, bytes) => {
                exactly(bytes).map(|raw| Value::Float64(f64::from_be_bytes(raw)))
            }
            _ => None,
        };

        match value {
            Some(value) => Ok(Data::new(&self.schema, value)),
            None => refuse!(
                "these {} bytes are not one {}",
                bytes.len(),
                type_name(&self.schema.kind)
            ),
        }
    }
}

/// `None` unless there are exactly `N` bytes.
fn exactly<const N: usize>(bytes: &[u8]) -> Option<[u8; N]> {
    bytes.try_into().ok()
}
