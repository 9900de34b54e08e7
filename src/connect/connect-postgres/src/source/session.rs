//! Opens the source's connections, and checks that the server can do what the settings ask for.

use milena_connect_api::{Error, Result};
use milena_runtime::Runtime;
use postgres_protocol::escape::escape_identifier;

use super::settings::Settings;
use crate::connection::{Connection, Login};
use crate::frame::{self, Failure};

const INSUFFICIENT_PRIVILEGE: &str = "42501";

/// The first version with publications.
const OLDEST_VERSION: u32 = 10;

/// The connection for the catalog is idle for hours, and a snapshot is one long transaction. Older
/// servers lack these settings.
const NO_TIMEOUTS: &str = "SELECT set_config(name, '0', false) FROM pg_settings \
    WHERE name IN ('idle_session_timeout', 'transaction_timeout')";

/// A connection for the catalog and the snapshot.
pub async fn for_queries(runtime: &Runtime, settings: &Settings) -> Result<Connection> {
    let mut connection = open(runtime, &settings.login).await?;
    if connection.version < OLDEST_VERSION {
        return Err(Error::Fatal(format!(
            "Postgres has version {}, but the connector needs {OLDEST_VERSION} or newer",
            connection.version
        )));
    }

    let [level] = connection
        .row("SELECT current_setting('wal_level')")
        .await?;
    if settings.capture.snapshot.then_streams && level != "logical" {
        return Err(Error::Fatal(format!(
            "Postgres has wal_level={level}, but reading changes needs wal_level=logical: run \
             `ALTER SYSTEM SET wal_level = logical`, and restart Postgres"
        )));
    }
    Ok(connection)
}

/// A connection that creates and reads slots. Postgres refuses it unless the user has the right to
/// replicate.
pub async fn for_replication(runtime: &Runtime, settings: &Settings) -> Result<Connection> {
    let mut login = settings.login.clone();
    login
        .parameters
        .push(("replication", "database".to_owned()));
    let mut connection = match open(runtime, &login).await {
        Err(Failure::Refused { code, message }) if code == INSUFFICIENT_PRIVILEGE => {
            let user = escape_identifier(&login.user);
            let message = format!("{message}: run `ALTER ROLE {user} REPLICATION`");
            return Err(Failure::Refused { code, message }.into());
        }
        opened => opened?,
    };

    // From version 18 on, a warning is the only sign of a missing publication.
    connection
        .query("SET client_min_messages = warning")
        .await?;
    Ok(connection)
}

async fn open(runtime: &Runtime, login: &Login) -> frame::Result<Connection> {
    let mut connection = Connection::open(runtime, login).await?;
    connection.query(NO_TIMEOUTS).await?;
    Ok(connection)
}
