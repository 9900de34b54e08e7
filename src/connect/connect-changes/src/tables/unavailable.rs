//! How an event says that it lacks a large (TOAST) value, which the server does not send if an
//! update leaves it unchanged. The source writes these marks, and the sink then keeps the column.
//! Pure.

use milena_connect_api::Value;

/// Debezium's default for such a value.
pub const PLACEHOLDER: &str = "__debezium_unavailable_value";

/// With the name of a field, the header for a value that `is_placeholder` does not recognise: a
/// number, a vector or a geometry cannot hold the placeholder, and a configuration can replace or
/// cut it.
pub const HEADER_PREFIX: &str = "__milena.unavailable.";

/// Whether the value is one of the forms of the default placeholder.
pub fn is_placeholder(value: &Value) -> bool {
    match value {
        Value::String(text) => {
            // An hstore as JSON has the placeholder as its key.
            let json_key = text.strip_prefix("{\"");
            text == PLACEHOLDER || json_key.is_some_and(|key| key.starts_with(PLACEHOLDER))
        }
        Value::Bytes(bytes) => bytes == PLACEHOLDER.as_bytes(),
        Value::Array(items) if items.len() == 1 => is_placeholder(&items[0]),
        Value::Array(items) => {
            let expected = PLACEHOLDER.bytes().map(|byte| Some(i64::from(byte)));
            items.iter().map(crate::tables::value::integer).eq(expected)
        }
        Value::Map(pairs) => pairs.len() == 1 && is_placeholder(&pairs[0].0),
        _ => false,
    }
}
