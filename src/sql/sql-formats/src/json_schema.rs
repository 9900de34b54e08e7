//! JSON Schema: schemas for SQL types and SQL types for schemas, with the annotations of
//! Confluent's converter.

use milena_sql_core::SqlType;
use serde_json::{Map, Value as Json, json};

use crate::inference::{Inference, decimal};
use crate::json_read::{Meaning, Parsed};
use crate::shape::Shape;

const CLASSES: &str = "org.apache.kafka.connect.data.";

pub fn schema_of(ty: &SqlType) -> Json {
    let nullable = |ty| json!({ "oneOf": [{ "type": "null" }, schema_of(ty)] });
    let number = |kind, size| json!({ "type": kind, "connect.type": size });
    let logical = |kind, size, class| {
        let title = format!("{CLASSES}{class}");
        json!({ "type": kind, "connect.type": size, "connect.version": 1, "title": title })
    };

    match ty {
        SqlType::Boolean => json!({ "type": "boolean" }),
        SqlType::Int => number("integer", "int32"),
        SqlType::BigInt => number("integer", "int64"),
        SqlType::Double => number("number", "float64"),
        SqlType::Bytes => number("string", "bytes"),
        SqlType::String | SqlType::Any | SqlType::Null => json!({ "type": "string" }),
        SqlType::Date => logical("integer", "int32", "Date"),
        SqlType::Time => logical("integer", "int32", "Time"),
        SqlType::Timestamp => logical("integer", "int64", "Timestamp"),
        SqlType::Decimal { precision, scale } => {
            let mut schema = logical("number", "bytes", "Decimal");
            schema["connect.parameters"] = json!({
                "scale": scale.to_string(),
                "connect.decimal.precision": precision.to_string(),
            });
            schema
        }
        SqlType::Array(element) => json!({ "type": "array", "items": nullable(element) }),
        SqlType::Map(_, value) => {
            json!({
                "type": "object",
                "connect.type": "map",
                "additionalProperties": nullable(value),
            })
        }
        SqlType::Struct(fields) => {
            let properties = fields.iter().enumerate().map(|(index, field)| {
                let mut schema = nullable(&field.ty);
                schema["connect.index"] = json!(index);
                (field.name.clone(), schema)
            });
            json!({ "type": "object", "properties": Map::from_iter(properties) })
        }
    }
}

pub fn shape(text: &str, inference: &mut Inference) -> Parsed<Shape> {
    let root: Json = serde_json::from_str(text).map_err(|error| error.to_string())?;
    infer(&root, &root, inference, 0)
}

fn infer(root: &Json, schema: &Json, inference: &mut Inference, depth: usize) -> Parsed<Shape> {
    let depth = inference.enter(depth)?;
    if let Some(address) = schema["$ref"].as_str() {
        let target = address
            .strip_prefix('#')
            .and_then(|pointer| root.pointer(pointer))
            .ok_or("it refers to another schema")?;
        return infer(root, target, inference, depth);
    }

    if let Some(branches) = ["oneOf", "anyOf", "allOf"]
        .iter()
        .find_map(|key| schema[key].as_array())
    {
        // A union with null has the type of its other branch. Any other union is read as text.
        let not_null = Vec::from_iter(branches.iter().filter(|branch| branch["type"] != "null"));
        return match not_null[..] {
            [only] => infer(root, only, inference, depth),
            _ => Ok(Shape::Plain(SqlType::String)),
        };
    }

    let first_listed = schema["type"]
        .as_array()
        .and_then(|kinds| kinds.iter().find(|kind| *kind != "null"));
    let kind = first_listed.unwrap_or(&schema["type"]).as_str();
    let class = schema["title"]
        .as_str()
        .and_then(|title| title.strip_prefix(CLASSES));
    let parameter = |name| {
        schema["connect.parameters"][name]
            .as_str()
            .and_then(|text| text.parse().ok())
    };

    let mut part = |schema| infer(root, schema, inference, depth);
    let shape = match (kind, schema["connect.type"].as_str(), class) {
        (.., Some("Decimal")) => {
            let ty = decimal(parameter("connect.decimal.precision"), parameter("scale"))?;
            let scale = schema["connect.parameters"]["scale"].as_str();
            match scale.and_then(|text| text.parse().ok()) {
                Some(scale) => Shape::Marked(Meaning::Decimal { scale }, ty),
                None => Shape::Plain(ty),
            }
        }
        (.., Some("Date")) => Shape::Plain(SqlType::Date),
        (.., Some("Time")) => Shape::Plain(SqlType::Time),
        (.., Some("Timestamp")) => Shape::Plain(SqlType::Timestamp),
        (Some("boolean"), ..) => Shape::Plain(SqlType::Boolean),
        (Some("integer"), Some("int8" | "int16" | "int32"), _) => Shape::Plain(SqlType::Int),
        (Some("integer"), ..) => Shape::Plain(SqlType::BigInt),
        (Some("number"), ..) => Shape::Plain(SqlType::Double),
        (Some("string"), Some("bytes"), _) => Shape::Plain(SqlType::Bytes),
        (Some("array"), Some("map"), _) => {
            let entry = &schema["items"]["properties"];
            Shape::map(&part(&entry["key"])?, part(&entry["value"])?)
        }
        (Some("array"), ..) => Shape::Array(part(&schema["items"])?.into()),
        (Some("object") | None, ..) if let Some(properties) = schema["properties"].as_object() => {
            let mut properties = Vec::from_iter(properties);
            properties
                .sort_by_key(|(_, schema)| schema["connect.index"].as_u64().unwrap_or(u64::MAX));

            let mut fields = Vec::new();
            for (name, schema) in properties {
                fields.push((inference.name(name), infer(root, schema, inference, depth)?));
            }
            Shape::Struct(fields)
        }
        (Some("object"), ..) => Shape::Map(
            SqlType::String,
            part(&schema["additionalProperties"])?.into(),
        ),
        _ => Shape::Plain(SqlType::String),
    };
    Ok(shape.named(schema["title"].as_str()))
}
