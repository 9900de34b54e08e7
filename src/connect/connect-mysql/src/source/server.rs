//! The settings of the server, and the files of its binary log.

use std::collections::BTreeMap;

use milena_connect_api::{Error, Result};
use milena_runtime::Runtime;

use super::changes::Parsed;
use super::position::{FILE_START, Loss, Position};
use super::settings::Settings;
use crate::binlog::{Charset, Charsets, Dump, LogFile, Query, Reader, TableMap};
use crate::connection::{Connection, Failure, Value as Cell};
use crate::definition::TableName;
use crate::sql::{Session, Statement};

/// The variables that the stream needs, with their values.
const NEEDED: [(&str, &str); 3] = [
    ("binlog_format", "ROW"),
    ("binlog_row_image", "FULL"),
    ("binlog_row_value_options", ""),
];

/// No default of the server may cut a snapshot short, or end a session that waits for Kafka.
const NO_LIMITS: &str = "SET autocommit = 1, sql_select_limit = 18446744073709551615, \
    max_execution_time = 0, net_write_timeout = 3600, wait_timeout = 2147483";

const SYNTAX_ERROR: u16 = 1064;

/// A session on a server whose settings are fit for the source.
pub struct Server {
    pub connection: Connection,
    pub uuid: String,
    /// Whether it has `lower_case_table_names`.
    pub folds_names: bool,
    /// Whether new rows in its log come with the names of their columns.
    pub logs_names: bool,
    pub charsets: Charsets,
}

impl Server {
    pub async fn open(runtime: &Runtime, settings: &Settings) -> Result<Server> {
        let mut connection = Connection::open(runtime, &settings.login).await?;
        let sql = "SHOW GLOBAL VARIABLES WHERE variable_name LIKE 'binlog%' \
                   OR variable_name IN ('log_bin', 'server_uuid', 'lower_case_table_names')";
        let rows = connection.rows(sql).await?;
        let variables: BTreeMap<String, String> = rows
            .into_iter()
            .map(|[name, value]| (name, value))
            .collect();

        let (Some(uuid), Some(metadata)) = (
            variables.get("server_uuid"),
            variables.get("binlog_row_metadata"),
        ) else {
            return Err(Error::Fatal(format!(
                "The source needs MySQL 8.0 or later, but the server is {}",
                connection.version
            )));
        };
        check_variables(&variables, settings.capture.snapshot.then_streams)?;

        connection.execute(NO_LIMITS).await?;
        Ok(Server {
            connection,
            uuid: uuid.clone(),
            folds_names: variables
                .get("lower_case_table_names")
                .is_some_and(|value| value != "0"),
            logs_names: metadata == "FULL",
            charsets: Charsets::default(),
        })
    }

    /// Reads a statement of the log as this server has read it.
    pub async fn parse(&mut self, query: &Query) -> Result<Parsed> {
        let charset = match query.collation {
            Some(collation) => self.charsets.load(&mut self.connection, collation).await?,
            None => &Charset::Utf8,
        };
        let text = charset.text(&query.text);

        let statement = Statement::parse(&text, &self.session_of(query));
        Ok(Parsed { text, statement })
    }

    pub fn session_of(&self, query: &Query) -> Session {
        Session {
            folds_names: self.folds_names,
            ..query.session.clone()
        }
    }

    /// The name that statements have for this table.
    pub fn name_of(&self, map: &TableMap<'_>) -> TableName {
        TableName::new(map.database, map.name).folded(self.folds_names)
    }

    /// The names and sizes of the files of the log, from the oldest on.
    async fn files(&mut self) -> Result<Vec<(String, u64)>> {
        let mut files = Vec::new();
        for row in self.connection.query("SHOW BINARY LOGS").await? {
            let [name, size, ..] = &row[..] else {
                return Err(Failure::malformed().into());
            };
            files.push((
                name.clone(),
                size.parse().map_err(|_| Failure::malformed())?,
            ));
        }
        Ok(files)
    }

    pub async fn oldest_position(&mut self) -> Result<Position> {
        let (file, _) = self
            .files()
            .await?
            .into_iter()
            .next()
            .ok_or_else(Failure::malformed)?;
        Ok(Position::new(file, FILE_START))
    }

    pub async fn end_position(&mut self) -> Result<Position> {
        // The statement has had its name since MySQL 8.2.
        let rows = match self.connection.query("SHOW BINARY LOG STATUS").await {
            Err(failure) if failure.is_one_of(&[SYNTAX_ERROR]) => {
                self.connection.query("SHOW MASTER STATUS").await?
            }
            other => other?,
        };
        let Some([file, pos, only, ignored, ..]) = rows.first().map(Vec::as_slice) else {
            return Err(Failure::malformed().into());
        };

        if !only.is_empty() || !ignored.is_empty() {
            tracing::warn!(
                "MySQL leaves databases out of its binary log (binlog-do-db: {only}; \
                 binlog-ignore-db: {ignored}). Their changes get no events."
            );
        }

        // A file grows beyond 4 GiB only through its last transaction, and then a new one begins.
        let Ok(pos) = pos.parse() else {
            return Err(Error::Retriable(format!(
                "The binary log {file} is larger than 4 GiB"
            )));
        };
        Ok(Position::new(file.clone(), pos))
    }

    /// Whether the server has executed these transactions.
    pub async fn has_gtids(&mut self, gtids: &str) -> Result<bool> {
        let sql = "SELECT GTID_SUBSET(?, @@GLOBAL.gtid_executed)";
        Ok(self.connection.select(sql, &[Cell::from(gtids)]).await? == [["1"]])
    }

    /// Whether all of `gtids` are among `others`.
    pub async fn is_subset(&mut self, gtids: &str, others: &str) -> Result<bool> {
        let sets = [Cell::from(gtids), Cell::from(others)];
        Ok(self
            .connection
            .select("SELECT GTID_SUBSET(?, ?)", &sets)
            .await?
            == [["1"]])
    }

    /// Checks that the log still has `position`, and notes in it which log that is.
    pub async fn confirm(
        &mut self,
        runtime: &Runtime,
        settings: &Settings,
        position: &mut Position,
    ) -> Result<Option<Loss>> {
        let files = self.files().await?;
        if let Some(loss) = position.check_files(&self.uuid, &files) {
            return Ok(Some(loss));
        }

        let file = look_at(runtime, settings, position).await?;
        if let Some(loss) = position.check_file(&file) {
            return Ok(Some(loss));
        }

        position.server_uuid = Some(self.uuid.clone());
        position.file_created = Some(file.created);
        Ok(None)
    }
}

/// The file that the server has under the name in `position`.
pub async fn look_at(
    runtime: &Runtime,
    settings: &Settings,
    position: &Position,
) -> Result<LogFile> {
    let login = &settings.login;
    let (_, file) = Dump::open(
        runtime,
        login,
        Reader::Visitor,
        &position.file,
        position.pos,
    )
    .await?;
    Ok(file)
}

fn check_variables(variables: &BTreeMap<String, String>, streams: bool) -> Result<()> {
    let value = |name: &str| variables.get(name).map_or("", String::as_str);
    if value("log_bin") != "ON" {
        let message =
            "MySQL writes no binary log; start it with --log-bin instead of --skip-log-bin";
        return Err(Error::Fatal(message.to_owned()));
    }

    let mut statements = Vec::new();
    for (name, needed) in NEEDED {
        if streams && !value(name).eq_ignore_ascii_case(needed) {
            statements.push(format!("SET PERSIST {name} = '{needed}';"));
        }
    }
    if statements.is_empty() {
        return Ok(());
    }

    Err(Error::Fatal(format!(
        "The binary log of MySQL lacks what the source needs. Run: {}",
        statements.join(" ")
    )))
}
