//! What the source needs of a database.

use bytes::Bytes;
use milena_connect_api::{BoxFuture, Error, Result};

use super::column::Column;
use super::tables::Table;
use crate::time::{Moment, Zone};

/// The most rows of a query that is read whole, and so the most tables of a database.
const MAX_LISTED_ROWS: usize = 200_000;

/// The values of a row as the server sends them.
pub type Row = Vec<Option<Bytes>>;

/// The columns of a statement, or why the server refuses it. The session stays usable.
pub type Parsed = Result<Vec<Column>>;

/// A connection. It is not used again after an error.
pub trait Session: Send {
    /// The query whose rows are the fields of each [`Table`]; the last is `1` for true.
    fn tables_query(&self) -> &'static str;

    /// Has the server check a statement, without running it.
    fn parse<'a>(&'a mut self, sql: &'a str) -> BoxFuture<'a, Result<Parsed>>;

    /// Starts a query. All its rows must be read before the next one.
    fn start<'a>(&'a mut self, sql: &'a str) -> BoxFuture<'a, Result<Vec<Column>>>;

    fn next_row(&mut self) -> BoxFuture<'_, Result<Option<Row>>>;
}

impl dyn Session {
    /// The columns that `select` would return.
    pub async fn describe(&mut self, select: &str) -> Result<Vec<Column>> {
        let columns = self.start(&format!("{select} LIMIT 0")).await?;
        while self.next_row().await?.is_some() {}
        Ok(columns)
    }

    pub async fn tables(&mut self) -> Result<Vec<Table>> {
        let mut tables = Vec::new();
        for [database, schema, name, kind, is_elsewhere] in self.rows(self.tables_query()).await? {
            tables.push(Table {
                database,
                schema,
                name,
                kind,
                is_elsewhere: is_elsewhere == "1",
            });
        }
        Ok(tables)
    }

    /// The time of the database, whose clock has set the timestamps of the rows.
    pub async fn now(&mut self, zone: &Zone) -> Result<Moment> {
        self.moment("SELECT CURRENT_TIMESTAMP(6)", zone).await
    }

    /// What MySQL's session shows for a `TIMESTAMP` that is `time` in the server's own zone.
    pub async fn convert_server_time(&mut self, time: Moment, zone: &Zone) -> Result<Moment> {
        let wall_clock = time.wall_clock(' ');
        let sql =
            format!("SELECT CONVERT_TZ('{wall_clock}', @@global.time_zone, @@session.time_zone)");
        self.moment(&sql, zone).await
    }

    async fn moment(&mut self, sql: &str, zone: &Zone) -> Result<Moment> {
        let rows = self.rows(sql).await?;
        rows.first()
            .and_then(|[text]| zone.timestamp(text))
            .ok_or_else(unexpected)
    }

    /// Runs a query with `N` columns. Null becomes an empty string.
    async fn rows<const N: usize>(&mut self, sql: &str) -> Result<Vec<[String; N]>> {
        self.start(sql).await?;

        let mut rows = Vec::new();
        while let Some(row) = self.next_row().await? {
            if rows.len() == MAX_LISTED_ROWS {
                return Err(Error::Fatal(format!(
                    "The database has more than {MAX_LISTED_ROWS} tables"
                )));
            }
            let row: [Option<Bytes>; N] = row.try_into().map_err(|_| unexpected())?;
            rows.push(
                row.map(|value| String::from_utf8_lossy(&value.unwrap_or_default()).into_owned()),
            );
        }
        Ok(rows)
    }
}

pub fn unexpected() -> Error {
    Error::Fatal("The answer of the database does not fit the query".to_owned())
}
