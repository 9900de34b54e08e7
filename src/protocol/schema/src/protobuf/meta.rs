//! Confluent's option `confluent.field_meta`, which holds what Protobuf's types do not say.

use prost_reflect::{FieldDescriptor, MapKey, Value};

/// An entry of the `params` in the option `confluent.field_meta`, such as the `scale` of a decimal.
pub fn field_parameter(field: &FieldDescriptor, key: &str) -> Option<String> {
    let options = field.options();
    let (_, meta) = options
        .extensions()
        .find(|(extension, _)| extension.full_name() == "confluent.field_meta")?;
    let parameters = meta.as_message()?.get_field_by_name("params")?;

    // A map, or the list of its entries: that depends on how `confluent/meta.proto` declares the
    // field.
    if let Value::Map(entries) = &*parameters {
        let value = entries.get(&MapKey::String(key.into()))?;
        return value.as_str().map(String::from);
    }
    let entry = parameters
        .as_list()?
        .iter()
        .find(|entry| text(entry, "key").as_deref() == Some(key))?;
    text(entry, "value")
}

fn text(message: &Value, field: &str) -> Option<String> {
    message
        .as_message()?
        .get_field_by_name(field)?
        .as_str()
        .map(String::from)
}
