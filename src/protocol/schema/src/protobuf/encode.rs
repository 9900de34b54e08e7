//! Turns JSON into a Protobuf record.
//!
//! `prost-reflect` has a JSON reader too. It reads numbers through doubles, drops `-0.0`, and
//! writes maps in hash order, so that equal keys would go to different partitions.

use std::collections::BTreeMap;
use std::str::FromStr;

use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::{Engine, alphabet};
use milena_text::decimal::Decimal;
use milena_text::json::{Json, Member};
use prost_reflect::prost::Message;
use prost_reflect::prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::prost_types::Any;
use prost_reflect::{
    DynamicMessage, ExtensionDescriptor, FieldDescriptor, Kind, MessageDescriptor,
};

use super::Protobuf;
use super::well_known::{NULL_VALUE, TYPE_KEY, WellKnown, content_type};
use crate::decoded::{BYTES_KEY, mismatch, parse_float, undecoded};
use crate::error::{Error, Result, deeper, excerpt, refuse};
use crate::varint::put_signed;

impl Protobuf {
    pub fn encode(&self, json: &Json, name: Option<&str>) -> Result<Vec<u8>> {
        let Some((descriptor, indexes)) = self.find_message(name) else {
            refuse!(
                "the schema has no message {}",
                excerpt(name.unwrap_or("at all"))
            );
        };
        Ok([indexes, message(&descriptor, json, 0)?].concat())
    }
}

fn message(descriptor: &MessageDescriptor, json: &Json, depth: usize) -> Result<Vec<u8>> {
    let depth = deeper(depth)?;
    if let Some(bytes) = undecoded(json) {
        return Ok(bytes);
    }

    match (WellKnown::of(descriptor), json) {
        (None | Some(WellKnown::Empty), Json::Object(members)) => {
            fields(descriptor, members, depth)
        }
        (Some(WellKnown::Any), Json::Object(_)) => any(descriptor, json, depth),
        (Some(WellKnown::Text), Json::String(text)) => {
            let read = DynamicMessage::deserialize(descriptor.clone(), serde_json::json!(text));
            Ok(read.map_err(Error::new)?.encode_to_vec())
        }
        (Some(WellKnown::Wrapper(field)), _) => Field::from(field).encode(json, depth),
        (Some(WellKnown::Value), _) => {
            let name = match json {
                Json::Null => "null_value",
                Json::Boolean(_) => "bool_value",
                Json::Number(digits) if is_rounded_integer(digits) => refuse!(
                    "a Value holds only doubles, which would round {}; write it in quotes",
                    excerpt(digits)
                ),
                Json::Number(_) => "number_value",
                Json::String(_) => "string_value",
                Json::Array(_) => "list_value",
                Json::Object(_) => "struct_value",
            };
            Field::find(descriptor, name)?.encode(json, depth)
        }
        _ => Err(mismatch(descriptor.full_name(), json)),
    }
}

/// Whether `digits` are an integer, and neither the exact nor the shortest spelling of a double.
fn is_rounded_integer(digits: &str) -> bool {
    let is_spelling_of =
        |double: f64| double.to_string() == digits || format!("{double:.0}") == digits;
    !digits.contains(['.', 'e', 'E']) && !digits.parse().is_ok_and(is_spelling_of)
}

fn fields(descriptor: &MessageDescriptor, members: &[Member], depth: usize) -> Result<Vec<u8>> {
    let mut by_number = BTreeMap::new();
    let mut names = BTreeMap::new();
    let mut undecoded = Vec::new();
    for (name, json) in members {
        if name == BYTES_KEY {
            undecoded = base64(json).ok_or_else(|| mismatch("base64", json).within(name))?;
            continue;
        }

        let field = Field::find(descriptor, name)?;
        if *json == Json::Null && !field.holds_null() {
            continue;
        }

        // A field has two names, and a reader keeps only the last field of a `oneof`.
        if let Some(other) = names.insert(field.slot, name) {
            refuse!("only one of `{other}` and `{name}` can be set");
        }
        let bytes = field
            .encode(json, depth)
            .map_err(|error| error.within(name))?;
        by_number.insert(field.number, bytes);
    }
    Ok(by_number.into_values().flatten().chain(undecoded).collect())
}

fn any(descriptor: &MessageDescriptor, json: &Json, depth: usize) -> Result<Vec<u8>> {
    if json.members().is_empty() {
        return Ok(Vec::new());
    }
    let Some(url) = json.text(TYPE_KEY) else {
        refuse!("an Any needs `{TYPE_KEY}`");
    };

    let others = json.members().iter().filter(|(name, _)| name != TYPE_KEY);
    let content = Json::Object(others.cloned().collect());
    let value = match (undecoded(&content), content_type(descriptor, url)) {
        (Some(bytes), _) => bytes,
        (None, None) => refuse!(
            "the schema does not define {}; give the content in base64, as `{BYTES_KEY}`",
            excerpt(url)
        ),
        (None, Some(of)) => match (WellKnown::of(&of), content.members()) {
            (Some(_), [(name, inner)]) if name == "value" => message(&of, inner, depth)?,
            (None | Some(WellKnown::Empty), members) => fields(&of, members, depth)?,
            _ => refuse!("an Any holds a {} as `value`", of.full_name()),
        },
    };

    let type_url = url.to_owned();
    Ok(Any { type_url, value }.encode_to_vec())
}

/// A field or an extension.
struct Field {
    number: u32,
    /// The number of the first field of its `oneof`, or else its own.
    slot: u32,
    kind: Kind,
    is_list: bool,
    is_map: bool,
    is_packed: bool,
    is_group: bool,
    has_presence: bool,
}

impl From<FieldDescriptor> for Field {
    fn from(field: FieldDescriptor) -> Field {
        let first = field
            .containing_oneof()
            .and_then(|oneof| oneof.fields().next());
        Field {
            number: field.number(),
            slot: first.as_ref().unwrap_or(&field).number(),
            kind: field.kind(),
            is_list: field.is_list(),
            is_map: field.is_map(),
            is_packed: field.is_packed(),
            is_group: field.is_group(),
            has_presence: field.supports_presence(),
        }
    }
}

impl From<ExtensionDescriptor> for Field {
    fn from(extension: ExtensionDescriptor) -> Field {
        Field {
            number: extension.number(),
            slot: extension.number(),
            kind: extension.kind(),
            is_list: extension.is_list(),
            is_map: extension.is_map(),
            is_packed: extension.is_packed(),
            is_group: extension.is_group(),
            has_presence: extension.supports_presence(),
        }
    }
}

impl Field {
    /// The name in the schema comes first, because the decoder writes that one.
    fn find(message: &MessageDescriptor, name: &str) -> Result<Field> {
        let by_name = message.get_field_by_name(name);
        if let Some(field) = by_name.or_else(|| message.get_field_by_json_name(name)) {
            return Ok(field.into());
        }

        match message.get_extension_by_json_name(name) {
            Some(extension) => Ok(extension.into()),
            None => refuse!("the schema has no field `{}`", excerpt(name)),
        }
    }

    /// For other fields, `null` means that they are not set.
    fn holds_null(&self) -> bool {
        match &self.kind {
            _ if self.is_list => false,
            Kind::Message(message) => matches!(WellKnown::of(message), Some(WellKnown::Value)),
            Kind::Enum(symbols) => symbols.full_name() == NULL_VALUE,
            _ => false,
        }
    }

    /// All occurrences of the field, with their tags.
    fn encode(&self, json: &Json, depth: usize) -> Result<Vec<u8>> {
        let wire_type = self.kind.wire_type();
        let mut out = Vec::new();
        match (json, &self.kind) {
            (Json::Object(members), Kind::Message(entry)) if self.is_map => {
                for (key, value) in map_entries(entry, members, depth)? {
                    self.put(wire_type, &[key, value].concat(), &mut out);
                }
            }
            (Json::Array(items), _) if self.is_list && self.is_packed => {
                let mut packed = Vec::new();
                for item in items {
                    packed.extend(self.payload(item, depth)?);
                }
                if !packed.is_empty() {
                    self.put(WireType::LengthDelimited, &packed, &mut out);
                }
            }
            (Json::Array(items), _) if self.is_list => {
                for item in items {
                    self.put(wire_type, &self.payload(item, depth)?, &mut out);
                }
            }
            _ if self.is_map => return Err(mismatch("an object", json)),
            _ if self.is_list => return Err(mismatch("an array", json)),
            _ => {
                // Other clients omit defaults, and keys must have the same bytes as theirs.
                let payload = self.payload(json, depth)?;
                let is_default = match wire_type {
                    WireType::LengthDelimited => payload.is_empty(),
                    _ => payload.iter().all(|byte| *byte == 0),
                };
                if self.has_presence || !is_default {
                    self.put(wire_type, &payload, &mut out);
                }
            }
        }
        Ok(out)
    }

    /// One value, without tag and length.
    fn payload(&self, json: &Json, depth: usize) -> Result<Vec<u8>> {
        match &self.kind {
            Kind::Message(descriptor) => message(descriptor, json, depth),
            kind => scalar(kind, json)
                .ok_or_else(|| Error::new(format!("expected {kind:?}, not {}", excerpt(json)))),
        }
    }

    fn put(&self, wire_type: WireType, payload: &[u8], out: &mut Vec<u8>) {
        if self.is_group {
            encode_key(self.number, WireType::StartGroup, out);
            out.extend_from_slice(payload);
            return encode_key(self.number, WireType::EndGroup, out);
        }

        encode_key(self.number, wire_type, out);
        if wire_type == WireType::LengthDelimited {
            encode_varint(payload.len() as u64, out);
        }
        out.extend_from_slice(payload);
    }
}

/// The encoded keys and values.
fn map_entries(
    entry: &MessageDescriptor,
    members: &[Member],
    depth: usize,
) -> Result<BTreeMap<Vec<u8>, Vec<u8>>> {
    let key_field = Field::from(entry.map_entry_key_field());
    let value_field = Field::from(entry.map_entry_value_field());

    let mut entries = BTreeMap::new();
    for (name, json) in members {
        let key = match (&key_field.kind, name.parse()) {
            (Kind::Bool, Ok(truth)) => Json::Boolean(truth),
            _ => Json::String(name.clone()),
        };
        let value = value_field
            .encode(json, depth)
            .map_err(|error| error.within(name))?;
        if entries
            .insert(key_field.encode(&key, depth)?, value)
            .is_some()
        {
            refuse!("the key {} occurs twice", excerpt(name));
        }
    }
    Ok(entries)
}

fn scalar(kind: &Kind, json: &Json) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    match (kind, json) {
        (Kind::Bool, Json::Boolean(truth)) => out.push(u8::from(*truth)),
        (Kind::String, Json::String(text)) => out.extend(text.bytes()),
        (Kind::Bytes, _) => return base64(json),
        (Kind::Enum(symbols), Json::Null) if symbols.full_name() == NULL_VALUE => out.push(0),
        (Kind::Enum(symbols), Json::String(name)) => {
            encode_varint(symbols.get_value_by_name(name)?.number() as u64, &mut out);
        }
        // The JSON mapping allows every number in quotes.
        (_, Json::Number(text) | Json::String(text)) => match kind {
            Kind::Float => out.extend(parse_float::<f32>(text)?.to_le_bytes()),
            Kind::Double => out.extend(parse_float::<f64>(text)?.to_le_bytes()),
            Kind::Int32 | Kind::Enum(_) => encode_varint(integer::<i32>(text)? as u64, &mut out),
            Kind::Int64 => encode_varint(integer::<i64>(text)? as u64, &mut out),
            Kind::Uint32 => encode_varint(integer::<u32>(text)?.into(), &mut out),
            Kind::Uint64 => encode_varint(integer(text)?, &mut out),
            Kind::Sint32 => put_signed(integer::<i32>(text)?.into(), &mut out),
            Kind::Sint64 => put_signed(integer(text)?, &mut out),
            Kind::Fixed32 => out.extend(integer::<u32>(text)?.to_le_bytes()),
            Kind::Fixed64 => out.extend(integer::<u64>(text)?.to_le_bytes()),
            Kind::Sfixed32 => out.extend(integer::<i32>(text)?.to_le_bytes()),
            Kind::Sfixed64 => out.extend(integer::<i64>(text)?.to_le_bytes()),
            _ => return None,
        },
        _ => return None,
    }
    Some(out)
}

/// Also reads `7.0` and `7e3`.
fn integer<T: FromStr>(text: &str) -> Option<T> {
    match text.parse() {
        Ok(number) => Some(number),
        Err(_) => Decimal::parse(text)?.normalized().to_string().parse().ok(),
    }
}

/// Reads both alphabets, with or without padding.
fn base64(json: &Json) -> Option<Vec<u8>> {
    const CONFIG: GeneralPurposeConfig = GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent);
    const STANDARD: GeneralPurpose = GeneralPurpose::new(&alphabet::STANDARD, CONFIG);
    const URL_SAFE: GeneralPurpose = GeneralPurpose::new(&alphabet::URL_SAFE, CONFIG);

    let text = json.as_str()?;
    STANDARD
        .decode(text)
        .or_else(|_| URL_SAFE.decode(text))
        .ok()
}
