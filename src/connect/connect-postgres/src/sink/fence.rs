//! Keeps a former owner of a partition from writing over the rows of the present one.
//!
//! A task may be frozen at any point, lose its partitions, and wake with old records in hand. So
//! each transaction first takes an advisory lock for its partition, then has the group confirm that
//! the task owns the partition, and only then writes.
//!
//! - If the task lost the partition before the confirmation, it writes nothing.
//! - If it lost the partition after that, it holds the lock. The next owner cannot write until that
//!   transaction has ended, and then writes the same records again, and the newer ones after them.
//!
//! Nothing outlasts a transaction. So the fence needs no table and no right, works through a
//! pooler, and is not confused by offsets that go back.

use milena_connect_api::{Error, Ownership, Result};
use postgres_protocol::escape::escape_literal;

use crate::connection::Connection;

/// The first half of the key of each lock: "mile" in ASCII.
const LOCK_CLASS: i32 = 0x6d69_6c65;
/// How long a task waits for the lock before it ends the session that holds it.
const LOCK_TIMEOUT: &str = "5s";
/// After this, Postgres itself ends the session of a task that is frozen between lock and write.
const IDLE_TIMEOUT: &str = "60s";

/// Whether the user can take advisory locks. Some servers that speak the protocol of Postgres have
/// none.
pub async fn has_locks(connection: &mut Connection) -> Result<bool> {
    let sql = format!("SELECT pg_advisory_xact_lock({LOCK_CLASS}, hashtext(''))");
    match connection.query(&sql).await {
        Ok(_) => Ok(true),
        // The feature is not supported, the function is missing, or the user may not call it.
        Err(failure) if failure.is_one_of(&["0A000", "42883", "42501"]) => Ok(false),
        Err(failure) => Err(failure.into()),
    }
}

/// Begins a transaction in which the task may write the records of its partition. After an error,
/// the connection must be closed.
pub async fn begin(connection: &mut Connection, ownership: &dyn Ownership) -> Result<()> {
    let name = ownership.name();
    let key = format!("hashtext({})", escape_literal(&name));

    if !begin_with_lock(connection, &key).await? {
        // A frozen task never releases the lock. But this task may be the former owner itself.
        ownership.confirm().await?;
        end_holder(connection, &key).await?;

        if !begin_with_lock(connection, &key).await? {
            return Err(Error::Retriable(format!(
                "A former task still has a transaction open for {name}; pg_locks shows it as an \
                 advisory lock with the classid {LOCK_CLASS}"
            )));
        }
    }

    ownership.confirm().await
}

/// Returns false, without a transaction, if another session keeps the lock.
async fn begin_with_lock(connection: &mut Connection, key: &str) -> Result<bool> {
    let sql = format!(
        "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '{IDLE_TIMEOUT}'; \
         SET LOCAL lock_timeout = '{LOCK_TIMEOUT}'; \
         SELECT pg_advisory_xact_lock({LOCK_CLASS}, {key}); \
         SET LOCAL lock_timeout TO DEFAULT"
    );

    match connection.query(&sql).await {
        Ok(_) => Ok(true),
        // The lock_timeout has expired, or a shorter statement_timeout of the user.
        Err(failure) if failure.is_one_of(&["55P03", "57014"]) => {
            connection.query("ROLLBACK").await?;
            Ok(false)
        }
        Err(failure) => Err(failure.into()),
    }
}

/// Each user may end its own sessions. That of another user stays until `IDLE_TIMEOUT`.
async fn end_holder(connection: &mut Connection, key: &str) -> Result<()> {
    let sql = format!(
        "SELECT pg_terminate_backend(pid) FROM pg_locks \
         WHERE locktype = 'advisory' AND granted AND classid = {LOCK_CLASS} \
         AND objid = {key}::oid AND objsubid = 2 \
         AND database = (SELECT oid FROM pg_database WHERE datname = current_database())"
    );

    match connection.query(&sql).await {
        Err(failure) if !failure.is_one_of(&["42501"]) => Err(failure.into()),
        _ => Ok(()),
    }
}
