//! A change event as a flat row.

use std::borrow::Cow;
use std::sync::Arc;

use milena_connect_api::{Config, Data, Error, Field, Result, Schema, SinkRecord, Type, Value};
use milena_connect_convert::SchemaCache;

use crate::keys::{self, Format};

/// The columns after those of the table.
const ADDED: [(&str, Type); 3] = [
    ("__op", Type::String),
    ("__partition", Type::Int32),
    ("__offset", Type::Int64),
];

pub struct Changes {
    flattens: bool,
    events: SchemaCache<Option<Event>>,
}

/// The positions of the fields of an event, and the schema of its flat rows.
struct Event {
    op: usize,
    before: usize,
    after: usize,
    row: Arc<Schema>,
}

impl Changes {
    pub fn new(config: &Config) -> Changes {
        let flattens = match config.get("flatten.changes") {
            Some(_) => config.flag("flatten.changes"),
            None => keys::format(config) == Format::Parquet,
        };
        Changes {
            flattens,
            events: SchemaCache::default(),
        }
    }

    /// The value to write for `record`. A delete gives the old row, and a truncation one of nulls.
    pub fn value<'a>(&mut self, record: &'a SinkRecord) -> Result<Cow<'a, Data>> {
        let data = &record.record.value;
        if self.flattens
            && let (Some(schema), Value::Struct(parts)) = (&data.schema, &data.value)
            && parts.len() == schema.fields().len()
            && let Some(event) = self.events.get(schema, || Event::of(schema))?
        {
            let mut row = match (&parts[event.after], &parts[event.before]) {
                (Value::Struct(row), _) | (_, Value::Struct(row)) => row.clone(),
                _ => vec![Value::Null; event.row.fields().len() - ADDED.len()],
            };
            row.push(parts[event.op].clone());
            row.push(Value::Int32(record.origin.partition));
            row.push(Value::Int64(record.origin.offset));
            return Ok(Cow::Owned(Data::new(&event.row, Value::Struct(row))));
        }
        Ok(Cow::Borrowed(data))
    }
}

impl Event {
    fn of(schema: &Schema) -> Result<Option<Event>> {
        let [Some(op), Some(before), Some(after)] =
            ["op", "before", "after"].map(|name| schema.position(name))
        else {
            return Ok(None);
        };
        let table = &schema.fields()[after].schema;
        // Protobuf's converter drops the package from the name.
        let is_event = schema.is_envelope() || schema.name.as_deref() == Some("Envelope");
        if !is_event
            || table.fields().is_empty()
            || table.kind != schema.fields()[before].schema.kind
        {
            return Ok(None);
        }

        let mut fields = Vec::new();
        for field in table.fields() {
            fields.push(Field::new(
                &field.name,
                Schema::clone(&field.schema).or_null(),
            ));
        }
        for (name, kind) in ADDED {
            if table.position(name).is_some() {
                return Err(Error::Data(format!(
                    "the table has a column `{name}`; set `flatten.changes` to false"
                )));
            }
            fields.push(Field::new(name, Schema::new(kind)));
        }

        let row = Arc::new(Schema::new(Type::Struct(fields)));
        Ok(Some(Event {
            op,
            before,
            after,
            row,
        }))
    }
}
