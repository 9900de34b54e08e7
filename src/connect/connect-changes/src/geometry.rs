//! Debezium's schemas of shapes. They hold the well-known binary form (WKB).

use std::sync::Arc;

use milena_connect_api::{Field, Schema, Type};

use crate::envelope::{named, optional, required};

pub fn schema(name: &str, doc: &str, fields: Vec<Field>) -> Schema {
    Schema {
        doc: Some(doc.to_owned()),
        ..named(&format!("io.debezium.data.geometry.{name}"), fields)
    }
}

pub fn wkb_fields() -> Vec<Field> {
    vec![required("wkb", Type::Bytes), optional("srid", Type::Int32)]
}

pub fn point_schema() -> Schema {
    let fields = vec![
        required("x", Type::Float64),
        required("y", Type::Float64),
        optional("wkb", Type::Bytes),
        optional("srid", Type::Int32),
    ];
    schema("Point", "Geometry (POINT)", fields)
}

/// For a shape of any kind. Debezium makes it optional even for a column that is NOT NULL.
pub fn any_schema() -> Schema {
    let text = Arc::new(Schema::new(Type::String));
    let mut fields = wkb_fields();
    fields.push(optional("extensions", Type::Map(text.clone(), text)));

    Schema {
        version: Some(2),
        ..schema("Geometry", "Geometry", fields).or_null()
    }
}
