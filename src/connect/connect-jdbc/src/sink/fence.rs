//! Keeps a former owner of a partition from writing over the rows of the present one.
//!
//! As in the sink for Postgres, a task takes a lock for its partition, has the group confirm that it
//! owns the partition, and only then writes. A task that loses the partition after that still holds
//! the lock, so its batch ends before the next owner writes the same records and the newer ones.

use milena_connect_api::{Error, Ownership, Result};
use milena_connect_mysql::connection::Connection;

use super::values::string;

/// How long a task waits for the lock before it ends the session that holds it.
const LOCK_TIMEOUT_SECONDS: u32 = 5;

const NO_SUCH_SESSION: u16 = 1094;
const SESSION_OF_ANOTHER_USER: u16 = 1095;

/// Returns when the task may write the records of its partition. After an error, the connection
/// must be closed.
pub async fn lock(connection: &mut Connection, ownership: &dyn Ownership) -> Result<()> {
    if !try_lock(connection, ownership).await? {
        // A frozen task never releases the lock. But this task may be the former owner itself.
        // The holder is read first: after the confirmation it could already be the next owner.
        let sql = format!("SELECT IS_USED_LOCK({})", lock_name(ownership));
        let [holder] = connection.row(&sql).await?;
        ownership.confirm().await?;

        if let Ok(holder) = holder.parse::<u64>()
            && let Err(failure) = connection.execute(&format!("KILL {holder}")).await
            && !failure.is_one_of(&[NO_SUCH_SESSION, SESSION_OF_ANOTHER_USER])
        {
            return Err(failure.into());
        }

        if !try_lock(connection, ownership).await? {
            return Err(Error::Retriable(format!(
                "A former task still has the lock for {}, in the session {holder}",
                ownership.name()
            )));
        }
    }

    ownership.confirm().await
}

/// MySQL's named locks belong to the session, and outlast a transaction.
pub async fn unlock(connection: &mut Connection, ownership: &dyn Ownership) -> Result<()> {
    let sql = format!("DO RELEASE_LOCK({})", lock_name(ownership));
    connection.execute(&sql).await?;
    Ok(())
}

async fn try_lock(connection: &mut Connection, ownership: &dyn Ownership) -> Result<bool> {
    let name = lock_name(ownership);
    let sql = format!("SELECT GET_LOCK({name}, {LOCK_TIMEOUT_SECONDS})");
    let [is_granted] = connection.row(&sql).await?;
    Ok(is_granted == "1")
}

/// An expression, since a name has at most 64 characters.
fn lock_name(ownership: &dyn Ownership) -> String {
    format!(
        "CONCAT('milena:', SHA2({}, 224))",
        string(&ownership.name())
    )
}
