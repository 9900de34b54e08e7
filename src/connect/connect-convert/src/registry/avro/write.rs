//! Writes a value with an Avro schema. Fields are matched by name, since the schema may be another
//! than its own.

use milena_connect_api::{Config, Data, Error, Result, Schema, Value};
use milena_schema::avro::{self, Field, Kind, TypeId, put_block, put_bytes, put_long};

use super::types::Types;
use super::{UNION, identifier, simple_name};
use crate::MAX_DEPTH;
use crate::java::Decimal;
use crate::json::{Json, read_primitive};
use crate::model::{
    Logical, entry_schemas, in_field, integer, integer_as, item_schema, or_default, refuse,
    value_name,
};
use crate::registry::Writer;
use crate::registry::keys::{IGNORE_DEFAULT, SCRUB};

/// A default can stand for a record whose fields have defaults in turn.
const DEFAULT_BYTES_MAX: usize = 64 << 20;

pub struct AvroWriter {
    types: Types,
    fills_defaults: bool,
    scrubs: bool,
}

fn unfit(node: &avro::Type, value: &Value) -> Error {
    Error::Data(format!(
        "the Avro type is {}, but the value is {}",
        node.label(),
        value_name(value)
    ))
}

impl Writer for AvroWriter {
    fn write(&self, data: &Data, out: &mut Vec<u8>) -> Result<()> {
        let root = self.types.avro.root();
        match (&self.types.avro[root].kind, &data.value) {
            // Confluent's serialisers leave out the length.
            (Kind::Bytes, Value::Bytes(bytes)) => out.extend_from_slice(bytes),
            _ => self.value(root, data.schema.as_deref(), &data.value, out)?,
        }
        Ok(())
    }
}

impl AvroWriter {
    pub fn new(schema: &milena_schema::Schema, config: &Config) -> Result<AvroWriter> {
        Ok(AvroWriter {
            types: Types::new(schema)?,
            fills_defaults: !config.flag(IGNORE_DEFAULT),
            scrubs: config.flag(SCRUB),
        })
    }

    /// Appends a value as Avro's specification encodes it.
    pub fn datum(&self, schema: Option<&Schema>, value: &Value, out: &mut Vec<u8>) -> Result<()> {
        self.value(self.types.avro.root(), schema, value, out)
    }

    fn value(
        &self,
        id: TypeId,
        schema: Option<&Schema>,
        value: &Value,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let types = &self.types;
        let mapping = types.mapping(id);

        match (&types.avro[id].kind, value) {
            (Kind::Union(branches), _) => self.union(branches, schema, value, out),
            (Kind::Record { fields, .. }, _) if mapping.is_anything => {
                self.anything(fields, value, out)
            }
            (Kind::Record { fields, .. }, Value::Struct(_) | Value::Map(_)) => {
                self.record(fields, &mapping.defaults, schema, value, out)
            }
            (Kind::Array(of), Value::Array(items)) => put_block(items.iter(), out, |item, out| {
                self.value(*of, item_schema(schema), item, out)
            }),
            (kind @ (Kind::Array(of) | Kind::Map(of)), Value::Map(entries)) => {
                let (key_schema, value_schema) = entry_schemas(schema);
                let entry = types.mapping(*of).entry;
                put_block(entries.iter(), out, |(key, value), out| {
                    match (kind, entry, key) {
                        (Kind::Map(_), _, Value::String(key)) => {
                            put_bytes(key.as_bytes(), out);
                            self.value(*of, value_schema, value, out)
                        }
                        (Kind::Array(_), Some((key_type, value_type)), _) => {
                            self.value(key_type, key_schema, key, out)?;
                            self.value(value_type, value_schema, value, out)
                        }
                        _ => refuse!(
                            "the Avro type has no place for a key that is {}",
                            value_name(key)
                        ),
                    }
                })
            }
            (_, Value::Bytes(unscaled)) => {
                if let Some(Logical::Decimal(own_scale)) = schema.and_then(Logical::of)
                    && let Some(scale) = mapping.scale
                    && own_scale != scale
                {
                    let rescaled = Decimal::from_bytes(unscaled, own_scale)?.rescaled(scale)?;
                    return single(types, id, &Value::Bytes(rescaled.to_bytes()), out);
                }
                single(types, id, value, out)
            }
            _ => single(types, id, value, out),
        }
    }

    fn union(
        &self,
        branches: &[TypeId],
        mut schema: Option<&Schema>,
        mut value: &Value,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        // A struct that stands for a union is written as its one field that is set.
        let mut wanted_name = schema.and_then(Schema::written_name);
        if wanted_name == Some(UNION)
            && let Some(union) = schema
            && let Value::Struct(values) = value
        {
            let chosen = union
                .fields()
                .iter()
                .zip(values)
                .find(|(_, value)| !matches!(value, Value::Null));
            wanted_name = chosen.map(|(field, _)| &*field.name);
            schema = chosen.map(|(field, _)| &*field.schema);
            value = chosen.map_or(&Value::Null, |(_, value)| value);
        }

        // The branch with the wanted name wins, then the one that fits best, then the first. Names
        // count only among three or more branches. The lowest `order` is the best.
        let mut best = None;
        for (index, branch) in branches.iter().enumerate() {
            let node = &self.types.avro[*branch];
            let Some(rank) = fit(node, value) else {
                continue;
            };

            let has_other_name = branches.len() > 2
                && wanted_name.is_none_or(|name| simple_name(name) != node.simple_label());
            let order = (has_other_name, rank);
            if best.is_none_or(|(best_order, _)| order < best_order) {
                best = Some((order, index));
            }
        }
        let Some((_, index)) = best else {
            refuse!(
                "no branch of the Avro union fits a value that is {}",
                value_name(value)
            );
        };

        put_long(index as i64, out);
        self.value(branches[index], schema, value, out)
    }

    fn record(
        &self,
        members: &[Field],
        defaults: &[Option<Json>],
        schema: Option<&Schema>,
        value: &Value,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        for (index, member) in members.iter().enumerate() {
            let found = self.find_field(&member.name, index, schema, value);
            let written = match (found, &defaults[index]) {
                (Some((schema, value)), _) => self.value(member.of, schema, value, out),
                (None, Some(default)) => write_default(&self.types, member.of, default, 0, out),
                (None, None) => self.value(member.of, None, &Value::Null, out),
            };
            written.map_err(|error| in_field(&member.name, error))?;
        }

        Ok(())
    }

    /// The schema and the value that a struct or map has for the Avro field `name`, which is at
    /// `index` in its record.
    fn find_field<'v>(
        &self,
        name: &str,
        index: usize,
        schema: Option<&'v Schema>,
        value: &'v Value,
    ) -> Option<(Option<&'v Schema>, &'v Value)> {
        let is_named = |own: &str| own == name || (self.scrubs && identifier(own, true) == name);

        match value {
            Value::Struct(values) => {
                // Most often the field is at the same position in both schemas.
                let fields = schema?.fields();
                let (field, value) = match (fields.get(index), values.get(index)) {
                    (Some(field), Some(value)) if is_named(&field.name) => (field, value),
                    _ => {
                        let mut pairs = fields.iter().zip(values);
                        pairs.find(|(field, _)| is_named(&field.name))?
                    }
                };

                if self.fills_defaults || !field.schema.optional {
                    Some((Some(&*field.schema), or_default(&field.schema, value)))
                } else {
                    Some((Some(&*field.schema), value))
                }
            }
            Value::Map(entries) => {
                let (_, value) = entries
                    .iter()
                    .find(|(key, _)| matches!(key, Value::String(key) if is_named(key)))?;
                let (_, value_schema) = entry_schemas(schema);
                Some((value_schema, value))
            }
            _ => None,
        }
    }

    /// All fields are null, except for the one of the value's type.
    fn anything(&self, members: &[Field], value: &Value, out: &mut Vec<u8>) -> Result<()> {
        let name = match value {
            Value::Int8(_) | Value::Int16(_) | Value::Int32(_) => "int",
            Value::Int64(_) => "long",
            Value::Float32(_) => "float",
            Value::Float64(_) => "double",
            Value::Struct(_) => refuse!("a struct has no schema"),
            _ => value_name(value),
        };

        let is_anything = |branch: &TypeId| self.types.mapping(*branch).is_anything;
        for member in members {
            let branches = match &self.types.avro[member.of].kind {
                Kind::Union(branches) if !branches.iter().any(is_anything) => branches,
                _ => refuse!("the record `Anything` is not that of Confluent's converter"),
            };

            let value = if member.name == name {
                value
            } else {
                &Value::Null
            };
            self.union(branches, None, value, out)?;
        }
        Ok(())
    }
}

/// How well a branch fits: 0 is best.
fn fit(node: &avro::Type, value: &Value) -> Option<u8> {
    let is_small = matches!(value, Value::Int8(_) | Value::Int16(_) | Value::Int32(_));
    Some(match (&node.kind, value) {
        (Kind::Null, Value::Null)
        | (Kind::String, Value::String(_))
        | (Kind::Bytes, Value::Bytes(_))
        | (Kind::Boolean, Value::Boolean(_))
        | (Kind::Long, Value::Int64(_))
        | (Kind::Float, Value::Float32(_))
        | (Kind::Double, Value::Float64(_))
        | (Kind::Array(_), Value::Array(_))
        | (Kind::Map(_), Value::Map(_))
        | (Kind::Record { .. }, Value::Struct(_)) => 0,
        (Kind::Int, _) if is_small => 0,
        (Kind::Enum { .. }, Value::String(_))
        | (Kind::Fixed(_), Value::Bytes(_))
        | (Kind::Double, Value::Float32(_))
        | (Kind::Record { .. }, Value::Map(_)) => 1,
        (Kind::Array(_), Value::Map(_)) => 2,
        (Kind::Int | Kind::Long, _) if integer(value).is_some() => 1,
        (Kind::Float | Kind::Double, _) if integer(value).is_some() => 2,
        _ => return None,
    })
}

/// Writes a value that is no container. Numbers are promoted as Avro promotes them.
fn single(types: &Types, id: TypeId, value: &Value, out: &mut Vec<u8>) -> Result<()> {
    let node = &types.avro[id];
    let mapping = types.mapping(id);

    match (&node.kind, value, integer(value)) {
        (Kind::Null, Value::Null, _) => {}
        (Kind::String | Kind::Bytes, Value::String(text), _) => put_bytes(text.as_bytes(), out),
        (Kind::Bytes, Value::Bytes(own), _) => put_bytes(own, out),
        (Kind::Boolean, Value::Boolean(flag), _) => out.push((*flag).into()),
        (Kind::Float, Value::Float32(number), _) => out.extend(number.to_le_bytes()),
        (Kind::Double, Value::Float64(number), _) => out.extend(number.to_le_bytes()),
        (Kind::Double, Value::Float32(number), _) => out.extend(f64::from(*number).to_le_bytes()),
        (Kind::Float, _, Some(number)) => out.extend((number as f32).to_le_bytes()),
        (Kind::Double, _, Some(number)) => out.extend((number as f64).to_le_bytes()),
        (_, _, Some(number)) => {
            let Some(primitive) = &mapping.primitive else {
                return Err(unfit(node, value));
            };
            // The result is not needed: this only checks the range of the type.
            integer_as(primitive, number)?;
            put_long(number, out);
        }
        (Kind::Enum { symbols, .. }, Value::String(text), _) => {
            match symbols.iter().position(|symbol| symbol == text) {
                Some(index) => put_long(index as i64, out),
                None => refuse!("the value is not a symbol of the enum {}", node.name),
            }
        }
        (Kind::Fixed(size), Value::Bytes(own), _) if own.len() == *size => {
            out.extend_from_slice(own)
        }
        (Kind::Fixed(size @ ..=1024), Value::Bytes(own), _)
            if mapping.scale.is_some() && own.len() < *size =>
        {
            // A decimal is padded at the front with its sign.
            let is_negative = own.first().is_some_and(|first| *first >= 0x80);
            let padding = if is_negative { 0xff } else { 0 };
            out.extend(std::iter::repeat_n(padding, size - own.len()));
            out.extend_from_slice(own);
        }
        _ => return Err(unfit(node, value)),
    }
    Ok(())
}

/// Encodes a default, which the schema has in JSON.
pub fn write_default(
    types: &Types,
    id: TypeId,
    json: &Json,
    depth: usize,
    out: &mut Vec<u8>,
) -> Result<()> {
    if depth > MAX_DEPTH || out.len() > DEFAULT_BYTES_MAX {
        refuse!("the default is too large");
    }

    let node = &types.avro[id];
    let nested =
        |id, json: &Json, out: &mut Vec<u8>| write_default(types, id, json, depth + 1, out);
    match (&node.kind, json) {
        (Kind::Union(branches), _) if !branches.is_empty() => {
            // The default of a union belongs to its first branch.
            put_long(0, out);
            nested(branches[0], json, out)
        }
        (Kind::Array(of), Json::Array(items)) => {
            put_block(items.iter(), out, |item, out| nested(*of, item, out))
        }
        (Kind::Map(of), Json::Object(members)) => {
            put_block(members.iter(), out, |(key, value), out| {
                put_bytes(key.as_bytes(), out);
                nested(*of, value, out)
            })
        }
        (Kind::Record { fields, .. }, Json::Object(_)) => {
            for (field, default) in fields.iter().zip(&types.mapping(id).defaults) {
                let before = out.len();
                let given = json.get(&field.name);
                let value = given.or(default.as_ref()).unwrap_or(&Json::Null);
                nested(field.of, value, out)?;

                // Defaults within defaults could take any time without reaching the limit of bytes.
                // So a field may be missing only if it takes bytes.
                if given.is_none() && out.len() == before {
                    refuse!("the default lacks the field `{}`", field.name);
                }
            }

            Ok(())
        }
        (Kind::Bytes | Kind::Fixed(_), Json::String(text)) => {
            let bytes = text.chars().map(|character| character as u8).collect();
            single(types, id, &Value::Bytes(bytes), out)
        }
        (Kind::Enum { .. }, Json::String(text)) => {
            single(types, id, &Value::String(text.to_string()), out)
        }
        (Kind::Null, Json::Null) => Ok(()),
        _ => {
            let Some(primitive) = &types.mapping(id).primitive else {
                refuse!("the default does not fit the Avro type {}", node.label());
            };
            let value = read_primitive(&Schema::new(primitive.clone()), json)?;
            single(types, id, &value, out)
        }
    }
}
