//! Debezium's `BinaryDataConverter`: bytes that an application has serialised pass unchanged. Other
//! data, such as heartbeats, go to a second converter, the delegate.

use bytes::Bytes;
use milena_connect_api::{Data, Key, KeyType, Result, Type, Value};

use crate::model::{Logical, optional, refuse};

pub const CLASS: &str = "io.debezium.converters.BinaryDataConverter";

/// The keys of the delegate are under this one.
pub const DELEGATE: Key = Key::optional(
    "delegate.converter.type",
    KeyType::Class,
    "The converter for data other than bytes.",
);

pub fn needs_delegate(data: &Data) -> bool {
    let schema = data.schema.as_deref();
    if schema.is_some_and(|schema| schema.kind != Type::Bytes) {
        return true;
    }

    match data.value {
        Value::Null => false,
        Value::Bytes(_) => schema.and_then(Logical::of).is_some(),
        _ => true,
    }
}

pub fn encode(data: &Data) -> Result<Option<Bytes>> {
    if needs_delegate(data) {
        refuse!(
            "the data are not bytes, so the converter needs `{}`",
            DELEGATE.name
        );
    }

    match &data.value {
        Value::Bytes(bytes) => Ok(Some(bytes.clone())),
        _ => Ok(None),
    }
}

pub fn decode(bytes: Option<Bytes>) -> Data {
    let value = bytes.map_or(Value::Null, Value::Bytes);
    Data::new(&optional(Type::Bytes), value)
}
