//! The sink connector. Each batch of records is one transaction, sent without waiting for answers.

mod cast;
mod fence;
mod statement;
#[cfg(test)]
mod tests;
mod values;

use std::collections::BTreeMap;

use bytes::{BufMut, BytesMut};
use milena_connect_api::{
    BoxFuture, Config, Context, Error, Opening, Ownership, Problem, Result, Sink, SinkRecord, Value,
};
use milena_connect_changes::tables::evolution::Columns;
use milena_connect_changes::tables::keys::{Flavor, invalid};
use milena_connect_changes::tables::parameters::Judge;
use milena_connect_changes::tables::plugin;
use milena_connect_changes::tables::row::{Action, Content, Row, Rows};
use milena_connect_changes::tables::settings::Settings;
use milena_connect_changes::tables::zones::Zones;
use postgres_protocol::IsNull;
use postgres_protocol::escape::escape_literal;
use postgres_protocol::message::frontend;

use crate::connection::{Connection, unsendable};
use crate::frame::Failure;
use crate::url;

/// The most tables whose columns are remembered.
const MAX_TABLES: usize = 10_000;
/// The most that is sent for a batch. The runtime passes the records of a larger one in parts.
const MAX_BATCH_BYTES: usize = 128 << 20;

/// The SQLSTATEs, or their classes, that are the fault of a record.
const DATA_STATES: &[&str] = &[
    "22",    // wrong value
    "23",    // broken constraint
    "42701", // duplicate column
    "44",    // WITH CHECK OPTION of a view
    "54",    // limit exceeded
    "P0",    // raised by PL/pgSQL
];

/// Postgres as the database of a JDBC sink.
pub struct Postgres;

impl plugin::Database for Postgres {
    fn check(flavor: Flavor, config: &Config) -> Vec<Problem> {
        let mut problems = Vec::new();
        if flavor != Flavor::Debezium {
            problems = config.unsupported(&[("dialect.name", "PostgreSqlDatabaseDialect")]);
        }
        problems.extend(url::configured_login(config, flavor.user_key()).err());
        problems
    }

    fn judge(_: &Config) -> Judge {
        url::support
    }

    /// Confluent's sink logs in. Debezium's checks only its keys.
    fn validate(flavor: Flavor, context: Context) -> BoxFuture<'static, Vec<Problem>> {
        Box::pin(async move {
            if flavor == Flavor::Debezium {
                return Vec::new();
            }
            match connect(flavor, &context).await {
                Ok(_) => Vec::new(),
                Err(error) => {
                    let message = format!("Could not connect to database. {error}");
                    vec![Problem::new("connection.url", message)]
                }
            }
        })
    }

    fn log_in(flavor: Flavor, context: Context) -> BoxFuture<'static, Result<()>> {
        Box::pin(async move { connect(flavor, &context).await.map(drop) })
    }

    fn open(flavor: Flavor, context: Context) -> Opening<dyn Sink> {
        Box::pin(open(flavor, context))
    }
}

async fn connect(flavor: Flavor, context: &Context) -> Result<Connection> {
    let login = url::configured_login(&context.config, flavor.user_key())?;
    Ok(Connection::open(&context.runtime, &login).await?)
}

async fn open(flavor: Flavor, context: Context) -> Result<Box<dyn Sink>> {
    let settings = Settings::read(flavor, &context.config).map_err(invalid)?;
    let mut connection = connect(flavor, &context).await?;

    let has_locks = fence::has_locks(&mut connection).await?;
    if !has_locks {
        tracing::warn!(
            "The sink {} cannot call pg_advisory_xact_lock, so a task that is frozen while it \
             writes is not fenced",
            context.connector
        );
    }

    Ok(Box::new(Task {
        rows: Rows::new(settings),
        database: Database {
            connection,
            tables: BTreeMap::new(),
        },
        has_locks,
    }))
}

struct Task {
    rows: Rows,
    database: Database,
    has_locks: bool,
}

struct Database {
    connection: Connection,
    /// By quoted name. It is cleared after an error, since a user may have changed a table.
    tables: BTreeMap<String, Columns>,
}

/// What rows with the same statement have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Shape<'a> {
    table: &'a str,
    action: Action,
    /// The name of each cell, what the record has for it, and the type from which it may be cast.
    cells: Vec<(&'a str, Content, Option<&'static str>)>,
}

struct Prepared {
    name: String,
    /// The position of each parameter among the cells, and the type of its column.
    parameters: Vec<(usize, String)>,
}

/// Decides whether a failure is the fault of a record, is worth a retry, or is fatal.
fn classify(failure: Failure) -> Error {
    let is_data = failure.is_one_of(DATA_STATES);
    // The task has waited for its group longer than a transaction may be idle.
    let was_idle = failure.is_one_of(&["25P03"]);

    match Error::from(failure) {
        Error::Fatal(text) if was_idle => Error::Retriable(text),
        Error::Fatal(text) if is_data => Error::Data(text),
        other => other,
    }
}

impl Task {
    async fn write(
        &mut self,
        records: &[SinkRecord],
        ownership: Option<&dyn Ownership>,
    ) -> Result<()> {
        let result = match self.messages(records).await {
            Ok(messages) => self.commit(messages, ownership).await,
            Err(error) => Err(error),
        };
        result.inspect_err(|_| self.database.tables.clear())
    }

    /// Makes the tables fit the records, and returns the messages that write them.
    async fn messages(&mut self, records: &[SinkRecord]) -> Result<BytesMut> {
        let mut rows = Vec::new();
        for record in records {
            rows.extend(self.rows.row(record)?);
        }

        let zones = &self.rows.settings.zones;
        let mut statements = BTreeMap::new();
        let mut messages = BytesMut::new();
        for row in &rows {
            let cells = row
                .cells
                .iter()
                .map(|cell| (cell.name, cell.content, cast::source_type(cell.schema)))
                .collect();
            let shape = Shape {
                table: &row.table,
                action: row.action,
                cells,
            };

            if let Some(prepared) = statements.get(&shape) {
                execute(prepared, row, zones, &mut messages)?;
                continue;
            }

            let Some((sql, parameters)) = self.database.prepare(row, &self.rows.settings).await?
            else {
                continue;
            };

            // Names last for one batch, so that a pooler may switch the server, and the types
            // are never stale.
            let prepared = Prepared {
                name: format!("milena_{}", statements.len()),
                parameters,
            };
            frontend::close(b'S', &prepared.name, &mut messages).map_err(unsendable)?;
            frontend::parse(&prepared.name, &sql, [], &mut messages).map_err(unsendable)?;
            execute(&prepared, row, zones, &mut messages)?;
            statements.insert(shape, prepared);
        }

        Ok(messages)
    }

    /// Runs the messages as one transaction.
    async fn commit(
        &mut self,
        mut messages: BytesMut,
        ownership: Option<&dyn Ownership>,
    ) -> Result<()> {
        if messages.is_empty() {
            return Ok(());
        }

        let connection = &mut self.database.connection;
        match ownership {
            Some(ownership) if self.has_locks => fence::begin(connection, ownership).await?,
            Some(ownership) => {
                ownership.confirm().await?;
                connection.query("BEGIN").await?;
            }
            None => _ = connection.query("BEGIN").await?,
        }

        frontend::sync(&mut messages);
        connection.output = messages;
        connection.send().await?;
        match connection.finish().await.map_err(classify) {
            // Deferred constraints are checked now.
            Ok(_) => connection.query("COMMIT").await.map(drop).map_err(classify),
            // The connection is used again only after this kind of error.
            Err(error @ Error::Data(_)) => {
                connection.query("ROLLBACK").await?;
                Err(error)
            }
            Err(error) => Err(error),
        }
    }
}

fn execute(prepared: &Prepared, row: &Row, zones: &Zones, messages: &mut BytesMut) -> Result<()> {
    let write_parameter = |(index, target): &(usize, String), out: &mut BytesMut| {
        let cell = &row.cells[*index];
        let text = match &*cell.value {
            Value::Null => None,
            value => {
                let Some(text) = values::text_in(zones, cell.schema, value, target) else {
                    let name = cell.name;
                    let reason = format!(
                        "The value of the field {name} is too large, or no column can hold it"
                    );
                    return Err(reason.into());
                };
                Some(text)
            }
        };

        if out.len() + text.as_ref().map_or(0, String::len) > MAX_BATCH_BYTES {
            let limit = MAX_BATCH_BYTES >> 20;
            return Err(format!("The record takes more than {limit} MiB as text").into());
        }

        match text {
            Some(text) => {
                out.put_slice(text.as_bytes());
                Ok(IsNull::No)
            }
            None => Ok(IsNull::Yes),
        }
    };

    frontend::bind(
        "",
        &prepared.name,
        [],
        &prepared.parameters,
        write_parameter,
        [],
        messages,
    )
    .map_err(|error| match error {
        frontend::BindError::Conversion(reason) => Error::Data(reason.to_string()),
        frontend::BindError::Serialization(_) => {
            Error::Data("The record is too large for Postgres".to_owned())
        }
    })?;

    Ok(frontend::execute("", 0, messages).map_err(unsendable)?)
}

impl Database {
    /// Makes the table fit the row. Returns the statement and its parameters, or `None` if there is
    /// nothing to do.
    async fn prepare(
        &mut self,
        row: &Row<'_>,
        settings: &Settings,
    ) -> Result<Option<(String, Vec<(usize, String)>)>> {
        let table = statement::table(row, settings)?;
        let has_all = |columns: &Columns| {
            row.cells
                .iter()
                .all(|cell| columns.contains_key(&statement::stored_name(cell.name, settings)))
        };
        let mut columns = match self.tables.remove(&table).filter(has_all) {
            Some(columns) => columns,
            None => self.columns(&table).await?,
        };
        if columns.is_empty() && row.action != Action::Write && settings.creates_tables {
            return Ok(None);
        }

        if let Some(sql) = statement::definition(&table, row, &columns, settings)? {
            let change = if columns.is_empty() {
                "Creating"
            } else {
                "Adding columns to"
            };
            tracing::info!("{change} the table {table}");

            match self.connection.query(&sql).await {
                // Another task has just created it.
                Err(failure) if failure.is_one_of(&["23505", "42P07", "42710"]) => {}
                other => other.map(drop).map_err(classify)?,
            }

            columns = self.columns(&table).await?;
            if !has_all(&columns) {
                return Err(Error::Retriable(format!(
                    "The table {table} was changed by another client at the same time"
                )));
            }
        }

        let (sql, used) = statement::statement(&table, row, &columns, settings);
        let mut parameters = Vec::with_capacity(used.len());
        for index in used {
            let name = statement::stored_name(row.cells[index].name, settings);
            let column_type = columns.get(&name).cloned().unwrap_or_default();
            parameters.push((index, column_type));
        }

        if self.tables.len() >= MAX_TABLES {
            self.tables.clear();
        }
        self.tables.insert(table, columns);
        Ok(Some((sql, parameters)))
    }

    /// A column of a domain counts as one of its base type.
    async fn columns(&mut self, table: &str) -> Result<Columns> {
        let sql = format!(
            "WITH RECURSIVE typed (name, type) AS ( \
               SELECT attname, atttypid FROM pg_attribute \
               WHERE attrelid = to_regclass({}) AND attnum > 0 AND NOT attisdropped \
               UNION ALL SELECT name, typbasetype FROM typed JOIN pg_type ON oid = type \
               WHERE typtype = 'd') \
             SELECT name, format_type(type, NULL) FROM typed JOIN pg_type ON oid = type \
             WHERE typtype <> 'd'",
            escape_literal(table)
        );

        let rows = self.connection.rows(&sql).await?;
        Ok(rows.into_iter().map(|[name, kind]| (name, kind)).collect())
    }
}

impl Sink for Task {
    fn put<'a>(&'a mut self, records: &'a [SinkRecord]) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.write(records, None))
    }

    fn put_owned<'a>(
        &'a mut self,
        records: &'a [SinkRecord],
        ownership: &'a dyn Ownership,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.write(records, Some(ownership)))
    }

    /// Each `put` has committed.
    fn flush(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async { Ok(()) })
    }
}
