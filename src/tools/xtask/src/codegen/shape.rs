//! What a definition means for the generated struct: which fields it has, which are optional, and
//! their defaults.

use milena_definitions::{Field, Message, Struct, Type, Versions};

/// The fields that exist in any version of the struct.
pub fn live_fields(structure: &Struct) -> Vec<&Field> {
    structure
        .fields
        .iter()
        .filter(|field| !field.versions.and(structure.versions).is_empty())
        .collect()
}

/// Whether the field may be null in any version. Its Rust type is then an `Option`.
pub fn is_optional(field: &Field, possible: Versions) -> bool {
    !field.nullable.and(field.versions).and(possible).is_empty() || field.default == "null"
}

/// Whether any version of the struct is flexible, and so has tagged fields.
pub fn has_tags(message: &Message, structure: &Struct) -> bool {
    !message.flexible.and(structure.versions).is_empty()
}

/// An expression for the default value of a field.
pub fn default_value(field: &Field, possible: Versions) -> String {
    let optional = is_optional(field, possible);
    if field.default == "null" {
        return "None".into();
    }

    let value = match &field.kind {
        Type::Bool => (field.default == "true").to_string(),
        Type::Float64 if field.default.is_empty() => "0.0".into(),
        Type::Int8
        | Type::Int16
        | Type::Uint16
        | Type::Int32
        | Type::Uint32
        | Type::Int64
        | Type::Float64 => {
            if field.default.is_empty() {
                "0".into()
            } else {
                number(&field.default)
            }
        }
        Type::Uuid => {
            assert!(
                field.default.is_empty(),
                "{}: no definition gives a uuid as default",
                field.name
            );
            "Uuid::ZERO".into()
        }
        Type::String if field.default.is_empty() => "Str::new()".into(),
        Type::String => format!("Str::from_static({:?})", field.default),
        Type::Bytes => "Bytes::new()".into(),
        // Kafka's default for records is always null. If they may not be null, they are empty.
        Type::Records if optional => return "None".into(),
        Type::Records => "Records::new()".into(),
        Type::Struct(name) => format!("{name}::default()"),
        Type::Array(_) => "Vec::new()".into(),
    };

    if optional {
        format!("Some({value})")
    } else {
        value
    }
}

/// A number as Rust code, with names for the extremes.
fn number(text: &str) -> String {
    match text {
        "2147483647" | "0x7fffffff" => "i32::MAX".into(),
        "-2147483648" => "i32::MIN".into(),
        "9223372036854775807" => "i64::MAX".into(),
        _ => text.to_owned(),
    }
}
