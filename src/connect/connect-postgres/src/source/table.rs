//! A captured table: its topic, its schemas, and the keys and values of its rows. Pure.

use std::sync::Arc;

use milena_connect_api::{Data, Error, Field, Header, Result, Schema, Type, Value};

use super::envelope::envelope_schema;
use super::names;
use super::pgoutput::{Cell, Tuple};
use super::settings::{Mask, Settings};
use super::types::Kind;
use crate::unavailable::{HEADER_PREFIX, is_placeholder};

#[derive(Clone, PartialEq, Debug)]
pub struct Column {
    pub name: String,
    /// `None` if its type is left out.
    pub kind: Option<Kind>,
    pub is_optional: bool,
    /// As SQL.
    pub default: Option<String>,
}

#[derive(Clone, PartialEq, Debug)]
pub struct Definition {
    pub schema: String,
    pub name: String,
    /// In the order of the cells of a row.
    pub columns: Vec<Column>,
    /// Positions in `columns`.
    pub key: Vec<usize>,
}

impl Definition {
    /// `schema.table`, as patterns see it.
    pub fn id(&self) -> String {
        format!("{}.{}", self.schema, self.name)
    }
}

/// How a column becomes a field.
struct Reading {
    column: usize,
    field: String,
    kind: Kind,
    mask: Option<Mask>,
    /// For a required field, its value if the server has not sent the column.
    required: Option<Value>,
}

pub struct Table {
    pub definition: Definition,
    pub topic: Arc<str>,
    pub envelope: Arc<Schema>,
    settings: Arc<Settings>,
    key_schema: Option<Arc<Schema>>,
    key: Vec<Reading>,
    value: Vec<Reading>,
    has_warned: bool,
    has_warned_of_unchanged: bool,
}

/// A row of an event.
pub struct Image {
    pub key: Data,
    pub value: Value,
    /// One for each field that is unavailable, if its value does not show that.
    pub headers: Vec<Header>,
}

impl Table {
    pub fn new(definition: Definition, settings: &Arc<Settings>) -> Result<Table> {
        let naming = &settings.naming;
        let selection = &settings.selection;
        let id = definition.id();
        let topic_parts = [naming.prefix.as_str(), &definition.schema, &definition.name];
        let topic = names::topic(&topic_parts.join(&naming.delimiter));
        let name = |part: &str| naming.schemas.apply(&format!("{topic}.{part}"), true);
        let ids: Vec<String> = definition
            .columns
            .iter()
            .map(|column| format!("{id}.{}", column.name))
            .collect();

        // The columns that `message.key.columns` names replace the key of the table.
        let mut key_columns = Vec::new();
        for pattern in &selection.keys {
            for (index, id) in ids.iter().enumerate() {
                if names::matches(pattern, id)? && !key_columns.contains(&index) {
                    key_columns.push(index);
                }
            }
        }
        if key_columns.is_empty() {
            key_columns.clone_from(&definition.key);
        }

        let mut key = Vec::new();
        let mut key_fields = Vec::new();
        for index in key_columns {
            if let Some((reading, field)) = reading(&definition, index, None, settings) {
                key.push(reading);
                key_fields.push(field);
            }
        }

        let mut value = Vec::new();
        let mut fields = Vec::new();
        for (index, id) in ids.iter().enumerate() {
            if !selection.columns.accepts(id)? {
                continue;
            }
            let mask = selection.mask_of(id)?;
            if let Some((reading, field)) = reading(&definition, index, mask, settings) {
                value.push(reading);
                fields.push(field);
            }
        }

        let mut sorted: Vec<&str> = fields.iter().map(|field| field.name.as_str()).collect();
        sorted.sort_unstable();
        if let Some(pair) = sorted.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(Error::Fatal(format!(
                "Two columns of {id} get the field name {}; use the adjustment mode avro_unicode",
                pair[0]
            )));
        }

        let row = Schema::new(Type::Struct(fields))
            .named(name("Value"))
            .or_null();
        let envelope = Arc::new(envelope_schema(row).named(name("Envelope")));
        let key_schema = if key.is_empty() {
            None
        } else {
            let schema = Schema::new(Type::Struct(key_fields)).named(name("Key"));
            Some(Arc::new(schema))
        };

        Ok(Table {
            definition,
            topic: topic.into(),
            envelope,
            settings: settings.clone(),
            key_schema,
            key,
            value,
            has_warned: false,
            has_warned_of_unchanged: false,
        })
    }

    /// Whether the column is in the key or the value.
    pub fn reads(&self, column: usize) -> bool {
        self.key
            .iter()
            .chain(&self.value)
            .any(|reading| reading.column == column)
    }

    /// The positions of the columns of the key.
    pub fn key_columns(&self) -> impl Iterator<Item = usize> {
        self.key.iter().map(|reading| reading.column)
    }

    /// Whether an update has changed the key. A replica identity without the key does not tell.
    pub fn has_new_key(&self, old: &Tuple, new: &Tuple) -> bool {
        let has_old_key = old.is_whole
            || self
                .key_columns()
                .all(|column| old.cells.get(column) != Some(&Cell::Null));
        has_old_key
            && self
                .key_columns()
                .any(|column| old.cells.get(column) != new.cells.get(column))
    }

    /// The key and value of a row. The schemas are widened if the row needs it.
    pub fn image(&mut self, tuple: &mut Tuple) -> Result<Image> {
        if tuple.cells.len() != self.definition.columns.len() {
            return Err(Error::Fatal(format!(
                "A row of {} does not have the columns of its table",
                self.definition.id()
            )));
        }

        loop {
            match self.key_and_value(tuple) {
                Ok((key, value)) => {
                    let headers = self.unavailable(tuple, &value);
                    return Ok(Image {
                        key,
                        value,
                        headers,
                    });
                }
                Err(column) => self.make_fit(column, &mut tuple.cells[column])?,
            }
        }
    }

    /// Fails with the first column that does not fit its field.
    fn key_and_value(&self, tuple: &Tuple) -> std::result::Result<(Data, Value), usize> {
        let key = match &self.key_schema {
            Some(schema) => Data::new(schema, self.fields(&self.key, tuple)?),
            None => Data::default(),
        };
        Ok((key, self.fields(&self.value, tuple)?))
    }

    /// The headers that name the fields whose large values the server has not sent.
    fn unavailable(&mut self, tuple: &Tuple, value: &Value) -> Vec<Header> {
        let Value::Struct(values) = value else {
            return Vec::new();
        };

        let mut headers = Vec::new();
        for (reading, value) in self.value.iter().zip(values) {
            if tuple.cells[reading.column] != Cell::Unchanged || is_placeholder(value) {
                continue;
            }

            let name = format!("{HEADER_PREFIX}{}", reading.field);
            if reading.kind.unavailable(&self.settings.modes).is_none()
                && !self.has_warned_of_unchanged
            {
                self.has_warned_of_unchanged = true;
                tracing::warn!(
                    "An update of {} has left a large value unchanged, whose field cannot hold a \
                     placeholder. A consumer that ignores the header {name} needs REPLICA \
                     IDENTITY FULL.",
                    self.definition.id()
                );
            }

            headers.push(Header {
                name,
                value: Data::schemaless(Value::Boolean(true)),
            });
        }

        headers
    }

    /// Fails with the first column that does not fit its field.
    fn fields(&self, readings: &[Reading], tuple: &Tuple) -> std::result::Result<Value, usize> {
        let modes = &self.settings.modes;
        let mut values = Vec::with_capacity(readings.len());
        for reading in readings {
            let absent = || reading.required.clone().unwrap_or_default();
            let value = match tuple.cells[reading.column] {
                Cell::Text(text) => reading.kind.value(text, modes).ok_or(reading.column)?,
                Cell::Null if tuple.is_whole && reading.required.is_some() => {
                    return Err(reading.column);
                }
                Cell::Null => absent(),
                Cell::Unchanged => reading.kind.unavailable(modes).unwrap_or_else(absent),
            };

            values.push(match reading.mask {
                None => value,
                Some(mask) => masked(value, mask),
            });
        }

        Ok(Value::Struct(values))
    }

    /// The catalog is newer or older than a change: a column may have allowed nulls, and an enum
    /// may have grown.
    fn make_fit(&mut self, index: usize, cell: &mut Cell) -> Result<()> {
        let column = &mut self.definition.columns[index];
        match *cell {
            Cell::Text(text) if column.kind.as_mut().is_some_and(|kind| kind.widen(text)) => {}
            Cell::Text(_) => {
                let name = column.name.clone();
                let problem = format!(
                    "A value of {}.{name} does not fit its field with these handling modes",
                    self.definition.id()
                );
                if self.settings.is_strict {
                    return Err(Error::Fatal(problem));
                }

                if !self.has_warned {
                    self.has_warned = true;
                    tracing::warn!("{problem}. Such values are written as null.");
                }

                *cell = Cell::Null;
                return Ok(());
            }
            _ => column.is_optional = true,
        }

        *self = Table {
            has_warned: self.has_warned,
            ..Table::new(self.definition.clone(), &self.settings)?
        };
        Ok(())
    }
}

/// `None` if the type of the column is left out.
fn reading(
    definition: &Definition,
    index: usize,
    mask: Option<Mask>,
    settings: &Settings,
) -> Option<(Reading, Field)> {
    let column = definition.columns.get(index)?;
    let modes = &settings.modes;
    let kind = column.kind.clone()?;
    let default = column
        .default
        .as_ref()
        .and_then(|sql| kind.default(sql, modes));
    let required =
        (!column.is_optional).then(|| default.clone().unwrap_or_else(|| kind.zero(modes)));

    let schema = kind.schema(modes);
    let schema = Schema {
        optional: schema.optional || column.is_optional,
        default,
        ..schema
    };

    let mask = mask.filter(|mask| match mask {
        Mask::Stars(_) => schema.kind == Type::String,
        Mask::Truncate(_) => schema.kind == Type::String || kind == Kind::Bytea,
    });
    let schema = match mask {
        Some(Mask::Stars(_)) => schema.with_parameter("masked", "true"),
        Some(Mask::Truncate(length)) => schema.with_parameter("truncateLength", length.to_string()),
        None => schema,
    };

    let field = Field::new(settings.naming.fields.apply(&column.name, false), schema);
    let reading = Reading {
        column: index,
        field: field.name.clone(),
        kind,
        mask,
        required,
    };
    Some((reading, field))
}

fn masked(value: Value, mask: Mask) -> Value {
    match (mask, value) {
        (Mask::Stars(count), _) => Value::String("*".repeat(count)),
        (Mask::Truncate(length), Value::String(text)) => {
            Value::String(text.chars().take(length).collect())
        }
        (Mask::Truncate(length), Value::Bytes(bytes)) => {
            Value::Bytes(bytes.slice(..length.min(bytes.len())))
        }
        (_, other) => other,
    }
}
