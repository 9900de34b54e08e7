//! Turns a Protobuf record into JSON.
//!
//! `prost-reflect` has a JSON writer too. It drops unknown fields, writes maps in hash order, and
//! gives up the whole record for one value that the JSON mapping lacks.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost::Message;
use prost_reflect::prost::encoding::DecodeContext;
use prost_reflect::prost_types::Any;
use prost_reflect::{
    DynamicMessage, Kind, MapKey, MessageDescriptor, ReflectMessage, UnknownField, Value,
};
use serde_json::json;

use super::Protobuf;
use super::well_known::{NULL_VALUE, TYPE_KEY, WellKnown, content_type};
use crate::decoded::{BYTES_KEY, Decoded, Form};
use crate::document::Quoted;
use crate::error::{Error, Result, deeper, excerpt};

/// Encoded fields, by their numbers.
type RawFields = BTreeMap<u32, Vec<u8>>;

impl Protobuf {
    pub fn decode(&self, mut payload: &[u8], form: Form) -> Result<Decoded> {
        let descriptor = self.message(&mut payload)?;
        let mut decoder = Decoder::default();
        if self.file.messages().next().as_ref() != Some(&descriptor) {
            decoder.out.message = Some(descriptor.full_name().to_owned());
        }

        match DynamicMessage::decode(descriptor.clone(), payload) {
            Ok(message) => decoder.message(&message, 0)?,
            Err(error) if form == Form::Columns => return Err(Error::new(error)),
            Err(error) => {
                let (message, malformed) = salvage(&descriptor, payload)?;
                decoder.out.warning = Some(error.to_string());
                decoder.object(&message, malformed, 1)?;
            }
        }
        Ok(decoder.out)
    }
}

/// The fields that can be decoded, and the bytes of the others, such as a string in Latin-1.
fn salvage(
    descriptor: &MessageDescriptor,
    mut payload: &[u8],
) -> Result<(DynamicMessage, RawFields)> {
    // The items of a repeated field stay together, so that they keep their order.
    let mut by_number = RawFields::new();
    while !payload.is_empty() {
        let field =
            UnknownField::decode(&mut payload, DecodeContext::default()).map_err(Error::new)?;
        field.encode(by_number.entry(field.number()).or_default());
    }

    let mut message = DynamicMessage::new(descriptor.clone());
    let mut malformed = RawFields::new();
    for (number, bytes) in by_number {
        if DynamicMessage::decode(descriptor.clone(), &bytes[..]).is_ok() {
            message.merge(&bytes[..]).map_err(Error::new)?;
        } else {
            malformed.insert(number, bytes);
        }
    }
    Ok((message, malformed))
}

#[derive(Default)]
struct Decoder {
    out: Decoded,
    /// Inside an `Any`, fields are in the order of their names.
    open_anys: usize,
}

impl Decoder {
    fn message(&mut self, message: &DynamicMessage, depth: usize) -> Result<()> {
        let depth = deeper(depth)?;
        let has_unknown_fields = message.unknown_fields().next().is_some();

        match WellKnown::of(&message.descriptor()) {
            None | Some(WellKnown::Empty) => self.object(message, RawFields::new(), depth),
            Some(_) if has_unknown_fields => self.bytes_of(message),
            Some(WellKnown::Any) => self.any(message, depth),
            Some(WellKnown::Text) => match exact_text(message) {
                Some(text) => self.out.put(text),
                None => self.bytes_of(message),
            },
            Some(WellKnown::Wrapper(field)) => {
                let value = message.get_field(&field);
                if looks_undecoded(&value) {
                    return self.bytes_of(message);
                }
                self.value(&value, &field.kind(), depth)
            }
            Some(WellKnown::Value) => match message.fields().next() {
                Some((field, value)) if is_json(value) => self.value(value, &field.kind(), depth),
                _ => self.bytes_of(message),
            },
        }
    }

    fn bytes_of(&mut self, message: &DynamicMessage) -> Result<()> {
        let reason = format!("a {} has no form in JSON", message.descriptor().full_name());
        self.out.put('{')?;
        self.out.put_undecoded(&message.encode_to_vec(), reason)?;
        self.out.put('}')
    }

    fn object(
        &mut self,
        message: &DynamicMessage,
        malformed: RawFields,
        depth: usize,
    ) -> Result<()> {
        self.out.put('{')?;
        self.members(message, malformed, depth)?;
        self.out.put('}')
    }

    fn members(
        &mut self,
        message: &DynamicMessage,
        malformed: RawFields,
        depth: usize,
    ) -> Result<()> {
        let descriptor = message.descriptor();
        let mut members = Vec::new();
        for field in descriptor.fields() {
            let has_value = !field.supports_presence() || message.has_field(&field);
            if has_value && !malformed.contains_key(&field.number()) {
                members.push((
                    field.name().to_owned(),
                    message.get_field(&field),
                    field.kind(),
                ));
            }
        }
        for (extension, value) in message.extensions() {
            members.push((
                extension.json_name().to_owned(),
                Cow::Borrowed(value),
                extension.kind(),
            ));
        }
        if self.open_anys > 0 {
            members.sort_by(|(left, ..), (right, ..)| left.cmp(right));
        }

        for (name, value, kind) in members {
            self.key(&name)?;
            self.value(&value, &kind, depth)?;
        }

        let mut undecoded = Vec::from_iter(malformed.into_values().flatten());
        for field in message.unknown_fields() {
            field.encode(&mut undecoded);
        }
        if !undecoded.is_empty() {
            let reason = format!("the schema lacks fields of a {}", descriptor.full_name());
            self.out.put_undecoded(&undecoded, reason)?;
        }
        Ok(())
    }

    fn key(&mut self, name: &str) -> Result<()> {
        self.out.separate();
        self.out.put(format_args!("{}:", Quoted(name)))
    }

    fn any(&mut self, message: &DynamicMessage, depth: usize) -> Result<()> {
        let Any { type_url, value } = message.transcode_to().map_err(Error::new)?;
        if type_url.is_empty() && value.is_empty() {
            return self.out.put("{}");
        }

        let content = content_type(&message.descriptor(), &type_url)
            .map(|descriptor| DynamicMessage::decode(descriptor, &value[..]));
        self.out
            .put(format_args!(r#"{{"{TYPE_KEY}":{}"#, Quoted(&type_url)))?;

        self.open_anys += 1;
        match content {
            Some(Ok(content)) if WellKnown::of(&content.descriptor()).is_some() => {
                self.key("value")?;
                self.message(&content, depth)?;
            }
            Some(Ok(content)) => self.members(&content, RawFields::new(), depth)?,
            Some(Err(error)) => self.out.put_undecoded(&value, error)?,
            None => {
                let reason = format!("the schema does not define {}", excerpt(Quoted(&type_url)));
                self.out.put_undecoded(&value, reason)?;
            }
        }
        self.open_anys -= 1;
        self.out.put('}')
    }

    fn value(&mut self, value: &Value, kind: &Kind, depth: usize) -> Result<()> {
        match value {
            Value::Bool(truth) => self.out.put(truth),
            Value::I32(number) => self.out.put(number),
            Value::I64(number) => self.out.put(number),
            Value::U32(number) => self.out.put(number),
            Value::U64(number) => self.out.put(number),
            Value::F32(number) => {
                let digits = serde_json::to_string(number).map_err(Error::new)?;
                self.out.put_float(f64::from(*number), digits)
            }
            Value::F64(number) => self.out.put_float(*number, json!(number)),
            Value::String(text) => self.out.put(Quoted(text)),
            Value::Bytes(bytes) => self.out.put(Quoted(&BASE64_STANDARD.encode(bytes))),
            Value::EnumNumber(number) => {
                match kind.as_enum().and_then(|of| of.get_value(*number)) {
                    Some(symbol) if symbol.parent_enum().full_name() == NULL_VALUE => {
                        self.out.put("null")
                    }
                    Some(symbol) => self.out.put(Quoted(symbol.name())),
                    None => self.out.put(number),
                }
            }
            Value::Message(message) => self.message(message, depth),
            Value::List(items) => {
                self.out.put('[')?;
                for item in items {
                    self.out.separate();
                    self.value(item, kind, deeper(depth)?)?;
                }
                self.out.put(']')
            }
            Value::Map(entries) => {
                let entry = kind.as_message().expect("a map's entries are messages");
                let kind = entry.map_entry_value_field().kind();
                let sorted =
                    BTreeMap::from_iter(entries.iter().map(|(key, value)| (key_text(key), value)));

                self.out.put('{')?;
                for (key, value) in sorted {
                    self.key(&key)?;
                    self.value(value, &kind, deeper(depth)?)?;
                }
                self.out.put('}')
            }
        }
    }
}

/// The string for a timestamp, a duration or a field mask, if it is read back as the same value.
fn exact_text(message: &DynamicMessage) -> Option<serde_json::Value> {
    let text = serde_json::to_value(message).ok()?;
    let read = DynamicMessage::deserialize(message.descriptor(), &text).ok()?;
    (read.encode_to_vec() == message.encode_to_vec()).then_some(text)
}

/// Whether the fields of a `Struct` would be read back as its bytes.
fn looks_undecoded(value: &Value) -> bool {
    value.as_map().is_some_and(|fields| {
        fields.len() == 1 && fields.contains_key(&MapKey::String(BYTES_KEY.to_owned()))
    })
}

/// Whether the JSON for the content of a `Value` also tells its kind.
fn is_json(content: &Value) -> bool {
    match content {
        Value::F64(number) => number.is_finite(),
        Value::EnumNumber(number) => *number == 0,
        Value::Message(inner) => {
            inner.unknown_fields().next().is_none()
                && !inner.fields().any(|(_, value)| looks_undecoded(value))
        }
        _ => true,
    }
}

fn key_text(key: &MapKey) -> String {
    match key {
        MapKey::Bool(truth) => truth.to_string(),
        MapKey::I32(number) => number.to_string(),
        MapKey::I64(number) => number.to_string(),
        MapKey::U32(number) => number.to_string(),
        MapKey::U64(number) => number.to_string(),
        MapKey::String(text) => text.clone(),
    }
}
