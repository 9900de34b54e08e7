//! Keys and values as transforms take them: a struct with its schema, or a map without one.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use milena_connect_api::{Config, Data, Error, Field, Key, KeyType, Result, Schema, Value};

use crate::class::Invalid;
use crate::model::{refuse, structure, value_name};

pub const FIELDS: Key = Key::required("fields", KeyType::List, "The names of the fields.");

pub type Entries = Vec<(Value, Value)>;

pub enum Shape<'a> {
    /// It has one value for each field.
    Struct(&'a mut Arc<Schema>, &'a mut Vec<Value>),
    Map(&'a mut Entries),
}

impl Shape<'_> {
    /// With `fills_defaults`, null fields of a struct get their defaults.
    pub fn of(data: &mut Data, fills_defaults: bool) -> Result<Shape<'_>> {
        let found = value_name(&data.value);
        match (&mut data.schema, &mut data.value) {
            (Some(schema), Value::Struct(values)) => {
                if values.len() != schema.fields().len() {
                    refuse!("the struct does not have the fields of its schema");
                }

                if fills_defaults {
                    fill_defaults(schema, values);
                }
                Ok(Shape::Struct(schema, values))
            }
            (None, Value::Map(entries)) => Ok(Shape::Map(entries)),
            (Some(_), _) => refuse!("Only Struct objects supported, found: {found}"),
            (None, _) => refuse!("Only Map objects supported in absence of schema, found: {found}"),
        }
    }
}

pub fn fill_defaults(schema: &Schema, values: &mut [Value]) {
    for (field, value) in schema.fields().iter().zip(values) {
        if matches!(value, Value::Null)
            && let Some(default) = &field.schema.default
        {
            *value = default.clone();
        }
    }
}

/// A required struct with the name, version, description and parameters of `schema`.
pub fn with_fields(schema: &Schema, fields: Vec<Field>) -> Result<Schema> {
    Ok(Schema {
        name: schema.name.clone(),
        version: schema.version,
        doc: schema.doc.clone(),
        parameters: schema.parameters.clone(),
        ..Schema::new(structure(fields)?)
    })
}

pub fn position(schema: &Schema, name: &str) -> Result<usize> {
    schema
        .position(name)
        .ok_or_else(|| Error::Data(format!("Field does not exist: {name}")))
}

pub fn is_key(key: &Value, name: &str) -> bool {
    matches!(key, Value::String(key) if key == name)
}

/// The value of `name`, which is added as null if it is missing.
pub fn entry<'a>(entries: &'a mut Entries, name: &str) -> &'a mut Value {
    let position = match entries.iter().position(|(key, _)| is_key(key, name)) {
        Some(position) => position,
        None => {
            entries.push((Value::String(name.to_owned()), Value::Null));
            entries.len() - 1
        }
    };
    &mut entries[position].1
}

pub fn copy_of(entries: &Entries, name: &str) -> Value {
    entries
        .iter()
        .find(|(key, _)| is_key(key, name))
        .map(|(_, value)| value.clone())
        .unwrap_or_default()
}

/// A map in which the last value of each name counts.
pub fn map_of(named: impl IntoIterator<Item = (String, Value)>) -> Entries {
    let mut entries = Entries::new();
    let mut positions: BTreeMap<String, usize> = BTreeMap::new();
    for (name, value) in named {
        match positions.entry(name.clone()) {
            Entry::Occupied(position) => entries[*position.get()].1 = value,
            Entry::Vacant(position) => {
                position.insert(entries.len());
                entries.push((Value::String(name), value));
            }
        }
    }

    entries
}

pub fn name_of(key: Value) -> Result<String> {
    match key {
        Value::String(name) => Ok(name),
        other => refuse!("a key of the map is {}, not a string", value_name(&other)),
    }
}

/// Some fields of a struct, possibly under other names.
pub struct Projection {
    schema: Arc<Schema>,
    is_kept: Vec<bool>,
}

impl Projection {
    /// `new_name` returns `None` for a field that is removed.
    pub fn new(schema: &Schema, new_name: impl Fn(&Field) -> Option<String>) -> Result<Projection> {
        let mut fields = Vec::new();
        let mut is_kept = Vec::new();
        for field in schema.fields() {
            let name = new_name(field);
            is_kept.push(name.is_some());
            if let Some(name) = name {
                fields.push(Field::new(name, field.schema.clone()));
            }
        }

        Ok(Projection {
            schema: Arc::new(with_fields(schema, fields)?),
            is_kept,
        })
    }

    pub fn apply(&self, schema: &mut Arc<Schema>, values: &mut Vec<Value>) {
        let mut is_kept = self.is_kept.iter();
        values.retain(|_| is_kept.next() == Some(&true));
        *schema = self.schema.clone();
    }
}

pub fn list(config: &Config, key: &str) -> Vec<String> {
    config.list(key).into_iter().map(str::to_owned).collect()
}

pub fn non_empty_list(
    config: &Config,
    key: &'static str,
) -> std::result::Result<Vec<String>, Invalid> {
    let items = list(config, key);
    if items.is_empty() {
        return Err(Invalid::new(key, "Empty list"));
    }
    Ok(items)
}

/// The value of a key that is required or has a default.
pub fn text(config: &Config, key: &str) -> String {
    config.get(key).unwrap_or("").to_owned()
}
