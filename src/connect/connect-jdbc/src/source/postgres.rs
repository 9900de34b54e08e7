//! The source's session with Postgres.

use bytes::Bytes;
use milena_connect_api::{BoxFuture, Context, Error, Result};
use milena_connect_postgres::connection::{Connection, unsendable};
use milena_connect_postgres::frame::{self, Failure, Fields};
use milena_connect_postgres::url::configured_login;
use postgres_protocol::message::frontend;

use super::column::{Column, Kind};
use super::session::{Parsed, Row, Session, unexpected};

const TABLES: &str = "SELECT current_database(), nspname, relname, \
    CASE relkind WHEN 'r' THEN 'TABLE' WHEN 'v' THEN 'VIEW' WHEN 'p' THEN 'PARTITIONED TABLE' \
    WHEN 'm' THEN 'MATERIALIZED VIEW' ELSE 'FOREIGN TABLE' END, 0 \
    FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace \
    WHERE relkind IN ('r', 'v', 'p', 'm', 'f') \
    AND nspname !~ '^pg_' AND nspname <> 'information_schema'";

const UNDEFINED_TABLE: &str = "42P01";

pub struct Postgres(Connection);

/// A column in a RowDescription.
struct Described {
    name: String,
    /// The table and the number of the column there; 0 for an expression.
    table: u32,
    number: u16,
    type_id: u32,
    /// Such as the precision and the scale; -1 if the type has none.
    modifier: i32,
}

impl Postgres {
    pub async fn open(context: &Context) -> Result<Postgres> {
        let login = configured_login(&context.config, "connection.user")?;
        Ok(Postgres(Connection::open(&context.runtime, &login).await?))
    }

    async fn start_query(&mut self, sql: &str) -> frame::Result<Vec<Column>> {
        // The catalog cannot be asked while rows arrive, so the query is described before it runs.
        // That also refuses text with more than one statement.
        let description = self.description(sql).await?;
        let columns = self.columns(described(&description)?).await?;

        self.0.start(sql).await?;
        if self.0.next().await?.body != description {
            return Err(Failure::Unreachable(
                "A table was altered while its query started".to_owned(),
            ));
        }
        Ok(columns)
    }

    /// The body of the RowDescription of a query.
    async fn description(&mut self, sql: &str) -> frame::Result<Bytes> {
        let output = &mut self.0.output;
        frontend::parse("", sql, [], output).map_err(unsendable)?;
        frontend::describe(b'S', "", output).map_err(unsendable)?;
        frontend::sync(output);
        self.0.send().await?;

        let mut description = Bytes::new();
        loop {
            let frame = self.0.next().await?;
            match frame.tag {
                b'T' => description = frame.body,
                b'Z' => return Ok(description),
                _ => {}
            }
        }
    }

    /// Adds what only the catalog knows.
    async fn columns(&mut self, described: Vec<Described>) -> frame::Result<Vec<Column>> {
        if described.is_empty() {
            return Ok(Vec::new());
        }

        let mut wanted = Vec::new();
        for (index, column) in described.iter().enumerate() {
            let Described {
                table,
                number,
                type_id,
                ..
            } = column;
            wanted.push(format!("({index}, {table}::oid, {number}, {type_id}::oid)"));
        }
        let sql = format!(
            "SELECT attnotnull, attidentity <> '' OR pg_get_expr(adbin, adrelid) LIKE 'nextval(%', \
             typcategory IN ('S', 'E') \
             FROM (VALUES {}) AS wanted (place, relation, number, type) \
             LEFT JOIN pg_type ON pg_type.oid = type \
             LEFT JOIN pg_attribute ON attrelid = relation AND attnum = number \
             LEFT JOIN pg_attrdef ON adrelid = relation AND adnum = number ORDER BY place",
            wanted.join(", ")
        );
        let facts = self.0.rows(&sql).await?;

        let mut columns = Vec::new();
        for (column, [is_required, is_serial, is_text]) in described.into_iter().zip(facts) {
            let kind = if is_text == "t" {
                Kind::Text
            } else {
                kind(column.type_id, column.modifier)
            };
            columns.push(Column {
                name: column.name,
                kind,
                is_nullable: is_required != "t",
                is_serial: is_serial == "t",
            });
        }
        Ok(columns)
    }
}

impl Session for Postgres {
    fn tables_query(&self) -> &'static str {
        TABLES
    }

    fn parse<'a>(&'a mut self, sql: &'a str) -> BoxFuture<'a, Result<Parsed>> {
        Box::pin(async move {
            let description = match self.description(sql).await {
                Err(refusal @ Failure::Refused { .. }) => {
                    self.0.finish().await?;
                    return Ok(Err(classify(refusal)));
                }
                other => other?,
            };

            if description.is_empty() {
                return Ok(Ok(Vec::new()));
            }
            Ok(Ok(self.columns(described(&description)?).await?))
        })
    }

    fn start<'a>(&'a mut self, sql: &'a str) -> BoxFuture<'a, Result<Vec<Column>>> {
        Box::pin(async move { self.start_query(sql).await.map_err(classify) })
    }

    fn next_row(&mut self) -> BoxFuture<'_, Result<Option<Row>>> {
        Box::pin(async move {
            let frame = self.0.next().await?;
            match frame.tag {
                b'D' => {
                    let values = frame::data_row(&frame.body)?.into_iter();
                    let slice = |text: &str| frame.body.slice_ref(text.as_bytes());
                    Ok(Some(values.map(|value| value.map(slice)).collect()))
                }
                b'C' => {
                    self.0.finish().await?;
                    Ok(None)
                }
                _ => Err(unexpected()),
            }
        })
    }
}

/// A table may be dropped after it was listed. The next task lists the tables again.
fn classify(failure: Failure) -> Error {
    if failure.is_one_of(&[UNDEFINED_TABLE]) {
        Error::Retriable(Error::from(failure).to_string())
    } else {
        failure.into()
    }
}

fn described(body: &[u8]) -> frame::Result<Vec<Described>> {
    let mut fields = Fields(body);
    let mut columns = Vec::new();
    for _ in 0..fields.u16()? {
        let name = fields.name()?.to_owned();
        let table = fields.u32()?;
        let number = fields.u16()?;
        let type_id = fields.u32()?;
        let _size = fields.u16()?;
        let modifier = fields.u32()?.cast_signed();
        let _format = fields.u16()?;
        columns.push(Described {
            name,
            table,
            number,
            type_id,
            modifier,
        });
    }
    Ok(columns)
}

/// By the ids of the built-in types, which are the same on every server.
fn kind(type_id: u32, modifier: i32) -> Kind {
    match type_id {
        16 => Kind::Boolean,
        17 => Kind::Hex,
        20 | 26 => Kind::Int64, // bigint, oid
        21 => Kind::Int16,
        23 => Kind::Int32,
        18 | 114 | 142 | 2950 | 3802 => Kind::Text, // "char", json, xml, uuid, jsonb
        700 => Kind::Float32,
        701 => Kind::Float64,
        1082 => Kind::Date,
        1083 | 1266 => Kind::Time,
        1114 => Kind::Timestamp { has_zone: false },
        1184 => Kind::Timestamp { has_zone: true },
        1560 if modifier == 1 => Kind::Boolean, // bit(1)
        1700 if modifier < 4 => Kind::Numeric {
            precision: 0,
            scale: 0,
        },
        1700 => {
            // After an offset of 4, the high half is the precision, and 11 bits are the signed scale.
            let packed = modifier - 4;
            Kind::Numeric {
                precision: (packed >> 16).cast_unsigned(),
                scale: ((packed & 0x7ff) ^ 0x400) - 0x400,
            }
        }
        _ => Kind::Unsupported,
    }
}
