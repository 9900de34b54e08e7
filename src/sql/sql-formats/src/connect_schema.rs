//! The schemas that Connect's `JsonConverter` writes into each record.

use milena_sql_core::SqlType;
use milena_text::logical::Logical;
use serde_json::Value as Json;

use crate::inference::{Inference, NameCase, decimal};
use crate::json_read::Meaning;
use crate::shape::Shape;

/// `None` if `text` is no such schema, or exceeds the limits of [`Inference`].
pub fn shape(text: &[u8]) -> Option<Shape> {
    let schema = serde_json::from_slice(text).ok()?;
    infer(&schema, &mut Inference::new(NameCase::AsInSchema), 0)
}

fn infer(schema: &Json, inference: &mut Inference, depth: usize) -> Option<Shape> {
    let depth = inference.enter(depth).ok()?;
    let name = schema["name"].as_str();

    let shape = match schema["type"].as_str()? {
        "bytes" if name.and_then(Logical::named) == Some(Logical::Decimal) => {
            let parameter = |name: &str| schema["parameters"][name].as_str();
            let scale: i32 = parameter("scale")?.parse().ok()?;
            let precision =
                parameter("connect.decimal.precision").and_then(|text| text.parse().ok());
            let ty = decimal(precision, scale.try_into().ok()).unwrap_or(SqlType::Any);
            Shape::Marked(Meaning::Decimal { scale }, ty)
        }
        "boolean" => Shape::Plain(SqlType::Boolean),
        "int8" | "int16" | "int32" => Shape::Plain(SqlType::Int),
        "int64" => Shape::Plain(SqlType::BigInt),
        "float" | "double" => Shape::Plain(SqlType::Double),
        "string" => Shape::Plain(SqlType::String),
        "bytes" => Shape::Plain(SqlType::Bytes),
        "array" => Shape::Array(infer(&schema["items"], inference, depth)?.into()),
        "map" if schema["keys"]["type"] == "string" => Shape::Map(
            SqlType::String,
            infer(&schema["values"], inference, depth)?.into(),
        ),
        // Any other map is written as an array of pairs.
        "map" => Shape::Plain(SqlType::Any),
        "struct" => {
            let mut fields = Vec::new();
            for field in schema["fields"].as_array()? {
                fields.push((
                    field["field"].as_str()?.to_owned(),
                    infer(field, inference, depth)?,
                ));
            }
            Shape::Struct(fields)
        }
        _ => return None,
    };
    Some(shape.named(name))
}
