//! Turns Avro's binary encoding into a Connect value.

use bytes::Bytes;
use milena_connect_api::{Error, Result, Type, Value};
use prost_reflect::prost::encoding::decode_varint;

use super::types::{Id, Kind, Node, Types};
use crate::MAX_DEPTH;
use crate::model::{Budget, in_field, integer_as, refuse};

pub fn decode(types: &Types, id: Id, rest: &[u8]) -> Result<Value> {
    Input { types, rest, budget: Budget::default() }.value(id, 0)
}

struct Input<'a> {
    types: &'a Types,
    rest: &'a [u8],
    budget: Budget,
}

fn damaged() -> Error {
    Error::Data("the bytes do not fit their Avro schema".into())
}

impl<'a> Input<'a> {
    fn long(&mut self) -> Result<i64> {
        let zigzag = decode_varint(&mut self.rest).map_err(|_| damaged())?;
        Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64))
    }

    fn size(&mut self) -> Result<usize> {
        self.long()?.try_into().map_err(|_| damaged())
    }

    fn take(&mut self, count: usize) -> Result<&'a [u8]> {
        self.rest.split_off(..count).ok_or_else(damaged)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        self.take(N)?.try_into().map_err(|_| damaged())
    }

    fn bytes(&mut self) -> Result<&'a [u8]> {
        let count = self.size()?;
        self.take(count)
    }

    fn string(&mut self) -> Result<Value> {
        let text =
            str::from_utf8(self.bytes()?).map_err(|_| Error::Data("a string is not in UTF-8".into()))?;
        Ok(Value::String(text.to_owned()))
    }

    fn blocks<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = Vec::new();
        loop {
            let count = self.long()?;
            match count {
                0 => return Ok(items),
                // the size of the block follows
                ..0 => _ = self.long()?,
                _ => {}
            }
            for _ in 0..count.unsigned_abs() {
                items.push(item(self)?);
            }
        }
    }

    fn primitive(&mut self, kind: &Type) -> Result<Value> {
        Ok(match kind {
            Type::String => self.string()?,
            Type::Bytes => Value::Bytes(Bytes::copy_from_slice(self.bytes()?)),
            Type::Boolean => Value::Boolean(self.array()? == [1]),
            Type::Float32 => Value::Float32(f32::from_le_bytes(self.array()?)),
            Type::Float64 => Value::Float64(f64::from_le_bytes(self.array()?)),
            _ => integer_as(kind, self.long()?)?,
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
            Kind::Fixed(size) => Value::Bytes(Bytes::copy_from_slice(self.take(*size)?)),
            Kind::Enum(symbols) => {
                let symbol = symbols.get(self.size()?).ok_or_else(damaged)?;
                self.budget.spend(symbol.len())?;
                Value::String(symbol.clone())
            }
            Kind::Map(of) => {
                Value::Map(self.blocks(|input| Ok((input.string()?, input.value(*of, depth)?)))?)
            }
            Kind::Array(of) => match &self.types.nodes[*of] {
                Node { is_entry: true, kind: Kind::Record(members), .. } => {
                    Value::Map(self.blocks(|input| {
                        Ok((input.value(members[0].of, depth)?, input.value(members[1].of, depth)?))
                    })?)
                }
                _ => Value::Array(self.blocks(|input| input.value(*of, depth))?),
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
        let chosen = *branches.get(self.size()?).ok_or_else(damaged)?;
        let mut value = self.value(chosen, depth)?;
        if matches!(value, Value::Null) || self.types.only_branch(branches).is_some() {
            return Ok(value);
        }
        self.budget.spend(branches.len() * size_of::<Value>())?;
        let field = |branch| if branch == chosen { std::mem::take(&mut value) } else { Value::Null };
        Ok(Value::Struct(self.types.present(branches).map(field).collect()))
    }
}
