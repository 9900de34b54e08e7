//! Reads the rows of all captured tables in one transaction, a batch at a time.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::{Error, Record, Result, Value};
use milena_connect_changes::events::Event;
use milena_connect_changes::marks::Marks;
use milena_connect_changes::names::matches_any;
use milena_connect_changes::tally::Tally;
use milena_runtime::Runtime;

use super::catalog;
use super::events::{Events, Place};
use super::position::Position;
use super::server::Server;
use super::settings::{Locking, Settings};
use super::table::Table;
use crate::connection::{Connection, Failure, Statement, Value as Cell, quote_name};
use crate::definition::{Kind, TableName};

/// A batch ends when this much was read for it.
const BATCH_BYTES: usize = 1 << 20;
/// A commit is in the log a moment before queries see it. Without a lock, a snapshot waits this long
/// for the commits before its position.
const COMMIT_TIME: Duration = Duration::from_secs(2);

/// The errors for a missing privilege. Hosted servers often grant no global lock.
const DENIED: &[u16] = &[1045, 1227, 1401];
/// The errors for a database, column or table that does not exist.
const MISSING: &[u16] = &[1049, 1054, 1146];

pub struct Snapshot {
    settings: Arc<Settings>,
    waiting: VecDeque<TableName>,
    reading: Option<Reading>,
    marks: Marks,
    /// The session that holds the lock of the mode `extended`.
    _lock: Option<Connection>,
    pub tally: Tally,
    pub is_complete: bool,
}

struct Reading {
    table: Table,
    statement: Statement,
    /// For each column of the query, its position in the table.
    columns: Vec<Option<usize>>,
}

/// A table was dropped or altered after the snapshot began, so a new snapshot will succeed.
fn outdated(failure: Failure) -> Error {
    let is_outdated = failure.is_one_of(MISSING);
    match Error::from(failure) {
        Error::Fatal(text) if is_outdated => {
            Error::Retriable(format!("A table has changed during the snapshot. {text}"))
        }
        other => other,
    }
}

/// Opens a session that blocks all writes to `tables` until it ends.
async fn lock(runtime: &Runtime, settings: &Settings, tables: &[TableName]) -> Result<Connection> {
    let mut connection = Connection::open(runtime, &settings.login).await?;
    let seconds = settings.lock_timeout.as_secs().max(1);
    let timeouts = format!("SET lock_wait_timeout = {seconds}, wait_timeout = 86400");
    connection.execute(&timeouts).await?;

    match connection.execute("FLUSH TABLES WITH READ LOCK").await {
        Ok(_) => {}
        Err(failure) if failure.is_one_of(DENIED) && tables.is_empty() => {}
        Err(failure) if failure.is_one_of(DENIED) => {
            let locks: Vec<String> = tables
                .iter()
                .map(|table| format!("{} READ", table.quoted()))
                .collect();
            let sql = format!("LOCK TABLES {}", locks.join(", "));
            connection.execute(&sql).await.map_err(without_lock)?;
        }
        Err(failure) => return Err(failure.into()),
    }
    Ok(connection)
}

fn without_lock(failure: Failure) -> Error {
    match outdated(failure) {
        Error::Fatal(text) => Error::Fatal(format!(
            "A snapshot needs the privilege RELOAD or LOCK TABLES, or snapshot.locking.mode=none. {text}"
        )),
        other => other,
    }
}

/// The log has the rows of an XA transaction where it was prepared. If that is before the position
/// and its commit after it, the rows are in neither the snapshot nor the stream.
async fn check_nothing_prepared(connection: &mut Connection) -> Result<()> {
    match connection.query("XA RECOVER").await {
        Ok(prepared) if prepared.is_empty() => Ok(()),
        Ok(_) => {
            let message = "The snapshot waits for the prepared transactions that XA RECOVER lists";
            Err(Error::Retriable(message.to_owned()))
        }
        // Few servers have such transactions, so the privilege to list them is not demanded.
        Err(failure) if failure.is_one_of(DENIED) => Ok(()),
        Err(failure) => Err(failure.into()),
    }
}

impl Snapshot {
    /// Begins the transaction. Returns the position in the log at which it sees the tables.
    pub async fn begin(
        runtime: &Runtime,
        server: &mut Server,
        settings: &Arc<Settings>,
    ) -> Result<(Snapshot, Position)> {
        let locked_tables = catalog::tables(&mut server.connection, settings).await?;
        let mut lock = match settings.locking {
            Locking::None => None,
            _ => Some(lock(runtime, settings, &locked_tables).await?),
        };

        let position = server.end_position().await?;
        if lock.is_none() {
            runtime.sleep(COMMIT_TIME).await;
        } else {
            check_nothing_prepared(&mut server.connection).await?;
        }

        let connection = &mut server.connection;
        connection
            .execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
            .await?;
        connection
            .execute("START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY")
            .await?;

        // The rows of a table that was created before the lock would be in neither the snapshot
        // nor the stream.
        let tables = catalog::tables(connection, settings).await?;
        if tables != locked_tables {
            let message = "A table was created or dropped while the snapshot began";
            return Err(Error::Retriable(message.to_owned()));
        }

        // This fails if the session has ended, and so has lost the lock before this point.
        if let Some(session) = &mut lock {
            let is_extended = settings.locking == Locking::Extended;
            session
                .execute(if is_extended { "DO 0" } else { "UNLOCK TABLES" })
                .await?;
        }

        let only = &settings.capture.snapshot.tables;
        let mut waiting = VecDeque::new();
        for table in tables {
            if only.is_empty() || matches_any(only, &table.id())? {
                waiting.push_back(table);
            }
        }

        let snapshot = Snapshot {
            settings: settings.clone(),
            tally: Tally::new(waiting.len()),
            waiting,
            reading: None,
            marks: Marks::default(),
            _lock: lock.filter(|_| settings.locking == Locking::Extended),
            is_complete: false,
        };
        Ok((snapshot, position))
    }

    /// The next records. The transaction has ended when `is_complete` is set.
    pub async fn read(
        &mut self,
        connection: &mut Connection,
        events: &Events,
        place: &Place,
    ) -> Result<Vec<Record>> {
        let mut records = Vec::new();
        let mut bytes = 0;
        while records.len() < self.settings.capture.batch_records && bytes < BATCH_BYTES {
            let Some(reading) = &mut self.reading else {
                let Some(table) = self.waiting.pop_front() else {
                    connection.execute("COMMIT").await?;
                    records.extend(self.marks.finish());
                    self.is_complete = true;
                    break;
                };

                if self.settings.has_schema_changes {
                    let sql = format!("SHOW CREATE TABLE {}", table.quoted());
                    let [_, create] = connection.row(&sql).await.map_err(outdated)?;
                    records.push(events.schema_change(
                        &table.database,
                        Some(&table.name),
                        &create,
                        place,
                    ));
                }

                let estimated_rows = catalog::estimated_rows(connection, &table).await?;
                self.tally.start_table(table.id(), estimated_rows);
                self.reading = Some(Reading::start(&self.settings, connection, &table).await?);
                continue;
            };

            let Some(row) = connection.next_row().await? else {
                let finished = self.reading.take().expect("a table is being read");
                connection.close(finished.statement).await?;
                continue;
            };

            bytes += row.iter().map(Cell::bin_len).sum::<u64>() as usize;
            let starts_table = self.tally.add_row();
            let record = reading.record(row, events, place)?;
            records.extend(self.marks.push(record, starts_table));
        }

        Ok(records)
    }
}

impl Reading {
    async fn start(
        settings: &Settings,
        connection: &mut Connection,
        name: &TableName,
    ) -> Result<Reading> {
        // From this query on, the table keeps its columns until the transaction ends.
        let quoted = name.quoted();
        let sql = format!("SELECT 1 FROM {quoted} LIMIT 1");
        connection.execute(&sql).await.map_err(outdated)?;

        let definition = catalog::definition(connection, name).await?;
        let mut table = Table::new(definition, settings)?;

        let mut selected = Vec::new();
        for (index, column) in table.definition.columns.iter_mut().enumerate() {
            if table.layout.reads(index) {
                selected.push(quote_name(&column.name));
            }

            // In a snapshot, Debezium writes a TIMESTAMP without the zeros at its end.
            if let Kind::Timestamp { places } = &mut column.kind {
                *places = 0;
            }
        }
        if selected.is_empty() {
            selected.push("1".to_owned());
        }

        let statement = match settings.capture.snapshot.queries.get(&name.id()) {
            Some(own) => connection.prepare(own).await?,
            None => {
                let sql = format!("SELECT {} FROM {quoted}", selected.join(", "));
                connection.prepare(&sql).await.map_err(outdated)?
            }
        };

        let known = &table.definition.columns;
        let mut columns = Vec::new();
        for column in connection.start_prepared(&statement, &[]).await? {
            columns.push(
                known
                    .iter()
                    .position(|it| it.name.eq_ignore_ascii_case(&column.name)),
            );
        }

        Ok(Reading {
            table,
            statement,
            columns,
        })
    }

    fn record(&mut self, row: Vec<Cell>, events: &Events, place: &Place) -> Result<Record> {
        let mut cells = vec![Cell::NULL; self.table.definition.columns.len()];
        for (column, cell) in self.columns.iter().zip(row) {
            if let Some(column) = column {
                cells[*column] = cell;
            }
        }

        let event = Event::read(self.table.image(cells)?);
        Ok(self.table.record(events, event, place, Value::Null))
    }
}
