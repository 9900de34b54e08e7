//! Avro: schemas for SQL types, SQL types for schemas, and the binary encoding of values.

use std::collections::BTreeMap;

use milena_schema::Schema;
use milena_schema::avro::{put_block, put_bytes, put_long};
use milena_sql_core::{Rounding, SqlType, Value};
use serde_json::{Value as Json, json};

use super::inference::{Inference, decimal};
use super::json_read::{Parsed, Parser};

/// The schema that ksqlDB gives a type. `name` is the full name of the outermost record.
pub fn schema_of(ty: &SqlType, name: &str) -> Json {
    let field = |field: &str, ty| json!({ "name": field, "type": ["null", schema_of(ty, &format!("{name}_{field}"))], "default": null });
    let logical = |physical, logical, class| {
        let class = format!("org.apache.kafka.connect.data.{class}");
        json!({ "type": physical, "logicalType": logical, "connect.version": 1, "connect.name": class })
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
            (schema["precision"], schema["scale"]) = (json!(precision), json!(scale));
            schema["connect.parameters"] =
                json!({ "scale": scale.to_string(), "connect.decimal.precision": precision.to_string() });
            schema
        }
        SqlType::Array(element) => json!({ "type": "array", "items": ["null", schema_of(element, name)] }),
        SqlType::Map(key, value) => {
            let fields = [field("key", key), field("value", value)];
            let entry = json!({ "type": "record", "name": name, "fields": fields, "connect.internal.type": "MapEntry" });
            json!({ "type": "array", "items": entry })
        }
        SqlType::Struct(fields) => {
            let fields = Vec::from_iter(fields.iter().map(|it| field(&it.name, &it.ty)));
            json!({ "type": "record", "name": name, "fields": fields })
        }
    }
}

/// A valid schema.
#[derive(Debug)]
pub struct Avro {
    root: Json,
    /// Records, enums and fixed types by their full names, and by their simple ones.
    named: BTreeMap<String, Json>,
}

fn text<'a>(schema: &'a Json, key: &str) -> &'a str {
    schema[key].as_str().unwrap_or_default()
}

fn kind(schema: &Json) -> &str {
    schema.as_str().unwrap_or_else(|| text(schema, "type"))
}

fn list<'a>(schema: &'a Json, key: &str) -> &'a [Json] {
    schema[key].as_array().map_or(&[], Vec::as_slice)
}

impl Avro {
    pub fn new(schema: &Schema) -> Parsed<Avro> {
        let root: Json =
            serde_json::from_str(&schema.formatted("resolved")).map_err(|error| error.to_string())?;
        let (mut named, mut open) = (BTreeMap::new(), vec![(&root, "")]);
        while let Some((next, mut space)) = open.pop() {
            if matches!(kind(next), "record" | "error" | "enum" | "fixed") {
                space = next["namespace"].as_str().unwrap_or(space);
                named.insert(format!("{space}.{}", text(next, "name")), next.clone());
                named.entry(text(next, "name").to_owned()).or_insert_with(|| next.clone());
            }
            let fields = list(next, "fields").iter().map(|field| &field["type"]);
            let parts =
                next.as_array().into_iter().flatten().chain(fields).chain([&next["items"], &next["values"]]);
            open.extend(parts.filter(|part| !part.is_null()).map(|part| (part, space)));
        }
        Ok(Avro { root, named })
    }

    fn resolve<'a>(&'a self, schema: &'a Json) -> &'a Json {
        self.named.get(kind(schema)).unwrap_or(schema)
    }

    pub fn sql_type(&self, inference: &mut Inference) -> Parsed<SqlType> {
        self.infer(&self.root, inference, 0)
    }

    fn infer(&self, schema: &Json, inference: &mut Inference, depth: usize) -> Parsed<SqlType> {
        let (schema, depth) = (self.resolve(schema), inference.enter(depth)?);
        if let Some(branches) = schema.as_array() {
            return match Vec::from_iter(branches.iter().filter(|branch| kind(branch) != "null"))[..] {
                [only] => self.infer(only, inference, depth),
                // the text of whichever branch a record has
                _ => Ok(SqlType::String),
            };
        }
        Ok(match (kind(schema), text(schema, "logicalType")) {
            ("bytes" | "fixed", "decimal") => {
                decimal(schema["precision"].as_u64(), schema["scale"].as_u64())?
            }
            ("int", "date") => SqlType::Date,
            ("int", "time-millis") => SqlType::Time,
            ("long", "timestamp-millis") => SqlType::Timestamp,
            ("boolean", _) => SqlType::Boolean,
            ("int", _) => SqlType::Int,
            ("long", _) => SqlType::BigInt,
            ("float" | "double", _) => SqlType::Double,
            ("bytes" | "fixed", _) => SqlType::Bytes,
            ("map", _) => SqlType::map(SqlType::String, self.infer(&schema["values"], inference, depth)?),
            ("array", _) => {
                let items = self.resolve(&schema["items"]);
                let is_entry = items["connect.internal.type"] == "MapEntry" || items["name"] == "MapEntry";
                match self.infer(items, inference, depth)? {
                    SqlType::Struct(pair) if is_entry && pair.len() == 2 => {
                        SqlType::map(pair[0].ty.clone(), pair[1].ty.clone())
                    }
                    element => SqlType::array(element),
                }
            }
            ("record" | "error", _) => {
                let mut fields = Vec::new();
                for field in list(schema, "fields") {
                    fields.push((
                        inference.name(text(field, "name")),
                        self.infer(&field["type"], inference, depth)?,
                    ));
                }
                SqlType::structure(fields)
            }
            _ => SqlType::String,
        })
    }

    pub fn encode(&self, value: &Value, ty: &SqlType, out: &mut Vec<u8>) -> Parsed<()> {
        match value {
            // Confluent's serialisers write top-level bytes without their length
            Value::Bytes(bytes) if kind(&self.root) == "bytes" => out.extend_from_slice(bytes),
            Value::Decimal(number) if kind(&self.root) == "bytes" => out.extend(number.to_be_bytes()),
            _ => self.put(&self.root, value, ty, out)?,
        }
        Ok(())
    }

    fn put_default(&self, field: &Json, out: &mut Vec<u8>) -> Parsed<()> {
        let ty = self.infer(&field["type"], &mut Inference::new(true), 0).unwrap_or(SqlType::Null);
        let default = Parser::new(field["default"].to_string().as_bytes(), true).value(&ty)?;
        self.put(&field["type"], &default, &ty, out)
    }

    fn put(&self, schema: &Json, value: &Value, ty: &SqlType, out: &mut Vec<u8>) -> Parsed<()> {
        let schema = self.resolve(schema);
        if let Some(branches) = schema.as_array() {
            let (start, mut problem) = (out.len(), "the union has no branch".into());
            for (index, branch) in branches.iter().enumerate() {
                put_long(index as i64, out);
                match self.put(branch, value, ty, out) {
                    Ok(()) => return Ok(()),
                    Err(why) => problem = why,
                }
                out.truncate(start);
            }
            return Err(problem);
        }
        match (kind(schema), value, ty) {
            ("array", Value::Array(values), SqlType::Array(element)) => {
                put_block(values.iter(), out, |value, out| self.put(&schema["items"], value, element, out))
            }
            ("array", Value::Map(entries), SqlType::Map(key, value)) => {
                let entry = SqlType::structure([("key", (**key).clone()), ("value", (**value).clone())]);
                put_block(entries.iter(), out, |(key, value), out| {
                    self.put(&schema["items"], &Value::structure([key.clone(), value.clone()]), &entry, out)
                })
            }
            ("map", Value::Map(entries), SqlType::Map(_, values)) => {
                put_block(entries.iter(), out, |(key, value), out| {
                    put_bytes(key.to_string().as_bytes(), out);
                    self.put(&schema["values"], value, values, out)
                })
            }
            ("record" | "error", Value::Struct(values), SqlType::Struct(fields)) => {
                list(schema, "fields").iter().enumerate().try_for_each(|(index, field)| {
                    let name = text(field, "name");
                    let same_place =
                        Some(index).filter(|at| fields.get(*at).is_some_and(|it| it.name == name));
                    let at = same_place
                        .or_else(|| fields.iter().position(|it| it.name.eq_ignore_ascii_case(name)));
                    let found = at.and_then(|at| Some((values.get(at)?, &fields[at].ty)));
                    let written = match found {
                        Some((value, ty)) => self.put(&field["type"], value, ty, out),
                        None => self.put_default(field, out),
                    };
                    written.map_err(|why| format!("{name}: {why}").into())
                })
            }
            _ => put_simple(schema, value, out)
                .ok_or_else(|| format!("the value does not fit the Avro type {}", kind(schema)).into()),
        }
    }
}

fn put_simple(schema: &Json, value: &Value, out: &mut Vec<u8>) -> Option<()> {
    match (kind(schema), value) {
        ("null", Value::Null) => {}
        ("boolean", Value::Boolean(truth)) => out.push(u8::from(*truth)),
        ("int" | "long", Value::Int(number) | Value::Date(number) | Value::Time(number)) => {
            put_long(i64::from(*number), out);
        }
        ("long", Value::BigInt(number) | Value::Timestamp(number)) => put_long(*number, out),
        ("float", _) => out.extend((value.as_f64()? as f32).to_le_bytes()),
        ("double", _) => out.extend(value.as_f64()?.to_le_bytes()),
        ("string", Value::String(text)) => put_bytes(text.as_bytes(), out),
        ("enum", Value::String(text)) => {
            put_long(list(schema, "symbols").iter().position(|symbol| symbol == &**text)? as i64, out);
        }
        ("bytes", Value::Bytes(bytes)) => put_bytes(bytes, out),
        ("fixed", Value::Bytes(bytes)) if schema["size"] == bytes.len() => out.extend_from_slice(bytes),
        ("bytes", Value::Decimal(number)) => {
            let scale = schema["scale"].as_u64().unwrap_or(0).min(1000) as u32;
            put_bytes(&number.rescale(scale, Rounding::HalfUp).to_be_bytes(), out);
        }
        _ => return None,
    }
    Some(())
}
