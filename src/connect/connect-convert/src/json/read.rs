//! Turns a document into a value. Kafka reads a value of the wrong type as 0 or null; here it is an
//! error.

use std::str::FromStr;

use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, Engine, GeneralPurpose, GeneralPurposeConfig};
use milena_connect_api::{Error, Field, Result, Schema, Type, Value};

use super::{Json, Style};
use crate::cache::value_weight;
use crate::java::Decimal;
use crate::model::{Budget, Logical, in_field, integer_as, mismatch, refuse, type_name};

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

/// Reads one record.
pub struct Reader {
    style: Style,
    budget: Budget,
}

impl Reader {
    pub fn new(style: Style) -> Reader {
        Reader {
            style,
            budget: Budget::default(),
        }
    }

    pub fn read(&mut self, schema: Option<&Schema>, json: &Json) -> Result<Value> {
        match schema {
            Some(schema) => self.value(schema, json),
            None => schemaless(json),
        }
    }

    fn value(&mut self, schema: &Schema, json: &Json) -> Result<Value> {
        Ok(match (&schema.kind, json) {
            (_, Json::Null) => self.null(schema)?,
            (Type::Struct(branches), _) if self.style.is_union(schema) => {
                self.union(branches, json)?
            }
            (Type::Array(item_schema), Json::Array(items)) => {
                let mut values = Vec::with_capacity(items.len());
                for item in items {
                    values.push(self.value(item_schema, item)?);
                }
                Value::Array(values)
            }
            (Type::Map(keys, values), Json::Object(members)) if self.style.is_object(keys) => {
                let mut entries = Vec::with_capacity(members.len());
                for (key, value) in members {
                    entries.push((Value::String(key.to_string()), self.value(values, value)?));
                }
                Value::Map(entries)
            }
            (Type::Map(keys, values), Json::Array(pairs)) if !self.style.is_object(keys) => {
                let mut entries = Vec::with_capacity(pairs.len());
                for pair in pairs {
                    let (key, value) = match pair {
                        Json::Object(_) if self.style.is_confluent => (
                            pair.get("key").unwrap_or(&Json::Null),
                            pair.get("value").unwrap_or(&Json::Null),
                        ),
                        Json::Array(pair) if pair.len() == 2 => (&pair[0], &pair[1]),
                        _ => refuse!("an entry of a map is not an array of key and value"),
                    };
                    entries.push((self.value(keys, key)?, self.value(values, value)?));
                }
                Value::Map(entries)
            }
            (Type::Struct(fields), Json::Object(_)) => {
                let mut find = json.finder();
                let mut values = Vec::with_capacity(fields.len());
                for (position, field) in fields.iter().enumerate() {
                    let json = find(position, &field.name).unwrap_or(&Json::Null);
                    let value = self.value(&field.schema, json);
                    values.push(value.map_err(|error| in_field(&field.name, error))?);
                }

                Value::Struct(values)
            }
            _ => primitive(schema, json)?,
        })
    }

    /// An object belongs to the struct that has most of its keys, and any other value to the first
    /// type that fits.
    fn union(&mut self, branches: &[Field], json: &Json) -> Result<Value> {
        let mut find = json.finder();
        let mut best = None;
        let mut best_score = 0;
        for (index, branch) in branches.iter().enumerate() {
            // A branch that does not fit scores 0.
            let score = match (&branch.schema.kind, json) {
                (Type::Struct(fields), Json::Object(_)) => {
                    let present = fields.iter().filter(|field| find(0, &field.name).is_some());
                    1 + present.count()
                }
                (Type::Array(_), Json::Array(_))
                | (Type::Map(..), Json::Object(_) | Json::Array(_)) => 1,
                _ => usize::from(primitive(&branch.schema, json).is_ok()),
            };
            if score > best_score {
                best = Some(index);
                best_score = score;
            }
        }
        let Some(chosen) = best else {
            refuse!("no branch of the schema fits {}", json.kind());
        };

        self.budget.spend(branches.len() * size_of::<Value>())?;
        let mut values = vec![Value::Null; branches.len()];
        values[chosen] = self.value(&branches[chosen].schema, json)?;
        Ok(Value::Struct(values))
    }

    /// The value of a null or missing field. It takes memory that the record's size does not limit.
    fn null(&mut self, schema: &Schema) -> Result<Value> {
        let value = match &schema.default {
            Some(default) if self.style.null_as_default => default,
            _ if schema.optional => &Value::Null,
            _ => return Err(mismatch(&schema.kind, &Value::Null)),
        };
        self.budget.spend(value_weight(value))?;
        Ok(value.clone())
    }
}

pub fn primitive(schema: &Schema, json: &Json) -> Result<Value> {
    let wrong = || {
        Error::Data(format!(
            "the schema says {}, but the JSON is {}",
            type_name(&schema.kind),
            json.kind()
        ))
    };

    Ok(match (&schema.kind, json) {
        (Type::String, Json::String(text)) => Value::String(text.to_string()),
        (Type::Boolean, Json::Boolean(flag)) => Value::Boolean(*flag),
        (Type::Int8 | Type::Int16 | Type::Int32 | Type::Int64, Json::Number(digits)) => {
            // A whole number may also be spelled like `1.0` or `1e3`.
            let number = match digits.parse() {
                Ok(number) => Some(number),
                Err(_) => Decimal::parse(digits).and_then(|decimal| decimal.exact_integer()),
            };
            match number {
                Some(number) => integer_as(&schema.kind, number)?,
                None => refuse!("the number does not fit into {}", type_name(&schema.kind)),
            }
        }
        (Type::Float32, _) => Value::Float32(float(json).ok_or_else(wrong)?),
        (Type::Float64, _) => Value::Float64(float(json).ok_or_else(wrong)?),
        (Type::Bytes, Json::String(text)) => match BASE64.decode(text.as_bytes()) {
            Ok(bytes) => Value::Bytes(bytes.into()),
            Err(_) => refuse!("the bytes are not in base64"),
        },
        (Type::Bytes, Json::Number(digits)) => {
            let (Some(Logical::Decimal(scale)), Some(decimal)) =
                (Logical::of(schema), Decimal::parse(digits))
            else {
                return Err(wrong());
            };
            Value::Bytes(decimal.rescaled(scale)?.to_bytes())
        }
        _ => return Err(wrong()),
    })
}

fn float<T: FromStr>(json: &Json) -> Option<T> {
    match json {
        Json::Number(digits) => digits.parse().ok(),
        Json::String(word) if matches!(&**word, "NaN" | "Infinity" | "-Infinity") => {
            word.parse().ok()
        }
        _ => None,
    }
}

pub fn schemaless(json: &Json) -> Result<Value> {
    Ok(match json {
        Json::Null => Value::Null,
        Json::Boolean(flag) => Value::Boolean(*flag),
        Json::String(text) => Value::String(text.to_string()),
        Json::Number(digits) => {
            if let Ok(number) = digits.parse() {
                Value::Int64(number)
            } else if digits.contains(['.', 'e', 'E'])
                && let Some(number) = float(json)
            {
                Value::Float64(number)
            } else {
                refuse!("an integer does not fit into int64")
            }
        }
        Json::Array(items) => Value::Array(items.iter().map(schemaless).collect::<Result<_>>()?),
        Json::Object(members) => {
            let mut entries = Vec::with_capacity(members.len());
            for (name, value) in members {
                let value = schemaless(value).map_err(|error| in_field(name, error))?;
                entries.push((Value::String(name.to_string()), value));
            }
            Value::Map(entries)
        }
    })
}
