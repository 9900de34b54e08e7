//! Turns Avro's binary encoding into a Connect value.

use bytes::Bytes;
use milena_connect_api::{Error, Result, Type, Value};
use milena_schema::avro::{Input, Kind, Malformed, TypeId};

use super::types::Types;
use crate::MAX_DEPTH;
use crate::model::{Budget, in_field, integer_as, refuse};

/// The value of the type `id` that `bytes` start with.
pub fn decode(types: &Types, id: TypeId, bytes: &[u8]) -> Result<Value> {
    let mut decoder = Decoder {
        types,
        input: Input(bytes),
        budget: Budget::default(),
    };
    decoder.value(id, 0)
}

struct Decoder<'a> {
    types: &'a Types,
    input: Input<'a>,
    budget: Budget,
}

#[cold]
fn damaged(malformed: Malformed) -> Error {
    match malformed {
        Malformed::Text(_) => Error::Data("a string is not in UTF-8".into()),
        _ => Error::Data("the bytes do not fit their Avro schema".into()),
    }
}

impl Decoder<'_> {
    fn string(&mut self) -> Result<Value> {
        let text = self.input.string().map_err(damaged)?;
        Ok(Value::String(text.to_owned()))
    }

    /// The items of an array or map, which come in blocks up to an empty one.
    fn blocks<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = Vec::new();
        loop {
            let count = self.input.block().map_err(damaged)?;
            if count == 0 {
                return Ok(items);
            }
            for _ in 0..count {
                items.push(item(self)?);
            }
        }
    }

    fn primitive(&mut self, kind: &Type) -> Result<Value> {
        Ok(match kind {
            Type::String => self.string()?,
            Type::Bytes => {
                Value::Bytes(Bytes::copy_from_slice(self.input.bytes().map_err(damaged)?))
            }
            Type::Boolean => Value::Boolean(self.input.array().map_err(damaged)? == [1]),
            Type::Float32 => {
                Value::Float32(f32::from_le_bytes(self.input.array().map_err(damaged)?))
            }
            Type::Float64 => {
                Value::Float64(f64::from_le_bytes(self.input.array().map_err(damaged)?))
            }
            _ => integer_as(kind, self.input.long().map_err(damaged)?)?,
        })
    }

    fn value(&mut self, id: TypeId, depth: usize) -> Result<Value> {
        if depth > MAX_DEPTH {
            refuse!("the record is nested deeper than {MAX_DEPTH} levels");
        }
        // Null and empty records take no bytes.
        self.budget.spend(size_of::<Value>())?;
        let depth = depth + 1;

        let types = self.types;
        let mapping = types.mapping(id);
        if let Some(primitive) = &mapping.primitive {
            return self.primitive(primitive);
        }

        Ok(match &types.avro[id].kind {
            Kind::Fixed(size) => {
                let bytes = self.input.take(*size).map_err(damaged)?;
                Value::Bytes(Bytes::copy_from_slice(bytes))
            }
            Kind::Enum { symbols, .. } => {
                let symbol = self.input.choice(symbols).map_err(damaged)?;
                self.budget.spend(symbol.len())?;
                Value::String(symbol.clone())
            }
            Kind::Map(values) => Value::Map(
                self.blocks(|decoder| Ok((decoder.string()?, decoder.value(*values, depth)?)))?,
            ),
            Kind::Array(items) => match types.mapping(*items).entry {
                Some((key, value)) => Value::Map(self.blocks(|decoder| {
                    Ok((decoder.value(key, depth)?, decoder.value(value, depth)?))
                })?),
                None => Value::Array(self.blocks(|decoder| decoder.value(*items, depth))?),
            },
            Kind::Union(branches) => self.union(branches, depth)?,
            Kind::Record { fields, .. } => {
                let mut values = Vec::with_capacity(fields.len());
                for field in fields {
                    let value = self.value(field.of, depth);
                    values.push(value.map_err(|error| in_field(&field.name, error))?);
                }

                if mapping.is_anything {
                    // Only the field of the value's type is set.
                    values
                        .into_iter()
                        .find(|value| *value != Value::Null)
                        .unwrap_or_default()
                } else {
                    Value::Struct(values)
                }
            }
            // Of the primitive types, only `null` is left.
            _ => Value::Null,
        })
    }

    fn union(&mut self, branches: &[TypeId], depth: usize) -> Result<Value> {
        let chosen = *self.input.choice(branches).map_err(damaged)?;
        let mut value = self.value(chosen, depth)?;
        if matches!(value, Value::Null) || self.types.avro.only_branch(branches).is_some() {
            return Ok(value);
        }

        // A struct with one field for each branch.
        self.budget.spend(branches.len() * size_of::<Value>())?;
        let mut fields = Vec::with_capacity(branches.len());
        for branch in self.types.avro.without_null(branches) {
            if branch == chosen {
                fields.push(std::mem::take(&mut value));
            } else {
                fields.push(Value::Null);
            }
        }
        Ok(Value::Struct(fields))
    }
}
