//! Turns the rows of one query into batches of records. Pure.
//!
//! A position says that all rows up to it have been read, and several rows may share one: those
//! that one statement has updated have the same timestamp. So a batch ends only where the position
//! changes. Otherwise a restart would either skip the other rows with that position, or repeat the
//! first ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_connect_api::{Data, Error, Field, Record, Result, Schema, Type, Value};

use super::column::Column;
use super::cursor::{Cursor, subject};
use super::position::Position;
use super::session::{Row, unexpected};
use super::settings::Settings;
use super::tables::Table;

/// A batch is full at this size, even if it has few rows.
const FULL_BYTES: usize = 8 << 20;
/// At this size, a batch ends even among rows with the same position.
const MAX_BYTES: usize = 64 << 20;

/// Records, and the position up to which all rows are in them or in earlier ones.
#[derive(Default)]
pub struct Part {
    pub records: Vec<Record>,
    pub position: Option<Position>,
}

pub struct Scan {
    table: Option<Table>,
    topic: Arc<str>,
    columns: Vec<Column>,
    /// The index of the column of each field.
    fields: Vec<usize>,
    schema: Arc<Schema>,
    cursor: Cursor,
    part: Part,
    /// An estimate of the memory that `part` takes.
    bytes: usize,
    /// The position of the last row. More rows may have it.
    last: Option<Position>,
}

impl Scan {
    pub fn new(
        table: Option<&Table>,
        columns: Vec<Column>,
        cursor: Cursor,
        settings: &Settings,
    ) -> Result<Scan> {
        let mut names = BTreeSet::new();
        if let Some(second) = columns.iter().find(|column| !names.insert(&column.name)) {
            return Err(Error::Fatal(format!(
                "The query has two columns named {}",
                second.name
            )));
        }

        let (fields, schema) = layout(table, &columns, settings);
        let name = table.map_or("", |table| &table.name);
        Ok(Scan {
            table: table.cloned(),
            topic: format!("{}{name}", settings.topic_prefix).into(),
            columns,
            fields,
            schema,
            cursor,
            part: Part::default(),
            bytes: 0,
            last: None,
        })
    }

    /// Takes a row. Returns the rows before it, if they make a batch.
    pub fn push(&mut self, row: &Row, settings: &Settings) -> Result<Option<Part>> {
        let position = self.cursor.position(row, &settings.mapping.zone)?;
        let is_border = position.is_none() || position != self.last;
        if is_border {
            self.part.position = self.last;
        }
        self.last = position;

        let is_full = self.part.records.len() >= settings.batch_rows || self.bytes >= FULL_BYTES;
        let is_too_large = self.bytes >= MAX_BYTES;
        if is_too_large && !is_border {
            self.report_split(settings)?;
        }

        let mut ended = None;
        if (is_full && is_border) || is_too_large {
            ended = Some(std::mem::take(&mut self.part));
            self.bytes = 0;
        }

        let record = self.record(row, settings)?;
        self.part.records.push(record);
        self.bytes += size_of::<Record>() + row.len() * size_of::<Value>();
        self.bytes += row.iter().flatten().map(|value| value.len()).sum::<usize>();
        Ok(ended)
    }

    /// The remaining rows, after the last one.
    pub fn finish(self) -> Part {
        Part {
            records: self.part.records,
            position: self.last,
        }
    }

    fn report_split(&self, settings: &Settings) -> Result<()> {
        let message = format!(
            "More than {} MiB of rows of {} have the same position, so a restart could repeat \
             some of them; use the mode timestamp+incrementing with a unique column",
            MAX_BYTES >> 20,
            subject(self.table.as_ref())
        );
        if settings.requires_exactly_once {
            return Err(Error::Fatal(message));
        }
        tracing::warn!("{message}");
        Ok(())
    }

    fn record(&mut self, row: &Row, settings: &Settings) -> Result<Record> {
        if row.len() != self.columns.len() {
            return Err(unexpected());
        }

        let mut values = Vec::with_capacity(self.fields.len());
        let mut has_new_null = false;
        for &index in &self.fields {
            let column = &mut self.columns[index];
            let value = match &row[index] {
                None => Value::Null,
                Some(raw) => settings.mapping.value(column.kind, raw).ok_or_else(|| {
                    Error::Fatal(format!(
                        "The column {} of {} has a value that its type in Connect cannot hold; \
                         cast it in a query",
                        column.name,
                        subject(self.table.as_ref())
                    ))
                })?,
            };

            // An outer join gives null even for a column that is NOT NULL.
            if matches!(value, Value::Null) && !column.is_nullable {
                column.is_nullable = true;
                has_new_null = true;
            }
            values.push(value);
        }

        if has_new_null {
            (self.fields, self.schema) = layout(self.table.as_ref(), &self.columns, settings);
        }
        let value = Data::new(&self.schema, Value::Struct(values));
        Ok(Record::new(self.topic.clone(), Data::default(), value))
    }
}

/// The indexes of the columns that become fields, and the schema with those fields.
fn layout(
    table: Option<&Table>,
    columns: &[Column],
    settings: &Settings,
) -> (Vec<usize>, Arc<Schema>) {
    let mut indexes = Vec::new();
    let mut fields = Vec::new();
    for (index, column) in columns.iter().enumerate() {
        if let Some(schema) = settings.mapping.schema(column) {
            indexes.push(index);
            fields.push(Field::new(&column.name, schema));
        }
    }

    let schema = Schema {
        name: table.map(|table| table.name.clone()),
        ..Schema::new(Type::Struct(fields))
    };
    (indexes, Arc::new(schema))
}
