//! What a record asks of the database: an action, a table, and the values of columns.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use milena_connect_api::{Data, Error, Record, Result, Schema, SinkRecord, Type, Value};

use crate::tables::keys::Flavor;
use crate::tables::settings::{KeyMode, Settings};
use crate::tables::unavailable::{HEADER_PREFIX, is_placeholder};

/// The columns of a key in the mode `kafka`, unless the user names them.
const ORIGIN_COLUMNS: [&str; 3] = ["__connect_topic", "__connect_partition", "__connect_offset"];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Action {
    Write,
    Delete,
    Truncate,
}

/// What a record has for a column. An existing row keeps its value unless one is given.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Content {
    Given,
    Placeholder,
    /// A header says that the value only stands in for one that the source does not know.
    Unavailable,
}

pub struct Cell<'a> {
    /// The name of the field.
    pub name: &'a str,
    pub schema: &'a Arc<Schema>,
    pub value: Cow<'a, Value>,
    pub is_key: bool,
    pub content: Content,
}

pub struct Row<'a> {
    pub action: Action,
    /// With its schema before a dot, if it has one.
    pub table: String,
    pub cells: Vec<Cell<'a>>,
}

/// A value with its schema.
#[derive(Clone, Copy)]
struct Typed<'a> {
    schema: &'a Arc<Schema>,
    value: &'a Value,
}

impl<'a> Typed<'a> {
    fn of(data: &'a Data, what: &str) -> Result<Typed<'a>> {
        let advice = "use a converter with schemas, such as Avro, or JSON with schemas.enable=true";
        let schema = data.schema.as_ref().ok_or_else(|| {
            Error::Data(format!(
                "The {what} of the record is null or has no schema; {advice}"
            ))
        })?;
        Ok(Typed {
            schema,
            value: &data.value,
        })
    }

    fn fields(self) -> impl Iterator<Item = (&'a str, Typed<'a>)> {
        let values = match self.value {
            Value::Struct(values) => &values[..],
            _ => &[],
        };
        let fields = self.schema.fields().iter();
        fields.zip(values).map(|(field, value)| {
            let schema = &field.schema;
            (field.name.as_str(), Typed { schema, value })
        })
    }

    fn field(self, name: &str) -> Option<Typed<'a>> {
        self.fields()
            .find(|(field, _)| *field == name)
            .map(|(_, typed)| typed)
    }

    fn text(self, name: &str) -> Option<&'a str> {
        if let Value::String(text) = self.field(name)?.value {
            Some(text)
        } else {
            None
        }
    }

    /// Whether this is a change event with a row. A user's own type may be named `Envelope` too.
    fn is_envelope(self) -> bool {
        self.schema.is_envelope() && self.text("op").is_some() && self.field("after").is_some()
    }

    fn cell(self, name: &'a str, is_key: bool) -> Cell<'a> {
        Cell {
            name,
            schema: self.schema,
            value: Cow::Borrowed(self.value),
            is_key,
            content: Content::Given,
        }
    }
}

fn mark_unavailable(cells: &mut [Cell], record: &Record) {
    let named: BTreeSet<&str> = record
        .headers
        .iter()
        .filter_map(|header| header.name.strip_prefix(HEADER_PREFIX))
        .collect();

    for cell in cells.iter_mut().filter(|cell| !cell.is_key) {
        if is_placeholder(&cell.value) {
            cell.content = Content::Placeholder;
        } else if named.contains(cell.name) {
            cell.content = Content::Unavailable;
        }
    }
}

pub struct Rows {
    pub settings: Settings,
    /// The schemas of topic, partition and offset.
    origin: [Arc<Schema>; 3],
}

impl Rows {
    pub fn new(settings: Settings) -> Rows {
        Rows {
            settings,
            origin: [Type::String, Type::Int32, Type::Int64]
                .map(|kind| Arc::new(Schema::new(kind))),
        }
    }

    /// `None` if the record is skipped.
    pub fn row<'a>(&'a self, sink: &'a SinkRecord) -> Result<Option<Row<'a>>> {
        let settings = &self.settings;
        let record = &sink.record;
        let value = match record.value.value {
            Value::Null => None,
            _ => Some(Typed::of(&record.value, "value")?),
        };
        let envelope = value.filter(|value| value.is_envelope());

        let (action, payload) = match envelope {
            Some(envelope) => match envelope.text("op") {
                Some("d") => (Action::Delete, None),
                Some("t") => (Action::Truncate, None),
                _ => (Action::Write, envelope.field("after")),
            },
            None if value.is_none() => (Action::Delete, None),
            None => (Action::Write, value),
        };

        let is_skipped = match action {
            Action::Delete if !settings.deletes && settings.flavor != Flavor::Debezium => {
                return Err(Error::Data(
                    "The record is a tombstone or a delete, and delete.enabled is false".to_owned(),
                ));
            }
            // A tombstone does not name the table, and the delete event before it has done the
            // work.
            Action::Delete => {
                !settings.deletes
                    || (value.is_none() && settings.table_format.contains("${source."))
            }
            Action::Truncate => !settings.truncates,
            Action::Write => false,
        };
        if is_skipped {
            return Ok(None);
        }

        let mut cells = if action == Action::Truncate {
            Vec::new()
        } else {
            self.key(sink, payload)?
        };

        if let Some(payload) = payload {
            cells = self.with_values(cells, payload, &record.topic)?;
            mark_unavailable(&mut cells, record);
        }

        Ok(Some(Row {
            action,
            table: self.table(&record.topic, envelope)?,
            cells,
        }))
    }

    fn key<'a>(
        &'a self,
        sink: &'a SinkRecord,
        payload: Option<Typed<'a>>,
    ) -> Result<Vec<Cell<'a>>> {
        let names = &self.settings.key_fields;
        let source = match (self.settings.key_mode, payload) {
            (KeyMode::RecordKey, _) => Typed::of(&sink.record.key, "key")?,
            (KeyMode::RecordValue, Some(payload)) => payload,
            (KeyMode::Kafka, _) => {
                let origin = &sink.origin;
                let values = [
                    Value::String(origin.topic.to_string()),
                    Value::Int32(origin.partition),
                    Value::Int64(origin.offset),
                ];

                let mut cells = Vec::with_capacity(values.len());
                for (index, value) in values.into_iter().enumerate() {
                    cells.push(Cell {
                        name: names
                            .get(index)
                            .map_or(ORIGIN_COLUMNS[index], String::as_str),
                        schema: &self.origin[index],
                        value: Cow::Owned(value),
                        is_key: true,
                        content: Content::Given,
                    });
                }
                return Ok(cells);
            }
            _ => return Ok(Vec::new()),
        };

        match (source.value, &names[..]) {
            (Value::Null, _) => Err(Error::Data(
                "The primary key of the record is null".to_owned(),
            )),
            (Value::Struct(_), []) => Ok(source
                .fields()
                .map(|(name, field)| field.cell(name, true))
                .collect()),
            (Value::Struct(_), _) => {
                let mut cells = Vec::new();
                for name in names {
                    let Some(field) = source.field(name) else {
                        return Err(Error::Data(format!(
                            "The record has no field {name} for the primary key"
                        )));
                    };
                    cells.push(field.cell(name, true));
                }
                Ok(cells)
            }
            (_, [name]) => Ok(vec![source.cell(name, true)]),
            _ => Err(Error::Data(
                "The key of the record is not a struct, so the primary key needs exactly one \
                 field name"
                    .to_owned(),
            )),
        }
    }

    /// Appends the fields of `payload` to `cells`, which are those of the key.
    fn with_values<'a>(
        &'a self,
        mut cells: Vec<Cell<'a>>,
        payload: Typed<'a>,
        topic: &str,
    ) -> Result<Vec<Cell<'a>>> {
        let settings = &self.settings;
        let key_count = cells.len();

        match payload.value {
            Value::Struct(values) => cells.reserve(values.len()),
            Value::String(_) if settings.flavor != Flavor::Debezium => {
                cells.push(payload.cell(&settings.string_column, false))
            }
            _ => {
                return Err(Error::Data(
                    "The value of the record is not a struct".to_owned(),
                ));
            }
        }

        for (name, mut field) in payload.fields() {
            let is_in = |list: &[String]| {
                list.iter()
                    .any(|item| item == name || item.split_once(':') == Some((topic, name)))
            };

            let is_wanted = (settings.included.is_empty() || is_in(&settings.included))
                && !is_in(&settings.excluded);
            if !is_wanted || cells[..key_count].iter().any(|key| key.name == name) {
                continue;
            }

            if let Some(default) = &field.schema.default
                && *field.value == Value::Null
                && (settings.replaces_null || !field.schema.optional)
            {
                field.value = default;
            }
            cells.push(field.cell(name, false));
        }

        if cells.is_empty() {
            Err(Error::Data("The record has no field to write".to_owned()))
        } else {
            Ok(cells)
        }
    }

    fn table(&self, topic: &str, envelope: Option<Typed>) -> Result<String> {
        let format = self.settings.table_of(topic);
        let mut parts = format.split("${source.");
        let mut name = parts.next().unwrap_or("").to_owned();
        for part in parts {
            let (field, rest) = part.split_once('}').unwrap_or((part, ""));
            let found = envelope.and_then(|envelope| envelope.field("source")?.text(field));
            name += found.ok_or_else(|| {
                Error::Data(format!(
                    "The record has no source.{field} for the name of its table"
                ))
            })?;
            name += rest;
        }

        Ok(name)
    }
}
