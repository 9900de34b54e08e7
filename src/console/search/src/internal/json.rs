//! Turns the types of the wire into JSON. `generated` lists them with their fields.

use bytes::Bytes;
use milena_client::registry::RecordPart;
use milena_text::date::iso;
use milena_text::json::Json;
use milena_types::Uuid;
use milena_wire::{Str, TaggedField, UnknownTags};

pub(super) trait InternalRecord {
    /// The fields of the key or the value, after the `type` of the record.
    fn part(&self, part: RecordPart) -> Json<'static>;
}

pub(super) trait ToJson {
    fn to_json(&self) -> Json<'static>;
}

/// Implements [`ToJson`] for a struct.
macro_rules! fields {
    ($name:ty: $($field:ident)*) => {
        impl ToJson for $name {
            fn to_json(&self) -> Json<'static> {
                object(&[$((stringify!($field), &self.$field)),*])
            }
        }
    };
}

/// Implements [`InternalRecord`] for an enum whose variants hold a key and a value, or only a value.
macro_rules! variants {
    ($name:ty: $($variant:ident)*) => {
        impl InternalRecord for $name {
            fn part(&self, part: RecordPart) -> Json<'static> {
                match (self, part) {$(
                    (Self::$variant(key, ..), RecordPart::Key) => typed(stringify!($variant), key),
                    (Self::$variant(.., value), RecordPart::Value) => typed(stringify!($variant), value),
                )*}
            }
        }
    };
}

pub(super) use {fields, variants};

pub(super) fn typed(name: &'static str, fields: &dyn ToJson) -> Json<'static> {
    let mut members = vec![("type".into(), Json::String(name.into()))];
    if let Json::Object(fields) = fields.to_json() {
        members.extend(fields);
    }
    Json::Object(members)
}

pub(super) fn object(fields: &[(&'static str, &dyn ToJson)]) -> Json<'static> {
    let mut members = Vec::new();
    for &(name, value) in fields {
        let value = match value.to_json() {
            Json::Array(tags) if name == "unknown_tagged_fields" && tags.is_empty() => continue,
            Json::Number(digits) if name.contains("timestamp") => match digits.parse() {
                Ok(millis @ 1..) => Json::String((iso::format_timestamp(millis) + "Z").into()),
                _ => Json::Number(digits),
            },
            other => other,
        };
        members.push((name.into(), value));
    }
    Json::Object(members)
}

macro_rules! displayed_as {
    ($variant:ident: $($name:ty),*) => {$(
        impl ToJson for $name {
            fn to_json(&self) -> Json<'static> {
                Json::$variant(self.to_string().into())
            }
        }
    )*};
}

displayed_as! { Number: i8, i16, u16, i32, u32, i64 }
displayed_as! { String: Str, Uuid }
fields! { TaggedField: tag data }

impl ToJson for bool {
    fn to_json(&self) -> Json<'static> {
        Json::Boolean(*self)
    }
}

/// One character for each byte.
impl ToJson for Bytes {
    fn to_json(&self) -> Json<'static> {
        Json::String(self.iter().copied().map(char::from).collect())
    }
}

impl<T: ToJson> ToJson for Option<T> {
    fn to_json(&self) -> Json<'static> {
        self.as_ref().map_or(Json::Null, T::to_json)
    }
}

impl<T: ToJson> ToJson for Vec<T> {
    fn to_json(&self) -> Json<'static> {
        Json::Array(self.iter().map(T::to_json).collect())
    }
}

impl ToJson for UnknownTags {
    fn to_json(&self) -> Json<'static> {
        self.to_vec().to_json()
    }
}
