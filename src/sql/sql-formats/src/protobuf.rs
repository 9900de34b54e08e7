//! Protobuf: schemas for SQL types, SQL types for schemas, and the encoding of values.

use std::collections::BTreeSet;
use std::fmt::Write;

use milena_schema::protobuf::field_parameter;
use milena_schema::varint::put_signed;
use milena_sql_core::{Field, SqlType, Value};
use prost_reflect::prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use crate::Nullable;
use crate::inference::{Inference, decimal};
use crate::json_read::{Meaning, Parsed};
use crate::shape::Shape;

/// The text of a schema that is being written.
struct File {
    imports: BTreeSet<&'static str>,
    messages: usize,
    nullable: Option<Nullable>,
}

/// The schema that ksqlDB gives these columns. `name` is the full name of the message.
pub fn schema_of(
    fields: &[Field],
    name: Option<&str>,
    nullable: Option<Nullable>,
) -> Parsed<String> {
    let mut file = File {
        imports: BTreeSet::new(),
        messages: 1,
        nullable,
    };
    let name = name.unwrap_or("ConnectDefault1");
    let (package, name) = name.rsplit_once('.').unwrap_or(("", name));
    let message = file.message(name, fields)?;

    let package = if package.is_empty() {
        String::new()
    } else {
        format!("package {package};\n")
    };
    let mut imports = String::new();
    for path in &file.imports {
        _ = writeln!(imports, "import \"{path}.proto\";");
    }

    Ok(format!("syntax = \"proto3\";\n{package}{imports}{message}"))
}

impl File {
    fn message(&mut self, name: &str, fields: &[Field]) -> Parsed<String> {
        let mut body = String::new();
        let mut nested = String::new();
        for (index, Field { name, ty }) in fields.iter().enumerate() {
            if !name
                .chars()
                .all(|character| character.is_ascii_alphanumeric() || character == '_')
            {
                return Err(format!("{name:?} is not a valid name in Protobuf").into());
            }

            let (label, element) = match ty {
                SqlType::Array(element) => ("repeated ", &**element),
                SqlType::Map(..) => ("repeated ", ty),
                _ if self.nullable == Some(Nullable::Optional) => ("optional ", ty),
                _ => ("", ty),
            };
            let is_array = element != ty;
            if is_array && matches!(element, SqlType::Array(_) | SqlType::Map(..)) {
                return Err("Protobuf has no arrays of arrays or of maps".into());
            }

            let type_name = self.type_name(element, &mut nested)?;
            _ = write!(body, "{label}{type_name} {name} = {}", index + 1);

            if let SqlType::Decimal { precision, scale } = element {
                self.imports.insert("confluent/meta");
                let precision = format!(r#"{{key: "precision", value: "{precision}"}}"#);
                let scale = format!(r#"{{key: "scale", value: "{scale}"}}"#);
                let params = format!("{precision}, {scale}");
                _ = write!(body, " [(confluent.field_meta) = {{params: [{params}]}}]");
            }

            body.push_str(";\n");
        }

        Ok(format!("message {name} {{\n{body}{nested}}}\n"))
    }

    /// The Protobuf type for `ty`. The messages that it needs are appended to `nested`.
    fn type_name(&mut self, ty: &SqlType, nested: &mut String) -> Parsed<String> {
        let (name, import) = match ty {
            SqlType::Boolean => ("bool", None),
            SqlType::Int => ("int32", None),
            SqlType::BigInt => ("int64", None),
            SqlType::Double => ("double", None),
            SqlType::Bytes => ("bytes", None),
            SqlType::Date => ("google.type.Date", Some("google/type/date")),
            SqlType::Time => ("google.type.TimeOfDay", Some("google/type/timeofday")),
            SqlType::Timestamp => (
                "google.protobuf.Timestamp",
                Some("google/protobuf/timestamp"),
            ),
            SqlType::Decimal { .. } => ("confluent.type.Decimal", Some("confluent/type/decimal")),
            SqlType::Struct(fields) => return self.nest("", fields, nested),
            SqlType::Map(key, value) => return self.nest("Entry", &entry(key, value), nested),
            _ => ("string", None),
        };

        // Only scalars need no import, and each has a wrapper: `Int32Value` for `int32`.
        if import.is_none() && self.nullable == Some(Nullable::Wrapper) {
            self.imports.insert("google/protobuf/wrappers");
            return Ok(format!(
                "google.protobuf.{}{}Value",
                name[..1].to_uppercase(),
                &name[1..]
            ));
        }

        self.imports.extend(import);
        Ok(name.to_owned())
    }

    fn nest(&mut self, suffix: &str, fields: &[Field], nested: &mut String) -> Parsed<String> {
        self.messages += 1;
        let name = format!("ConnectDefault{}{suffix}", self.messages);
        nested.push_str(&self.message(&name, fields)?);
        Ok(name)
    }
}

fn entry(key: &SqlType, value: &SqlType) -> [Field; 2] {
    [("key", key), ("value", value)].map(|(name, ty)| Field {
        name: name.to_owned(),
        ty: ty.clone(),
    })
}

/// Whether it is one of Google's messages around a single scalar, such as `Int32Value`.
fn is_wrapper(message: &MessageDescriptor) -> bool {
    let is_simple = message
        .fields()
        .all(|field| field.kind().as_message().is_none());
    is_simple && message.package_name() == "google.protobuf" && message.name().ends_with("Value")
}

pub fn shape(
    message: &MessageDescriptor,
    inference: &mut Inference,
    depth: usize,
) -> Parsed<Shape> {
    let mut fields = Vec::new();
    for field in message.fields() {
        let depth = inference.enter(depth)?;
        let element = element_type(&field, inference, depth)?;

        let is_entry = field.kind().as_message().is_some_and(|message| {
            let names = message.fields().map(|field| field.name().to_owned());
            message.name().ends_with("Entry") && names.eq(["key", "value"])
        });

        let ty = match element {
            Shape::Struct(pair) if is_entry && (field.is_list() || field.is_map()) => {
                Shape::map(&pair[0].1, pair[1].1.clone())
            }
            _ if field.is_list() => Shape::Array(element.into()),
            _ => element,
        };
        fields.push((inference.name(field.name()), ty));
    }

    Ok(Shape::Struct(fields))
}

fn element_type(field: &FieldDescriptor, inference: &mut Inference, depth: usize) -> Parsed<Shape> {
    Ok(match field.kind() {
        Kind::Bool => Shape::Plain(SqlType::Boolean),
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => Shape::Plain(SqlType::Int),
        Kind::Float | Kind::Double => Shape::Plain(SqlType::Double),
        Kind::String | Kind::Enum(_) => Shape::Plain(SqlType::String),
        Kind::Bytes => Shape::Plain(SqlType::Bytes),
        Kind::Message(message) => match (message.full_name(), message.get_field_by_name("value")) {
            ("google.protobuf.Timestamp", _) => Shape::Plain(SqlType::Timestamp),
            ("google.type.Date", _) => Shape::Marked(Meaning::DateMessage, SqlType::Date),
            ("google.type.TimeOfDay", _) => Shape::Marked(Meaning::TimeMessage, SqlType::Time),
            ("confluent.type.Decimal", _) => {
                let ty = decimal(parameter(field, "precision"), parameter(field, "scale"))?;
                Shape::Marked(Meaning::DecimalMessage, ty)
            }
            (_, Some(inner)) if is_wrapper(&message) => element_type(&inner, inference, depth)?,
            // Durations, `Any` and so on have a JSON form of their own.
            _ if message.package_name() == "google.protobuf" => Shape::Plain(SqlType::String),
            _ => shape(&message, inference, depth)?.named(Some(message.name())),
        },
        _ => Shape::Plain(SqlType::BigInt),
    })
}

fn parameter(field: &FieldDescriptor, name: &str) -> Option<u64> {
    field_parameter(field, name)?.parse().ok()
}

/// Writes the fields of `message` that have a value. The bytes of equal values are equal.
pub fn encode(
    message: &MessageDescriptor,
    fields: &[Field],
    values: &[Value],
    out: &mut Vec<u8>,
) -> Parsed<()> {
    for field in message.fields() {
        let exact = fields.iter().position(|column| column.name == field.name());
        let similar = || {
            fields
                .iter()
                .position(|column| column.name.eq_ignore_ascii_case(field.name()))
        };
        let Some(index) = exact.or_else(similar) else {
            continue;
        };
        let Some(value) = values.get(index) else {
            continue;
        };

        if put_field(&field, value, &fields[index].ty, out).is_none() {
            let name = field.full_name();
            return Err(format!("the value does not fit the Protobuf field {name}").into());
        }
    }

    Ok(())
}

/// Writes a field with all its repeats. `None` if the value does not fit.
fn put_field(
    field: &FieldDescriptor,
    value: &Value,
    ty: &SqlType,
    out: &mut Vec<u8>,
) -> Option<()> {
    match (value, ty) {
        (Value::Null, _) => {}
        (Value::Array(values), SqlType::Array(element)) if field.is_list() => {
            for value in values.iter() {
                put(field, value, element, out)?;
            }
        }
        (Value::Map(entries), SqlType::Map(key, value)) => {
            let ty = SqlType::Struct(entry(key, value).into());
            for (key, value) in entries.iter() {
                let pair = Value::structure([key.clone(), value.clone()]);
                put(field, &pair, &ty, out)?;
            }
        }
        _ => {
            let start = out.len();
            put(field, value, ty, out)?;

            // Other clients omit defaults, and keys must have the same bytes as theirs. A default
            // is all zeros after the varint of the tag.
            let mut payload = out[start..]
                .iter()
                .skip_while(|byte| **byte >= 0x80)
                .skip(1);
            if !field.supports_presence() && payload.all(|byte| *byte == 0) {
                out.truncate(start);
            }
        }
    }

    Some(())
}

/// Writes one occurrence of a field, with its tag.
fn put(field: &FieldDescriptor, value: &Value, ty: &SqlType, out: &mut Vec<u8>) -> Option<()> {
    let mut payload = Vec::new();
    let kind = field.kind();
    match (&kind, value) {
        _ if value
            .as_i64()
            .is_some_and(|number| !is_in_range(&kind, number)) =>
        {
            return None;
        }
        (Kind::Message(message), _) => put_message(message, value, ty, &mut payload)?,
        (Kind::String, Value::String(text)) => payload.extend(text.bytes()),
        (Kind::Bytes, Value::Bytes(bytes)) => payload.extend(bytes),
        (Kind::Bool, Value::Boolean(truth)) => payload.push(u8::from(*truth)),
        (Kind::Enum(symbols), Value::String(text)) => {
            encode_varint(
                symbols.get_value_by_name(text)?.number() as u64,
                &mut payload,
            );
        }
        (Kind::Double, _) => payload.extend(value.as_f64()?.to_le_bytes()),
        (Kind::Float, _) => payload.extend((value.as_f64()? as f32).to_le_bytes()),
        (Kind::Fixed32 | Kind::Sfixed32, _) => {
            payload.extend((value.as_i64()? as u32).to_le_bytes())
        }
        (Kind::Fixed64 | Kind::Sfixed64, _) => payload.extend(value.as_i64()?.to_le_bytes()),
        (Kind::Sint32 | Kind::Sint64, _) => put_signed(value.as_i64()?, &mut payload),
        (Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64, _) => {
            encode_varint(value.as_i64()? as u64, &mut payload);
        }
        _ => return None,
    }

    encode_key(field.number(), kind.wire_type(), out);
    if kind.wire_type() == WireType::LengthDelimited {
        encode_varint(payload.len() as u64, out);
    }

    out.append(&mut payload);
    Some(())
}

/// A reader would take a number outside the range for another one.
fn is_in_range(kind: &Kind, number: i64) -> bool {
    match kind {
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => i32::try_from(number).is_ok(),
        Kind::Uint32 | Kind::Fixed32 => u32::try_from(number).is_ok(),
        Kind::Uint64 | Kind::Fixed64 => number >= 0,
        _ => true,
    }
}

/// Writes a struct, or a time, a decimal or a scalar as the message that stands for it.
fn put_message(
    message: &MessageDescriptor,
    value: &Value,
    ty: &SqlType,
    out: &mut Vec<u8>,
) -> Option<()> {
    let number = |name, number| (name, Value::BigInt(number));
    let parts = match (value, ty) {
        (Value::Struct(values), SqlType::Struct(fields)) => {
            return encode(message, fields, values, out).ok();
        }
        (Value::Timestamp(ms), _) => {
            vec![
                number("seconds", ms.div_euclid(1000)),
                number("nanos", ms.rem_euclid(1000) * 1_000_000),
            ]
        }
        (Value::Time(ms), _) => {
            let ms = i64::from(*ms);
            vec![
                number("hours", ms / 3_600_000),
                number("minutes", ms / 60_000 % 60),
                number("seconds", ms / 1000 % 60),
                number("nanos", ms % 1000 * 1_000_000),
            ]
        }
        (Value::Date(_), _) => {
            let text = value.to_string();
            let parts = ["day", "month", "year"]
                .into_iter()
                .zip(text.rsplitn(3, '-'));
            parts
                .map(|(name, digits)| Some(number(name, digits.parse().ok()?)))
                .collect::<Option<_>>()?
        }
        (Value::Decimal(decimal), _) => vec![
            ("value", Value::Bytes(decimal.to_be_bytes().into())),
            number("precision", decimal.precision() as i64),
            number("scale", decimal.scale()),
        ],
        (Value::Null, _) => Vec::new(),
        _ if is_wrapper(message) => {
            vec![("value", value.clone())]
        }
        _ => return None,
    };

    let mut fields = Vec::with_capacity(parts.len());
    let mut values = Vec::with_capacity(parts.len());
    for (name, value) in parts {
        fields.push(Field {
            name: name.to_owned(),
            ty: SqlType::Any,
        });
        values.push(value);
    }
    encode(message, &fields, &values, out).ok()
}
