//! Debezium's transforms of change events.

mod expand;
pub mod outbox;
pub mod router;
pub mod unwrap;

use std::sync::Arc;

use milena_connect_api::{Data, Schema, Value};

/// The schema of `data`, if it is a change event.
fn envelope(data: &Data) -> Option<&Arc<Schema>> {
    data.schema.as_ref().filter(|schema| schema.is_envelope())
}

/// The schema and the value of a struct's field. The value is null if the struct is.
fn field<'a>(
    (schema, value): (&'a Schema, &'a Value),
    name: &str,
) -> Option<(&'a Arc<Schema>, &'a Value)> {
    let position = schema.position(name)?;
    Some((&schema.fields()[position].schema, field_at(value, position)))
}

/// The field at `position` of a struct, or null.
fn field_at(value: &Value, position: usize) -> &Value {
    match value {
        Value::Struct(values) => values.get(position).unwrap_or(&Value::Null),
        _ => &Value::Null,
    }
}
