//! Avro: schemas for SQL types, SQL types for schemas, and the binary encoding of values.

use milena_schema::avro::{Avro, Field, Kind, Type, TypeId, put_block, put_bytes, put_long};
use milena_sql_core::{Decimal, MAX_PRECISION, Rounding, SqlType, Value};
use milena_text::date::DAY_MS;
use serde_json::{Value as Json, json};

use crate::inference::{Inference, NameCase, decimal};
use crate::json_read::{BytesAs, Meaning, Parsed, Parser};
use crate::shape::{Shape, Typing};

/// The schema that ksqlDB gives a type. `name` is the full name of the outermost record.
pub fn schema_of(ty: &SqlType, name: &str) -> Json {
    let field = |field: &str, ty| {
        let schema = schema_of(ty, &format!("{name}_{field}"));
        json!({ "name": field, "type": ["null", schema], "default": null })
    };
    let logical = |physical, logical, class| {
        let class = format!("org.apache.kafka.connect.data.{class}");
        json!({
            "type": physical,
            "logicalType": logical,
            "connect.version": 1,
            "connect.name": class,
        })
    };

    match ty {
        SqlType::Boolean => json!("boolean"),
        SqlType::Int => json!("int"),
        SqlType::BigInt => json!("long"),
        SqlType::Double => json!("double"),
        SqlType::Bytes => json!("bytes"),
        SqlType::String | SqlType::Any | SqlType::Null => json!("string"),
        SqlType::Date => logical("int", "date", "Date"),
        SqlType::Time => logical("int", "time-millis", "Time"),
        SqlType::Timestamp => logical("long", "timestamp-millis", "Timestamp"),
        SqlType::Decimal { precision, scale } => {
            let mut schema = logical("bytes", "decimal", "Decimal");
            schema["precision"] = json!(precision);
            schema["scale"] = json!(scale);
            schema["connect.parameters"] = json!({
                "scale": scale.to_string(),
                "connect.decimal.precision": precision.to_string(),
            });
            schema
        }
        SqlType::Array(element) => {
            json!({ "type": "array", "items": ["null", schema_of(element, name)] })
        }
        SqlType::Map(key, value) => {
            let fields = [field("key", key), field("value", value)];
            let entry = json!({
                "type": "record",
                "name": name,
                "fields": fields,
                "connect.internal.type": "MapEntry",
            });
            json!({ "type": "array", "items": entry })
        }
        SqlType::Struct(fields) => {
            let fields =
                Vec::from_iter(fields.iter().map(|member| field(&member.name, &member.ty)));
            json!({ "type": "record", "name": name, "fields": fields })
        }
    }
}

pub fn shape(avro: &Avro, inference: &mut Inference) -> Parsed<Shape> {
    infer(avro, avro.root(), inference, 0)
}

fn infer(avro: &Avro, id: TypeId, inference: &mut Inference, depth: usize) -> Parsed<Shape> {
    let depth = inference.enter(depth)?;
    let node = &avro[id];

    let shape = match &node.kind {
        Kind::Union(branches) => match avro.only_branch(branches) {
            Some(only) => infer(avro, only, inference, depth)?,
            // The text of whichever branch a record has.
            None => Shape::Plain(SqlType::String),
        },
        Kind::Map(values) => Shape::Map(
            SqlType::String,
            infer(avro, *values, inference, depth)?.into(),
        ),
        Kind::Array(items) => match infer(avro, *items, inference, depth)? {
            Shape::Struct(pair) if is_map_entry(&avro[*items]) && pair.len() == 2 => {
                Shape::map(&pair[0].1, pair[1].1.clone())
            }
            element => Shape::Array(element.into()),
        },
        Kind::Record { fields, .. } => {
            let mut columns = Vec::new();
            for field in fields {
                columns.push((
                    inference.name(&field.name),
                    infer(avro, field.of, inference, depth)?,
                ));
            }
            Shape::Struct(columns)
        }
        _ if let Some(unit) = node.logical_type().and(node.time_type()) => {
            return Ok(Shape::Marked(Meaning::AvroTime(unit), simple_type(node)?));
        }
        _ => Shape::Plain(simple_type(node)?),
    };
    Ok(shape.named(node.text("connect.name")))
}

fn simple_type(node: &Type) -> Parsed<SqlType> {
    Ok(match (&node.kind, node.logical_type()) {
        (Kind::Bytes | Kind::Fixed(_), Some("decimal")) => {
            decimal(node.number("precision"), node.number("scale"))?
        }
        (Kind::Int, Some("date")) => SqlType::Date,
        (Kind::Int, Some("time-millis")) => SqlType::Time,
        (Kind::Long, Some("timestamp-millis")) => SqlType::Timestamp,
        (Kind::Boolean, _) => SqlType::Boolean,
        (Kind::Int, _) => SqlType::Int,
        (Kind::Long, _) => SqlType::BigInt,
        (Kind::Float | Kind::Double, _) => SqlType::Double,
        (Kind::Bytes | Kind::Fixed(_), _) => SqlType::Bytes,
        _ => SqlType::String,
    })
}

/// Whether a record is the entry of a map that Connect has written as an array.
fn is_map_entry(node: &Type) -> bool {
    node.text("connect.internal.type") == Some("MapEntry") || node.simple_label() == "MapEntry"
}

/// Appends what follows the schema id.
pub fn encode(avro: &Avro, value: &Value, ty: &SqlType, out: &mut Vec<u8>) -> Parsed<()> {
    match (&avro[avro.root()].kind, value) {
        // Confluent's serialisers write top-level bytes without their length.
        (Kind::Bytes, Value::Bytes(bytes)) => out.extend_from_slice(bytes),
        (Kind::Bytes, Value::Decimal(number)) => {
            let bytes = decimal_bytes(&avro[avro.root()], number);
            out.extend(bytes.ok_or("the value does not fit the Avro type bytes")?);
        }
        _ => put(avro, avro.root(), value, ty, out)?,
    }
    Ok(())
}

fn put(avro: &Avro, id: TypeId, value: &Value, ty: &SqlType, out: &mut Vec<u8>) -> Parsed<()> {
    let node = &avro[id];
    match (&node.kind, value, ty) {
        (Kind::Union(branches), ..) => put_union(avro, branches, value, ty, out),
        (Kind::Array(items), Value::Array(values), SqlType::Array(element)) => {
            put_block(values.iter(), out, |value, out| {
                put(avro, *items, value, element, out)
            })
        }
        (Kind::Array(items), Value::Map(entries), SqlType::Map(key, value)) => {
            let entry =
                SqlType::structure([("key", (**key).clone()), ("value", (**value).clone())]);
            put_block(entries.iter(), out, |(key, value), out| {
                let pair = Value::structure([key.clone(), value.clone()]);
                put(avro, *items, &pair, &entry, out)
            })
        }
        (Kind::Map(values), Value::Map(entries), SqlType::Map(_, value_type)) => {
            put_block(entries.iter(), out, |(key, value), out| {
                put_bytes(key.to_string().as_bytes(), out);
                put(avro, *values, value, value_type, out)
            })
        }
        (Kind::Record { fields, .. }, Value::Struct(values), SqlType::Struct(columns)) => {
            put_record(avro, fields, values, columns, out)
        }
        (Kind::Record { error: true, .. }, _, _) => {
            Err("the value does not fit the Avro type error".into())
        }
        _ => put_simple(node, value, out).ok_or_else(|| {
            format!("the value does not fit the Avro type {}", node.kind.name()).into()
        }),
    }
}

/// Writes the first branch that fits, or fails with the problem of the last.
fn put_union(
    avro: &Avro,
    branches: &[TypeId],
    value: &Value,
    ty: &SqlType,
    out: &mut Vec<u8>,
) -> Parsed<()> {
    // Every number fits a float, but may lose digits there.
    let rounding = |branch: TypeId| match avro[branch].kind {
        Kind::Float => 2,
        Kind::Double => 1,
        _ => 0,
    };
    let exact_first = (0..=2).flat_map(|rank| {
        branches
            .iter()
            .enumerate()
            .filter(move |(_, branch)| rounding(**branch) == rank)
    });

    let start = out.len();
    let mut problem = None;
    for (index, branch) in exact_first {
        put_long(index as i64, out);
        match put(avro, *branch, value, ty, out) {
            Ok(()) => return Ok(()),
            Err(why) => problem = Some(why),
        }
        out.truncate(start);
    }

    Err(problem.unwrap_or_else(|| "the union has no branch".into()))
}

/// Gives each field the value of the column with its name, or else its default.
fn put_record(
    avro: &Avro,
    fields: &[Field],
    values: &[Value],
    columns: &[milena_sql_core::Field],
    out: &mut Vec<u8>,
) -> Parsed<()> {
    for (index, field) in fields.iter().enumerate() {
        let is_in_place = columns
            .get(index)
            .is_some_and(|column| column.name == field.name);
        let position = if is_in_place {
            Some(index)
        } else {
            columns
                .iter()
                .position(|column| column.name.eq_ignore_ascii_case(&field.name))
        };

        let written = match position {
            Some(position) if position < values.len() => put(
                avro,
                field.of,
                &values[position],
                &columns[position].ty,
                out,
            ),
            _ => put_default(avro, field, out),
        };
        written.map_err(|why| format!("{}: {why}", field.name))?;
    }

    Ok(())
}

/// A field without a default is NULL.
fn put_default(avro: &Avro, field: &Field, out: &mut Vec<u8>) -> Parsed<()> {
    let ty = infer(avro, field.of, &mut Inference::new(NameCase::AsInSchema), 0)
        .map_or(SqlType::Null, |shape| shape.sql_type(Typing::Stored));
    let default = match field.default_value() {
        Some(json) => {
            Parser::with_bytes_as(json.to_string().as_bytes(), BytesAs::Characters).value(&ty)?
        }
        None => Value::Null,
    };
    put(avro, field.of, &default, &ty, out)
}

/// Writes a value that has no parts. `None` if it does not fit the type.
fn put_simple(node: &Type, value: &Value, out: &mut Vec<u8>) -> Option<()> {
    match (&node.kind, value) {
        (Kind::Null, Value::Null) => {}
        (Kind::Boolean, Value::Boolean(truth)) => out.push(u8::from(*truth)),
        (Kind::Int, Value::Int(_) | Value::Date(_) | Value::Time(_)) => {
            put_long(i32::try_from(integer(node, value)?).ok()?.into(), out);
        }
        (Kind::Long, _) => put_long(integer(node, value)?, out),
        (Kind::Float, _) => out.extend((value.as_f64()? as f32).to_le_bytes()),
        (Kind::Double, _) => out.extend(value.as_f64()?.to_le_bytes()),
        (Kind::String, Value::String(text)) => put_bytes(text.as_bytes(), out),
        (Kind::Enum { symbols, .. }, Value::String(text)) => {
            let index = symbols.iter().position(|symbol| **symbol == **text)?;
            put_long(index as i64, out);
        }
        (Kind::Bytes, Value::Bytes(bytes)) => put_bytes(bytes, out),
        (Kind::Fixed(size), Value::Bytes(bytes)) if *size == bytes.len() => {
            out.extend_from_slice(bytes)
        }
        (Kind::Bytes, Value::Decimal(number)) => put_bytes(&decimal_bytes(node, number)?, out),
        (Kind::Fixed(_), Value::Decimal(number)) => out.extend(decimal_bytes(node, number)?),
        _ => return None,
    }

    Some(())
}

/// An integer as it is, and a date or time in the unit of the type.
fn integer(node: &Type, value: &Value) -> Option<i64> {
    let (number, unit_ms) = match *value {
        Value::Int(number) => return Some(number.into()),
        Value::BigInt(number) => return Some(number),
        Value::Date(days) => (days.into(), DAY_MS),
        Value::Time(millis) => (millis.into(), 1),
        Value::Timestamp(millis) => (millis, 1),
        _ => return None,
    };

    match node.time_type() {
        Some(time) if time.is_time_of_day != matches!(value, Value::Time(_)) => None,
        Some(time) => time.count_of(number * unit_ms),
        None => Some(number),
    }
}

/// Rounds as a cast does.
fn decimal_bytes(node: &Type, number: &Decimal) -> Option<Vec<u8>> {
    let scale = node.number::<u32>("scale").unwrap_or(0).min(MAX_PRECISION);
    node.decimal_bytes(&number.rescale(scale, Rounding::HalfUp))
}
