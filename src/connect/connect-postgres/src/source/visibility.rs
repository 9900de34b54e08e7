//! Waits until the catalog's session can see a transaction. The server sends a transaction as soon
//! as its commit is in the log. Other sessions see it a moment later, or after a standby has it.

use std::time::Duration;

use milena_runtime::Runtime;

use crate::connection::Connection;
use crate::frame::Result;

const PAUSE: Duration = Duration::from_millis(100);
/// The standby that the transaction waits for may be this connector.
const ATTEMPTS: u32 = 100;

/// Waits for the rows of the transaction `xid`.
pub async fn wait_for_rows(runtime: &Runtime, connection: &mut Connection, xid: u32) -> Result<()> {
    let locks = format!("SELECT true FROM pg_locks WHERE transactionid = '{xid}' AND granted");
    wait_for_release(runtime, connection, &locks).await
}

/// Waits for the transaction `xid` if it has created, altered or indexed the table `oid`.
pub async fn wait_for_definition(
    runtime: &Runtime,
    connection: &mut Connection,
    xid: u32,
    oid: u32,
) -> Result<()> {
    let locks = format!(
        "SELECT true FROM pg_locks own JOIN pg_locks other USING (virtualtransaction) \
         WHERE own.transactionid = '{xid}' AND own.granted AND other.relation = {oid} \
         AND other.mode IN ('AccessExclusiveLock', 'ShareLock')"
    );
    wait_for_release(runtime, connection, &locks).await
}

/// A transaction releases its `locks` after it has become visible.
async fn wait_for_release(
    runtime: &Runtime,
    connection: &mut Connection,
    locks: &str,
) -> Result<()> {
    for _ in 0..ATTEMPTS {
        if connection.query(locks).await?.is_empty() {
            break;
        }
        runtime.sleep(PAUSE).await;
    }
    Ok(())
}
