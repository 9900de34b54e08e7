//! Turns the JSON in an outbox row into a struct, with a schema that is guessed from it.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_connect_api::{Data, Field, Result, Schema, Type};

use crate::json::{self, Json, Reader, Style};
use crate::model::{Budget, optional, refuse};

#[derive(Clone, Copy)]
pub struct Expansion {
    /// Whether a field that is null is kept. Otherwise it is left out, since its type is unknown.
    pub keeps_nulls: bool,
    /// The same for a field that is an empty array.
    pub keeps_empty_arrays: bool,
}

impl Expansion {
    /// `None` if `text` is not an object or array that has a schema.
    pub fn expand(self, name: &str, text: &str) -> Option<Data> {
        if !text.starts_with(['{', '[']) {
            return None;
        }

        let json = json::parse(text).ok()?;
        let Ok(Some(schema)) = self.schema(Some(name), &json, &mut Budget::default()) else {
            return None;
        };
        let value = Reader::new(Style::default()).read(Some(&schema), &json);
        Some(Data::new(&schema, value.ok()?))
    }

    /// `None` for a value that is left out. A struct is named after its path.
    fn schema(
        self,
        name: Option<&str>,
        json: &Json,
        budget: &mut Budget,
    ) -> Result<Option<Arc<Schema>>> {
        let kind = match json {
            Json::Null if self.keeps_nulls => Type::Bytes,
            Json::Null => return Ok(None),
            Json::Boolean(_) => Type::Boolean,
            Json::String(_) => Type::String,
            Json::Number(digits) if digits.parse::<i32>().is_ok() => Type::Int32,
            Json::Number(digits) if digits.parse::<i64>().is_ok() => Type::Int64,
            Json::Number(digits) if digits.contains(['.', 'e', 'E']) => Type::Float64,
            Json::Number(_) => refuse!("an integer does not fit into int64"),
            Json::Array(items) if items.is_empty() && self.keeps_empty_arrays => {
                Type::Array(optional(Type::String))
            }
            Json::Array(items) if items.is_empty() => return Ok(None),
            Json::Array(items) => Type::Array(self.item_schema(name, items, budget)?),
            Json::Object(members) => {
                let mut fields = Vec::new();
                for (key, value) in members {
                    let path = name.map_or_else(|| key.to_string(), |name| format!("{name}.{key}"));
                    budget.spend(path.len())?;
                    if let Some(schema) = self.schema(Some(&path), value, budget)? {
                        fields.push(Field::new(&**key, schema));
                    }
                }

                let schema = Schema {
                    name: name.map(str::to_owned),
                    ..Schema::new(Type::Struct(fields))
                };
                return Ok(Some(Arc::new(schema.or_null())));
            }
        };
        Ok(Some(optional(kind)))
    }

    /// Objects get the fields of all of them. Other items get the type of the first, which all must
    /// fit.
    fn item_schema(
        self,
        name: Option<&str>,
        items: &[Json],
        budget: &mut Budget,
    ) -> Result<Arc<Schema>> {
        let mut present = items.iter().filter(|item| **item != Json::Null);
        let first = present.next().unwrap_or(&Json::Null);
        let is_object = matches!(first, Json::Object(_));
        let first_name = if is_object { name } else { None };
        let Some(schema) = self.schema(first_name, first, budget)? else {
            refuse!("the items of an array have no type");
        };
        if !is_object {
            return Ok(schema);
        }

        let mut fields = schema.fields().to_vec();
        let mut are_equal = true;
        let mut positions = BTreeMap::new();
        for (position, field) in fields.iter().enumerate() {
            positions.insert(field.name.clone(), position);
        }

        for item in present {
            let other = match self.schema(name, item, budget)? {
                Some(other) if other != schema => other,
                _ => continue,
            };

            are_equal = false;
            for field in other.fields() {
                let Some(position) = positions.get(&field.name) else {
                    positions.insert(field.name.clone(), fields.len());
                    fields.push(field.clone());
                    continue;
                };

                // Bytes stand for null, whose type a later object may tell.
                if fields[*position].schema.kind == Type::Bytes {
                    fields[*position] = field.clone();
                }
            }
        }

        Ok(Arc::new(Schema {
            kind: Type::Struct(fields),
            optional: are_equal,
            ..Schema::clone(&schema)
        }))
    }
}
