//! Finds the defaults that may be newer than the changes that are being read.
//!
//! The log has no defaults, and the catalog only today's. A converter writes the default of a field
//! in place of a null, so a later default would give an earlier row a value that it never had.
//!
//! Transaction ids alone do not tell which came first: a migration can get its id, wait for a row's
//! transaction, and then set the default. A default is certainly older than a change in three cases:
//!
//! 1. It is older than everything that the slot can still send.
//! 2. It was created with its table, and by an earlier transaction than that of the change.
//! 3. The change was written after the catalog was read. Postgres describes a table again when it
//!    has been altered, and the catalog is then read again.

use postgres_protocol::escape::escape_literal;

use super::pgoutput::parse_lsn;
use super::table::{Definition, RecentDefaults};
use crate::connection::Connection;
use crate::frame::{Failure, Result};

/// Unlike `pg_current_wal_lsn`, this includes asynchronous commits, which the catalog already shows.
const INSERT_POSITION: &str = "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() \
    ELSE pg_current_wal_insert_lsn() END";

/// For the `definition` of the table `oid` that has just been read for the transaction `xid`.
pub async fn find(
    connection: &mut Connection,
    slot: &str,
    oid: u32,
    xid: Option<u32>,
    definition: &Definition,
) -> Result<RecentDefaults> {
    if definition
        .columns
        .iter()
        .all(|column| column.default.is_none())
    {
        return Ok(RecentDefaults::default());
    }

    // The column's own row counts too, since a column with an old default may have taken over the
    // name of another. The row of a system column dates from the creation of the table.
    let slot = escape_literal(slot);
    let xid = xid.map_or("NULL".to_owned(), |xid| format!("'{xid}'"));
    let sql = format!(
        "SELECT a.attname FROM pg_attribute a \
         JOIN pg_attrdef d ON adrelid = a.attrelid AND adnum = a.attnum \
         JOIN pg_attribute created ON created.attrelid = a.attrelid AND created.attnum = -1 \
         JOIN pg_replication_slots ON slot_name = {slot} \
         WHERE a.attrelid = {oid} AND (least(age(a.xmin), age(d.xmin)) > age(catalog_xmin) \
         OR a.xmin = created.xmin AND d.xmin = created.xmin AND age(d.xmin) > age({xid}::xid))"
    );
    let older: Vec<[String; 1]> = connection.rows(&sql).await?;

    let mut defaults = Vec::new();
    for (index, column) in definition.columns.iter().enumerate() {
        if let Some(default) = &column.default
            && !older.iter().any(|[name]| *name == column.name)
        {
            defaults.push((index, default.clone()));
        }
    }

    let [position] = connection.row(INSERT_POSITION).await?;
    Ok(RecentDefaults {
        defaults,
        certain_from: parse_lsn(&position).ok_or_else(Failure::malformed)?,
    })
}
