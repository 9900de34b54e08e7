//! Decodes a message by its definition, into the JSON that Kafka's tools print. The generated types
//! cannot give that JSON: it has only the fields that the stored version and its tags contain.

use std::collections::BTreeMap;
use std::fmt::Display;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use milena_definitions::{Field, Message, Type, Versions};
use milena_text::float::Float;
use milena_text::json::Json;
use milena_wire::{DecodeError, Decoder};

/// The decoder's errors take only names that are compiled in.
const FIELD: &str = "a field";

type Decoded = Result<Json<'static>, DecodeError>;

/// The fields of the `message` in `bytes`. A field of bytes is a text in Base64.
pub fn to_json(
    message: &Message,
    version: i16,
    bytes: &Bytes,
) -> Result<Json<'static>, DecodeError> {
    decode(
        &Layout {
            message,
            version,
            shows_bytes: true,
        },
        bytes,
    )
}

/// As [`to_json`], but a field of bytes is null.
pub fn to_json_without_bytes(
    message: &Message,
    version: i16,
    bytes: &Bytes,
) -> Result<Json<'static>, DecodeError> {
    decode(
        &Layout {
            message,
            version,
            shows_bytes: false,
        },
        bytes,
    )
}

fn number(value: impl Display) -> Json<'static> {
    Json::Number(value.to_string().into())
}

fn decode(layout: &Layout, bytes: &Bytes) -> Decoded {
    let Layout {
        message, version, ..
    } = *layout;

    // Each element of an array takes at least one byte.
    let mut decoder = Decoder::with_budget(bytes, bytes.len() * size_of::<Json>());
    decoder.begin(
        "the record",
        message.versions.low..=message.versions.high,
        version,
    )?;
    layout.structure(&mut decoder, &message.name)
}

/// A message at one of its versions.
struct Layout<'m> {
    message: &'m Message,
    version: i16,
    shows_bytes: bool,
}

impl Layout<'_> {
    fn is_in(&self, versions: Versions) -> bool {
        (versions.low..=versions.high).contains(&self.version)
    }

    fn structure(&self, decoder: &mut Decoder<'_>, name: &str) -> Decoded {
        let definition = self.message.structs.iter().find(|known| known.name == name);
        let fields = &definition.expect("a message defines its structs").fields;

        let mut values = BTreeMap::new();
        for (index, field) in fields.iter().enumerate() {
            if self.is_in(field.versions) && !self.is_in(field.tagged) {
                values.insert(index, self.field(decoder, field)?);
            }
        }

        if self.is_in(self.message.flexible) {
            decoder.tags(FIELD, |decoder, tag| {
                let has_tag = |field: &Field| self.is_in(field.tagged) && field.tag == tag;
                let Some(index) = fields.iter().position(has_tag) else {
                    return Ok(false);
                };
                values.insert(index, self.field(decoder, &fields[index])?);
                Ok(true)
            })?;
        }

        let members = values.into_iter().map(|(index, value)| {
            let (initial, rest) = fields[index].name.split_at(1);
            ((initial.to_ascii_lowercase() + rest).into(), value)
        });
        Ok(Json::Object(members.collect()))
    }

    fn field(&self, decoder: &mut Decoder<'_>, field: &Field) -> Decoded {
        let is_compact = self.is_in(field.flexible.unwrap_or(self.message.flexible));
        let read = |decoder: &mut Decoder<'_>| self.value(decoder, &field.kind, is_compact);
        if !matches!(field.kind, Type::Struct(_)) || !self.is_in(field.nullable) {
            return read(decoder);
        }

        let value = if self.is_in(field.tagged) {
            decoder.nullable_tagged_struct(FIELD, read)?
        } else {
            decoder.nullable_struct(FIELD, read)?
        };
        Ok(value.unwrap_or(Json::Null))
    }

    fn value(&self, decoder: &mut Decoder<'_>, kind: &Type, is_compact: bool) -> Decoded {
        Ok(match kind {
            Type::Bool => Json::Boolean(decoder.boolean(FIELD)?),
            Type::Int8 => number(decoder.int8(FIELD)?),
            Type::Int16 => number(decoder.int16(FIELD)?),
            Type::Uint16 => number(decoder.uint16(FIELD)?),
            Type::Int32 => number(decoder.int32(FIELD)?),
            Type::Uint32 => number(decoder.uint32(FIELD)?),
            Type::Int64 => number(decoder.int64(FIELD)?),
            Type::Float64 => match decoder.float64(FIELD)? {
                finite if finite.is_finite() => number(Float(finite)),
                other => Json::String(Float(other).to_string().into()),
            },
            Type::Uuid => Json::String(decoder.uuid(FIELD)?.to_string().into()),
            Type::String => {
                let text = decoder.nullable_string(is_compact, FIELD)?;
                text.map_or(Json::Null, |text| text.as_str().into())
            }
            Type::Bytes | Type::Records => {
                let bytes = decoder.nullable_bytes(is_compact, FIELD)?;
                bytes
                    .filter(|_| self.shows_bytes)
                    .map_or(Json::Null, |bytes| {
                        Json::String(BASE64_STANDARD.encode(bytes).into())
                    })
            }
            Type::Struct(name) => self.structure(decoder, name)?,
            Type::Array(element) => {
                let read = |decoder: &mut Decoder<'_>| self.value(decoder, element, is_compact);
                decoder
                    .nullable_array(is_compact, FIELD, read)?
                    .map_or(Json::Null, Json::Array)
            }
        })
    }
}
