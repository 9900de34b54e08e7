//! The source's session with MySQL.

use milena_connect_api::{BoxFuture, Context, Error, Result};
use milena_connect_mysql::connection::{self, ColumnFlags, ColumnType, Connection, Failure, Value};

use super::column::{Column, Kind};
use super::session::{Parsed, Row, Session};
use super::settings::Settings;
use crate::mysql_url::configured_login;

const TABLES: &str = "SELECT DATABASE(), table_schema, table_name, \
    IF(table_type = 'VIEW', 'VIEW', 'TABLE'), table_schema <> DATABASE() \
    FROM information_schema.tables \
    WHERE table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')";

/// The server must wait while Kafka takes no records, and must not cut a result at a limit of its
/// own.
const SESSION: &str = "SET autocommit = 1, net_write_timeout = 3600, \
    sql_select_limit = 18446744073709551615";
/// The server's default may show rows that are rolled back later.
const ISOLATION: &str = "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ";

const NO_SUCH_TABLE: u16 = 1146;

pub struct MySql(Connection);

impl MySql {
    pub async fn open(settings: &Settings, context: &Context) -> Result<MySql> {
        let login = configured_login(&context.config, "connection.user")?;
        let mut connection = Connection::open(&context.runtime, &login).await?;

        // Like the driver's, the session has the server's time zone unless the URL forces another.
        let zone = settings.forced_zone.as_deref().unwrap_or("DEFAULT");
        // A limit of time would count the wait for Kafka.
        let time_limit = if connection.version.contains("MariaDB") {
            "max_statement_time"
        } else {
            "max_execution_time"
        };
        connection
            .execute(&format!("{SESSION}, time_zone = {zone}, {time_limit} = 0"))
            .await?;
        connection.execute(ISOLATION).await?;
        Ok(MySql(connection))
    }
}

impl Session for MySql {
    fn tables_query(&self) -> &'static str {
        TABLES
    }

    fn parse<'a>(&'a mut self, sql: &'a str) -> BoxFuture<'a, Result<Parsed>> {
        Box::pin(async move {
            let mut statement = match self.0.prepare(sql).await {
                Err(refusal @ Failure::Refused { .. }) => return Ok(Err(classify(refusal))),
                other => other?,
            };

            let columns = statement.columns.drain(..).map(column).collect();
            let has_parameters = statement.parameters > 0;
            self.0.close(statement).await?;
            if has_parameters {
                return Ok(Err(Error::Fatal(
                    "The question marks of the query do not fit its mode".to_owned(),
                )));
            }
            Ok(Ok(columns))
        })
    }

    fn start<'a>(&'a mut self, sql: &'a str) -> BoxFuture<'a, Result<Vec<Column>>> {
        Box::pin(async move {
            let columns = self.0.start(sql).await.map_err(classify)?;
            Ok(columns.into_iter().map(column).collect())
        })
    }

    fn next_row(&mut self) -> BoxFuture<'_, Result<Option<Row>>> {
        let bytes = |value| match value {
            Value::Bytes(bytes) => Some(bytes.into()),
            _ => None,
        };
        Box::pin(async move {
            let row = self.0.next_row().await?;
            Ok(row.map(|values| values.into_iter().map(bytes).collect()))
        })
    }
}

/// A table may be dropped after it was listed. The next task lists the tables again.
fn classify(failure: Failure) -> Error {
    if failure.is_one_of(&[NO_SUCH_TABLE]) {
        Error::Retriable(Error::from(failure).to_string())
    } else {
        failure.into()
    }
}

fn column(column: connection::Column) -> Column {
    Column {
        kind: kind(&column),
        is_nullable: column.is_nullable(),
        is_serial: column.flags.contains(ColumnFlags::AUTO_INCREMENT_FLAG),
        name: column.name,
    }
}

fn kind(column: &connection::Column) -> Kind {
    use ColumnType::*;

    let is_unsigned = column.is_unsigned();
    match column.kind {
        MYSQL_TYPE_TINY if is_unsigned => Kind::Int16,
        MYSQL_TYPE_TINY => Kind::Int8,
        MYSQL_TYPE_SHORT if is_unsigned => Kind::Int32,
        MYSQL_TYPE_SHORT => Kind::Int16,
        MYSQL_TYPE_INT24 | MYSQL_TYPE_LONG if is_unsigned => Kind::Int64,
        MYSQL_TYPE_INT24 | MYSQL_TYPE_LONG => Kind::Int32,
        MYSQL_TYPE_LONGLONG => Kind::Int64,
        MYSQL_TYPE_BIT if column.length < 8 => Kind::Bits,
        MYSQL_TYPE_BIT | MYSQL_TYPE_GEOMETRY => Kind::Bytes,
        MYSQL_TYPE_FLOAT => Kind::Float32,
        MYSQL_TYPE_DOUBLE => Kind::Float64,
        MYSQL_TYPE_DECIMAL | MYSQL_TYPE_NEWDECIMAL => {
            // The length counts the point and the sign.
            let marks = u32::from(column.decimals > 0) + u32::from(!is_unsigned);
            Kind::Decimal {
                precision: column.length.saturating_sub(marks),
                scale: column.decimals.into(),
            }
        }
        MYSQL_TYPE_DATE => Kind::Date,
        MYSQL_TYPE_YEAR => Kind::Year,
        MYSQL_TYPE_TIME => Kind::Time,
        MYSQL_TYPE_DATETIME | MYSQL_TYPE_TIMESTAMP => Kind::Timestamp { has_zone: false },
        MYSQL_TYPE_NULL => Kind::Unsupported,
        MYSQL_TYPE_JSON => Kind::Text,
        _ if column.is_binary() => Kind::Bytes,
        _ => Kind::Text,
    }
}
