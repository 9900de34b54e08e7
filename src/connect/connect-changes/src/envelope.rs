//! The schema of Debezium's change events, and its parts, which other records have too. Pure.

use std::sync::Arc;

use milena_connect_api::{Field, Schema, Type, Value};

pub fn required(name: &str, kind: Type) -> Field {
    Field::new(name, Schema::new(kind))
}

pub fn optional(name: &str, kind: Type) -> Field {
    Field::new(name, Schema::new(kind).or_null())
}

pub fn named(name: &str, fields: Vec<Field>) -> Schema {
    Schema::logical(Type::Struct(fields), name)
}

pub fn text(text: &str) -> Value {
    Value::String(text.to_owned())
}

/// The field `source`: what every database has, and then its `own` fields.
pub fn source_field(connector: &str, own: Vec<Field>) -> Field {
    let marks =
        "true,first,first_in_data_collection,last_in_data_collection,last,false,incremental";
    let snapshot = Schema::logical(Type::String, "io.debezium.data.Enum")
        .with_parameter("allowed", marks)
        .or_null();
    let snapshot = Schema {
        default: Some(text("false")),
        ..snapshot
    };

    let mut fields = vec![
        required("version", Type::String),
        required("connector", Type::String),
        required("name", Type::String),
        required("ts_ms", Type::Int64),
        Field::new("snapshot", snapshot),
        required("db", Type::String),
        optional("sequence", Type::String),
        optional("ts_us", Type::Int64),
        optional("ts_ns", Type::Int64),
    ];
    fields.extend(own);

    let name = format!("io.debezium.connector.{connector}.Source");
    Field::new("source", named(&name, fields))
}

pub fn transaction_field() -> Field {
    let fields = vec![
        required("id", Type::String),
        required("total_order", Type::Int64),
        required("data_collection_order", Type::Int64),
    ];
    Field::new("transaction", named("event.block", fields).or_null())
}

pub fn envelope_schema(row: Schema, source: Field) -> Schema {
    let row = Arc::new(row);
    let fields = vec![
        Field::new("before", row.clone()),
        Field::new("after", row),
        source,
        transaction_field(),
        required("op", Type::String),
        optional("ts_ms", Type::Int64),
        optional("ts_us", Type::Int64),
        optional("ts_ns", Type::Int64),
    ];
    Schema {
        version: Some(2),
        ..Schema::new(Type::Struct(fields))
    }
}
