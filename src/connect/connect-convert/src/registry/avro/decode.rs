//! Turns Avro's binary encoding into a Connect value.

use bytes::Bytes;
use milena_connect_api::{Error, Result, Type, Value};
use milena_schema::avro::{Input, Malformed};

use super::types::{Id, Kind, Node, Types};
use crate::MAX_DEPTH;
use crate::model::{Budget, in_field, integer_as, refuse};

/// The value of the type `id` that `bytes` start with.
pub fn decode(types: &Types, id: Id, bytes: &[u8]) -> Result<Value> {
    Decoder { types, input: Input(bytes), budget: Budget::default() }.value(id, 0)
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

    fn blocks<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = Vec::new();
        while let count @ 1.. = self.input.block().map_err(damaged)? {
            for _ in 0..count {
                items.push(item(self)?);
            }
        }
        Ok(items)
    }

    fn primitive(&mut self, kind: &Type) -> Result<Value> {
        Ok(match kind {
            Type::String => self.string()?,
            Type::Bytes => Value::Bytes(Bytes::copy_from_slice(self.input.bytes().map_err(damaged)?)),
            Type::Boolean => Value::Boolean(self.input.array().map_err(damaged)? == [1]),
            Type::Float32 => Value::Float32(f32::from_le_bytes(self.input.array().map_err(damaged)?)),
            Type::Float64 => Value::Float64(f64::from_le_bytes(self.input.array().map_err(damaged)?)),
            _ => integer_as(kind, self.input.long().map_err(damaged)?)?,
        })
    }

    fn value(&mut self, id: Id, depth: usize) -> Result<Value> {
        if depth > MAX_DEPTH {
            refuse!("the record is nested deeper than {MAX_DEPTH} levels");
        }
        // null and empty records take no bytes
        self.budget.spend(size_of::<Value>())?;
        let (node, depth) = (&self.types.nodes[id], depth + 1);
        Ok(match &node.kind {
            Kind::Null => Value::Null,
            Kind::Primitive(kind) => self.primitive(kind)?,
            Kind::Fixed(size) => {
                Value::Bytes(Bytes::copy_from_slice(self.input.take(*size).map_err(damaged)?))
            }
            Kind::Enum(symbols) => {
                let symbol = self.input.choice(symbols).map_err(damaged)?;
                self.budget.spend(symbol.len())?;
                Value::String(symbol.clone())
            }
            Kind::Map(of) => {
                Value::Map(self.blocks(|decoder| Ok((decoder.string()?, decoder.value(*of, depth)?)))?)
            }
            Kind::Array(of) => match &self.types.nodes[*of] {
                Node { is_entry: true, kind: Kind::Record(members), .. } => {
                    Value::Map(self.blocks(|decoder| {
                        Ok((decoder.value(members[0].of, depth)?, decoder.value(members[1].of, depth)?))
                    })?)
                }
                _ => Value::Array(self.blocks(|decoder| decoder.value(*of, depth))?),
            },
            Kind::Union(branches) => self.union(branches, depth)?,
            Kind::Record(members) => {
                let mut values = Vec::with_capacity(members.len());
                for member in members {
                    values.push(self.value(member.of, depth).map_err(|error| in_field(&member.name, error))?);
                }
                match node.is_anything() {
                    true => values.into_iter().find(|value| *value != Value::Null).unwrap_or_default(),
                    false => Value::Struct(values),
                }
            }
        })
    }

    fn union(&mut self, branches: &[Id], depth: usize) -> Result<Value> {
        let chosen = *self.input.choice(branches).map_err(damaged)?;
        let mut value = self.value(chosen, depth)?;
        if matches!(value, Value::Null) || self.types.only_branch(branches).is_some() {
            return Ok(value);
        }
        self.budget.spend(branches.len() * size_of::<Value>())?;
        let field = |branch| if branch == chosen { std::mem::take(&mut value) } else { Value::Null };
        Ok(Value::Struct(self.types.present(branches).map(field).collect()))
    }
}
