//! Turns the events of the binary log into records and a position. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_connect_api::{Error, Record, Result, Value};
use milena_connect_changes::events::{Counts, Event, RowChange};

use super::events::{Events, Place};
use super::position::{FILE_START, Loss, Point, Position};
use super::settings::Settings;
use super::table::Table;
use crate::binlog::{self, Body, LogFile, Operation, RowFormat, Rows, TableMap};
use crate::connection::{Failure, Fields};
use crate::sql::{Name, Statement, Tables};

/// The most tables that are remembered from one transaction to the next.
const MAX_TABLES: usize = 4096;

/// A table as the log has described it last.
struct Mapped {
    description: Vec<u8>,
    /// `None` if it is not captured.
    captured: Option<(Table, RowFormat)>,
}

/// A statement of the log, with its text in UTF-8.
pub struct Parsed {
    pub text: String,
    pub statement: Statement,
}

pub struct Changes {
    /// The tables at `position`.
    pub tables: Tables,
    /// Whether `tables` has changed since it was stored.
    pub has_new_tables: bool,
    /// Whether a statement has defined or altered a table, if only its foreign keys.
    pub has_migration: bool,
    /// By the number that the log gives them.
    mapped: BTreeMap<u64, Mapped>,
    /// The statement of the next event, which the caller sets: it may need a character set.
    pub parsed: Option<Parsed>,
    /// The table of the TRUNCATE that comes next, if that gets an event. The log does not describe it.
    pub truncated: Option<Table>,
    /// The position after `output.records`.
    pub position: Position,
    /// The statements, row events and commits that were read since `position.pos`.
    read: u64,
    /// The end of the last event. It is `None` after 4 GiB of a file: the server cannot start
    /// there, so the position stays behind and only counts events until the next file.
    end: Option<u32>,
    pub output: Output,
}

/// Collects records, and counts those of a transaction.
pub struct Output {
    settings: Arc<Settings>,
    pub events: Events,
    pub place: Place,
    pub records: Vec<Record>,
    /// The id of the open transaction.
    transaction: Option<String>,
    counts: Counts,
    has_warned_of_statements: bool,
}

impl Changes {
    /// For a stream that starts at `position.pos`.
    pub fn new(
        settings: Arc<Settings>,
        events: Events,
        position: Position,
        tables: Tables,
    ) -> Changes {
        let place = Place {
            file: position.file.clone(),
            ..Place::default()
        };

        Changes {
            tables,
            has_new_tables: false,
            has_migration: false,
            mapped: BTreeMap::new(),
            parsed: None,
            truncated: None,
            read: 0,
            end: Some(position.pos),
            position,
            output: Output {
                settings,
                events,
                place,
                records: Vec::new(),
                transaction: None,
                counts: Counts::default(),
                has_warned_of_statements: false,
            },
        }
    }

    /// Where the last event ends.
    pub fn point(&self) -> Point {
        Point::new(&self.position.file, self.end.unwrap_or(self.position.pos))
    }

    /// Whether this body of a `Body::TableMap` needs no call of `define`.
    pub fn knows(&self, map: &TableMap<'_>, description: &[u8]) -> bool {
        self.mapped
            .get(&map.id)
            .is_some_and(|known| known.description == description)
    }

    pub fn define(&mut self, id: u64, description: &[u8], captured: Option<(Table, RowFormat)>) {
        let description = description.to_vec();
        self.mapped.insert(
            id,
            Mapped {
                description,
                captured,
            },
        );
    }

    pub fn apply(&mut self, event: binlog::Event) -> Result<()> {
        self.end = self.end.filter(|&end| end <= event.end).map(|_| event.end);
        let place = &mut self.output.place;
        place.server_id = event.server_id;
        place.position = event.start;
        place.row = 0;

        // Debezium has the time of the commit only with GTIDs.
        if place.gtid.is_none() {
            place.micros = i64::from(event.seconds) * 1_000_000;
        }

        match event.body {
            Body::File(file) => self.begin_file(file),
            Body::Start { gtid, micros } => {
                place.gtid = gtid;
                place.micros = micros;
                Ok(())
            }
            Body::Cause(text) => {
                place.query = self.output.settings.has_queries.then_some(text);
                Ok(())
            }
            Body::TableMap(_) => Ok(()),
            Body::Rows(rows) => self.step(|changes| changes.rows(&rows)),
            Body::Commit => self.step(|changes| {
                changes.output.commit();
                Ok(())
            }),
            Body::Statement(query) => self.step(|changes| changes.statement(query.thread)),
        }
    }

    fn begin_file(&mut self, file: LogFile) -> Result<()> {
        if self.read < self.position.delivered {
            return Err(Loss::Rewritten.error(&self.position));
        }

        self.output.place.file.clone_from(&file.name);
        self.output.transaction = None;
        self.position.file = file.name;
        self.position.file_created = Some(file.created);
        self.end = Some(FILE_START);
        self.move_to(FILE_START);
        Ok(())
    }

    fn move_to(&mut self, pos: u32) {
        self.position.pos = pos;
        self.position.delivered = 0;
        self.read = 0;

        if self.mapped.len() > MAX_TABLES {
            self.mapped.clear();
        }
    }

    /// Counts an event, and keeps the records that `emit` writes for it unless they were delivered
    /// before. The count does not depend on the settings, so those may change between two runs.
    fn step(&mut self, emit: impl FnOnce(&mut Changes) -> Result<()>) -> Result<()> {
        // A delivered event is still emitted, so that the later ones of its transaction get their
        // numbers.
        let before = self.output.records.len();
        emit(self)?;

        self.read += 1;
        if self.read <= self.position.delivered {
            self.output.records.truncate(before);
        } else {
            self.position.delivered = self.read;
        }

        if let (None, Some(end)) = (&self.output.transaction, self.end) {
            if self.read < self.position.delivered {
                return Err(Loss::Rewritten.error(&self.position));
            }
            self.move_to(end);
        }
        Ok(())
    }

    fn rows(&mut self, rows: &Rows) -> Result<()> {
        let mapped = self.mapped.get_mut(&rows.table);
        let (Some(mapped), Some(_)) = (mapped, &self.output.transaction) else {
            return Err(Error::Fatal(format!(
                "The position {} in {} is not between two transactions",
                self.position.pos, self.position.file
            )));
        };

        match &mut mapped.captured {
            Some((table, format)) => self.output.rows(table, format, rows),
            None => Ok(()),
        }
    }

    fn statement(&mut self, thread: u32) -> Result<()> {
        let Parsed { text, statement } = self
            .parsed
            .take()
            .expect("the caller has parsed the statement");

        // The stored tables already have the changes of the delivered events.
        if self.read >= self.position.delivered {
            for change in statement.changes() {
                self.has_migration = true;
                if self.tables.apply(change) {
                    self.has_new_tables = true;
                    self.mapped.clear();
                }
            }
        }

        let output = &mut self.output;

        // Debezium has only milliseconds for these.
        if matches!(statement, Statement::Truncate(_) | Statement::Schema { .. }) {
            output.place.micros -= output.place.micros % 1000;
        }

        match statement {
            Statement::Begin => output.begin(thread),
            Statement::Commit => output.commit(),
            Statement::Rollback { is_end } => {
                tracing::warn!(
                    "The binary log {} has a rollback at {}. Rows that it undoes have got events.",
                    output.place.file,
                    output.place.position
                );
                if is_end {
                    output.commit();
                }
            }
            Statement::Write { targets, .. } => {
                for target in &targets {
                    output.write_without_rows(target, &self.tables)?;
                }
            }
            Statement::Truncate(_) => {
                if let Some(table) = self.truncated.take() {
                    output.event(&table, Event::truncate());
                }
            }
            Statement::Schema { name, .. } => output.schema_change(&name, &text)?,
            Statement::Other => {}
        }
        Ok(())
    }
}

impl Output {
    fn begin(&mut self, thread: u32) {
        let place = &mut self.place;
        place.thread = Some(thread);
        let id = match &place.gtid {
            Some(gtid) => gtid.clone(),
            None => format!("file={},pos={}", place.file, place.position),
        };

        if self.settings.capture.has_transactions {
            let boundary = self.events.common.boundary(id.clone(), place.micros, None);
            self.records.push(boundary);
        }
        self.transaction = Some(id);
        self.counts = Counts::default();
    }

    fn commit(&mut self) {
        self.place.thread = None;
        self.place.query = None;

        if let Some(id) = self.transaction.take()
            && self.settings.capture.has_transactions
        {
            let common = &self.events.common;
            self.records
                .push(common.boundary(id, self.place.micros, Some(&self.counts)));
        }
    }

    fn rows(&mut self, table: &mut Table, format: &RowFormat, rows: &Rows) -> Result<()> {
        if rows.columns != format.columns() {
            return Err(Failure::malformed().into());
        }

        // As in Debezium, the delete and the insert for an update of the key count as an update.
        let letter = match rows.operation {
            Operation::Insert => 'c',
            Operation::Delete => 'd',
            Operation::Update | Operation::PartialUpdate => 'u',
        };
        if self.settings.capture.skipped.contains(letter) {
            return Ok(());
        }
        if !rows.has_all_columns {
            return Err(self.incomplete(&table.layout.id, "binlog_row_image = 'FULL'"));
        }

        let settings = self.settings.clone();
        let mut fields = Fields(&rows.data);
        while !fields.is_empty() {
            let mut next = || table.image(format.read(&mut fields)?);
            let change = match rows.operation {
                Operation::Insert => RowChange::Insert(next()?),
                Operation::Delete => RowChange::Delete(next()?),
                Operation::Update => match (next()?, next()?) {
                    (old, new) if old.key.value == new.key.value => {
                        RowChange::Update(Some(old), new)
                    }
                    (old, new) => RowChange::UpdateKey(old, new),
                },
                Operation::PartialUpdate => {
                    return Err(self.incomplete(&table.layout.id, "binlog_row_value_options = ''"));
                }
            };

            Event::of_row(change, &settings.capture, |event| self.event(table, event));
            self.place.row += 1;
        }
        Ok(())
    }

    fn event(&mut self, table: &Table, event: Event) {
        let capture = &self.settings.capture;
        let operation = event.operation;

        let transaction = match &self.transaction {
            Some(id) if capture.has_transactions => self.counts.add(id.clone(), &table.layout.id),
            _ => Value::Null,
        };
        let record = table.record(&self.events, event, &self.place, transaction);
        let tombstone = self.events.common.tombstone(operation, &record);
        self.records.push(record);
        self.records.extend(tombstone);
    }

    /// The error for a change by a session that had its own value of a variable.
    fn incomplete(&self, table: &str, setting: &str) -> Error {
        Error::Fatal(format!(
            "The binary log {} lacks the rows or a part of them for a change of {table} at {}. \
             Every session needs {setting}; then reset the offsets of the connector",
            self.place.file, self.place.position
        ))
    }

    fn write_without_rows(&mut self, target: &Name, tables: &Tables) -> Result<()> {
        let database = &target.database;
        let mut is_captured = false;
        match &target.table {
            Some(table) => is_captured = self.settings.captures(database, table)?,
            None => {
                for table in tables.0.keys().filter(|table| table.database == *database) {
                    is_captured |= self.settings.captures(database, &table.name)?;
                }
            }
        }

        let table = format!("{database}.{}", target.table.as_deref().unwrap_or("*"));
        if !is_captured {
            if !self.has_warned_of_statements {
                self.has_warned_of_statements = true;
                tracing::warn!(
                    "The binary log has a change of {table} only as SQL. If such a statement reaches a \
                     captured table through a trigger or a routine that the user may not see, those rows \
                     may get no events."
                );
            }
            return Ok(());
        }

        let error = self.incomplete(&table, "binlog_format = 'ROW'");
        if !self.settings.skips_statements {
            return Err(error);
        }
        tracing::warn!("{error}");
        Ok(())
    }

    fn schema_change(&mut self, name: &Name, sql: &str) -> Result<()> {
        let settings = &self.settings;
        let table = name.table.as_deref();
        let is_captured = match table {
            Some(table) if settings.hides_other_tables => {
                settings.captures(&name.database, table)?
            }
            _ => settings.captures_database(&name.database)?,
        };

        if settings.has_schema_changes && is_captured {
            let record = self
                .events
                .schema_change(&name.database, table, sql, &self.place);
            self.records.push(record);
        }
        Ok(())
    }
}
