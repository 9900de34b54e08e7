//! One connection to MySQL: login, queries and prepared statements.
//!
//! A session speaks UTF-8 and has the time zone UTC. It stays usable after
//! [`Failure::Refused`], and after no other failure.

mod failure;
mod fields;
mod login;
mod packets;
mod rows;
mod tls;

use milena_runtime::Runtime;
pub use mysql_common::Value;
use mysql_common::constants::Command;
pub use mysql_common::constants::{ColumnFlags, ColumnType};
use mysql_common::packets::{ComStmtExecuteRequestBuilder, ComStmtSendLongData};
use mysql_common::proto::MySerialize;

pub use self::failure::{Failure, Result};
pub(crate) use self::fields::Fields;
pub use self::login::Login;
use self::packets::{END, OK, unreachable};
pub(crate) use self::packets::{MAX_MESSAGE_BYTES, Packets};
pub use self::rows::Column;
pub(crate) use self::rows::{integer, to_text};
pub use self::tls::{TLS_PARAMETERS, Tls};

/// The most rows that a call returns at once. Larger results are read with `next_row`.
const MAX_COLLECTED_ROWS: usize = 1_000_000;
/// A row of the text protocol starts with the byte `END` only if it is at least this long.
const LONG_ROW_BYTES: usize = 1 << 24;

/// The server may have been told to ignore the character set of the login.
const FORMATS: &str = "SET NAMES utf8mb4, time_zone = '+00:00'";

/// A name of a database, table or column as it stands in a statement.
pub fn quote_name(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// What a statement has done.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Outcome {
    /// The rows that it has inserted, deleted or, for an update, found.
    pub affected_rows: u64,
    /// The number of its warnings.
    pub warnings: u16,
}

impl Outcome {
    fn parse(message: &[u8]) -> Result<Outcome> {
        let mut fields = Fields(message);
        let _header = fields.u8()?;
        let affected_rows = fields.packed()?;
        let _last_insert_id = fields.packed()?;
        let _status = fields.u16()?;

        Ok(Outcome {
            affected_rows,
            warnings: fields.u16()?,
        })
    }
}

/// A prepared statement of one connection.
#[derive(Debug)]
pub struct Statement {
    id: u32,
    /// The number of its question marks.
    pub parameters: usize,
    /// The columns of its result.
    pub columns: Vec<Column>,
}

type RowParser = fn(&[u8], &[Column]) -> Result<Vec<Value>>;

/// A session on the server.
pub struct Connection {
    pub(crate) packets: Packets,
    /// The result whose rows are being read.
    unread: Option<(Vec<Column>, RowParser)>,
    /// Of the last statement that has ended.
    outcome: Outcome,
    /// As the server names it, such as `8.4.2` or `5.5.5-10.11.6-MariaDB`.
    pub version: String,
}

impl Connection {
    /// Connects and logs in.
    pub async fn open(runtime: &Runtime, login: &Login) -> Result<Connection> {
        let address = format!("{}:{}", login.host, login.port);
        let opening = login::open(runtime, login, &address);
        let Ok(opened) = runtime.timeout(login.connect_timeout, opening).await else {
            return Err(unreachable(&address, "the connection timed out"));
        };

        let (packets, version) = opened?;
        let mut connection = Connection {
            packets,
            unread: None,
            outcome: Outcome::default(),
            version,
        };
        connection.execute(FORMATS).await?;
        Ok(connection)
    }

    /// Runs one statement, and drops its rows.
    pub async fn execute(&mut self, sql: &str) -> Result<Outcome> {
        self.start(sql).await?;
        self.finish().await
    }

    /// Runs a query. Its values are text, with an empty string for NULL.
    pub async fn query(&mut self, sql: &str) -> Result<Vec<Vec<String>>> {
        self.start(sql).await?;
        self.collect().await
    }

    /// Runs a query with `N` columns.
    pub async fn rows<const N: usize>(&mut self, sql: &str) -> Result<Vec<[String; N]>> {
        let rows = self.query(sql).await?.into_iter();
        rows.map(|row| row.try_into().map_err(|_| Failure::malformed()))
            .collect()
    }

    /// Runs a query with `N` columns and one row.
    pub async fn row<const N: usize>(&mut self, sql: &str) -> Result<[String; N]> {
        self.rows(sql).await?.pop().ok_or_else(Failure::malformed)
    }

    /// Like [`Connection::query`], with values for the question marks of `sql`.
    pub async fn select(&mut self, sql: &str, parameters: &[Value]) -> Result<Vec<Vec<String>>> {
        let statement = self.prepare(sql).await?;
        let rows = match self.start_prepared(&statement, parameters).await {
            Ok(_) => self.collect().await,
            Err(failure) => Err(failure),
        };

        if matches!(rows, Ok(_) | Err(Failure::Refused { .. })) {
            self.close(statement).await?;
        }
        rows
    }

    /// Starts a query. [`Connection::next_row`] returns its values as `Bytes` or `NULL`.
    pub async fn start(&mut self, sql: &str) -> Result<Vec<Column>> {
        self.command(Command::COM_QUERY, sql.as_bytes()).await?;
        self.read_start(rows::text_row).await
    }

    /// Prepares a statement, which the server keeps until [`Connection::close`].
    pub async fn prepare(&mut self, sql: &str) -> Result<Statement> {
        self.command(Command::COM_STMT_PREPARE, sql.as_bytes())
            .await?;

        let message = self.packets.next().await?;
        let mut fields = Fields(&message);
        let _header = fields.u8()?;
        let id = fields.u32()?;
        let column_count = fields.u16()?;
        let parameter_count = fields.u16()?;

        let parameters = self.read_columns(parameter_count).await?.len();
        let columns = self.read_columns(column_count).await?;
        Ok(Statement {
            id,
            parameters,
            columns,
        })
    }

    /// Runs a prepared statement, and drops its rows.
    pub async fn run(&mut self, statement: &Statement, parameters: &[Value]) -> Result<Outcome> {
        self.start_prepared(statement, parameters).await?;
        self.finish().await
    }

    /// Starts a prepared statement. [`Connection::next_row`] returns its numbers and times with
    /// their types, and a `DECIMAL` as text. An integer is a `UInt` only if an `Int` cannot hold it.
    pub async fn start_prepared(
        &mut self,
        statement: &Statement,
        parameters: &[Value],
    ) -> Result<Vec<Column>> {
        if parameters.len() != statement.parameters {
            return Err(Failure::Unusable(format!(
                "A statement has {} question marks, but {} values",
                statement.parameters,
                parameters.len()
            )));
        }
        self.finish().await?;

        // A request that would not fit into one packet lacks its strings, which go before it.
        let (request, lacks_strings) =
            ComStmtExecuteRequestBuilder::new(statement.id).build(parameters);
        if lacks_strings {
            for (index, parameter) in (0..u16::MAX).zip(parameters) {
                if let Value::Bytes(bytes) = parameter {
                    let data = ComStmtSendLongData::new(statement.id, index, bytes);
                    self.packets.command(&serialize(&data)).await?;
                }
            }
        }

        self.packets.command(&serialize(&request)).await?;
        self.read_start(rows::binary_row).await
    }

    /// Lets the server forget a prepared statement.
    pub async fn close(&mut self, statement: Statement) -> Result<()> {
        self.command(Command::COM_STMT_CLOSE, &statement.id.to_le_bytes())
            .await
    }

    /// The next row of the statement that was started last. Another statement drops the rows that
    /// are left.
    pub async fn next_row(&mut self) -> Result<Option<Vec<Value>>> {
        let Some((columns, parse)) = &self.unread else {
            return Ok(None);
        };

        match self.packets.next().await {
            Ok(message) if message.first() == Some(&END) && message.len() < LONG_ROW_BYTES => {
                self.unread = None;
                self.outcome = Outcome::parse(&message)?;
                Ok(None)
            }
            Ok(message) => parse(&message, columns).map(Some),
            Err(failure) => {
                self.unread = None;
                Err(failure)
            }
        }
    }

    pub(crate) async fn command(&mut self, command: Command, body: &[u8]) -> Result<()> {
        self.finish().await?;
        let message = [&[command as u8], body].concat();
        self.packets.command(&message).await
    }

    /// Reads the answer to a statement up to its first row.
    async fn read_start(&mut self, parse: RowParser) -> Result<Vec<Column>> {
        let message = self.packets.next().await?;
        if message.first() == Some(&OK) {
            self.outcome = Outcome::parse(&message)?;
            return Ok(Vec::new());
        }

        let count = u16::try_from(Fields(&message).packed()?).map_err(|_| Failure::malformed())?;
        let columns = self.read_columns(count).await?;
        self.unread = Some((columns.clone(), parse));
        Ok(columns)
    }

    async fn read_columns(&mut self, count: u16) -> Result<Vec<Column>> {
        let mut columns = Vec::new();
        for _ in 0..count {
            columns.push(Column::parse(&self.packets.next().await?)?);
        }
        Ok(columns)
    }

    async fn collect(&mut self) -> Result<Vec<Vec<String>>> {
        let mut collected = Vec::new();
        while let Some(row) = self.next_row().await? {
            if collected.len() == MAX_COLLECTED_ROWS {
                return Err(Failure::Unusable(format!(
                    "MySQL answered a query with more than {MAX_COLLECTED_ROWS} rows"
                )));
            }
            collected.push(row.into_iter().map(rows::to_text).collect());
        }
        Ok(collected)
    }

    /// Reads to the end of the current statement.
    async fn finish(&mut self) -> Result<Outcome> {
        while self.next_row().await?.is_some() {}
        Ok(self.outcome)
    }
}

fn serialize(message: &impl MySerialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.serialize(&mut bytes);
    bytes
}
