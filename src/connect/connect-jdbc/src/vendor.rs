//! The two databases, and which of them a configuration names. Pure.

use milena_connect_api::{Config, Problem};
use milena_connect_changes::tables::parameters::Judge;
use milena_connect_mysql::connection::quote_name;
use postgres_protocol::escape::escape_identifier;

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Vendor {
    Postgres,
    MySql,
}

impl Vendor {
    pub fn of(config: &Config) -> Result<Vendor, Problem> {
        let url = config.get("connection.url").unwrap_or("");
        if url.starts_with("jdbc:postgresql:") {
            Ok(Vendor::Postgres)
        } else if url.starts_with("jdbc:mysql:") {
            Ok(Vendor::MySql)
        } else {
            let reason = "only jdbc:postgresql: and jdbc:mysql: URLs are supported; the latter \
                          also reach MariaDB";
            Err(Problem::invalid("connection.url", "[hidden]", reason))
        }
    }

    /// What judges the parameters in the URL of `config`.
    pub fn judge(config: &Config) -> Judge {
        match Vendor::of(config) {
            Ok(Vendor::MySql) => crate::mysql_parameters::support,
            _ => milena_connect_postgres::url::support,
        }
    }

    /// The only value that `dialect.name` may have.
    pub fn dialect_name(self) -> &'static str {
        match self {
            Vendor::Postgres => "PostgreSqlDatabaseDialect",
            Vendor::MySql => "MySqlDatabaseDialect",
        }
    }

    /// The name of a table or column in a statement.
    pub fn quote(self, name: &str) -> String {
        match self {
            Vendor::Postgres => escape_identifier(name),
            Vendor::MySql => quote_name(name),
        }
    }
}
