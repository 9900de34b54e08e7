//! Finds or creates the publication and the replication slot, and sets replica identities.

use std::collections::BTreeSet;

use milena_connect_api::{Error, Result};
use postgres_protocol::escape::{escape_identifier, escape_literal};

use super::catalog;
use super::pgoutput::{Lsn, parse_lsn};
use super::settings::Settings;
use crate::connection::Connection;
use crate::frame::Failure;
use crate::qualified;

/// An existing slot.
#[derive(Clone, Copy, Debug)]
pub struct SlotState {
    /// The oldest log that it keeps; `None` if the server has invalidated the slot.
    pub restart: Option<Lsn>,
    pub confirmed: Lsn,
    pub is_active: bool,
}

pub async fn find(connection: &mut Connection, settings: &Settings) -> Result<Option<SlotState>> {
    let name = &settings.slot.name;
    // before Postgres 13 there is no wal_status
    let sql = format!(
        "SELECT plugin, database = current_database(), restart_lsn, confirmed_flush_lsn, active, to_json(s) ->> 'wal_status' \
         FROM pg_replication_slots s WHERE slot_name = {}",
        escape_literal(name)
    );
    let Some([plugin, is_ours, restart, confirmed, active, status]) = connection.rows(&sql).await?.pop()
    else {
        return Ok(None);
    };
    if is_ours != "t" {
        return Err(Error::Fatal(format!(
            "The replication slot {name} does not belong to this database; choose another slot.name"
        )));
    }
    if plugin != "pgoutput" {
        return Err(Error::Fatal(format!(
            "The replication slot {name} uses the plugin {plugin}, but only pgoutput is supported; \
             choose another slot.name, and take a new snapshot with snapshot.mode=when_needed"
        )));
    }
    let confirmed = parse_lsn(&confirmed)
        .ok_or_else(|| Error::Retriable(format!("The replication slot {name} is still being created")))?;
    let restart = parse_lsn(&restart).filter(|_| status != "lost");
    Ok(Some(SlotState { restart, confirmed, is_active: active == "t" }))
}

pub async fn remove(connection: &mut Connection, settings: &Settings) -> Result<()> {
    let name = &settings.slot.name;
    tracing::warn!("Dropping the replication slot {name}, which Postgres has invalidated");
    connection.query(&format!("SELECT pg_drop_replication_slot({})", escape_literal(name))).await?;
    Ok(())
}

/// Creates a slot on a replication connection. Returns its position and the name of a snapshot of exactly that
/// position, which is valid until the connection is used again.
pub async fn create(replication: &mut Connection, settings: &Settings) -> Result<(Lsn, String)> {
    let options = if settings.slot.is_failover && replication.version >= 17 {
        "(SNAPSHOT 'export', FAILOVER)"
    } else {
        "EXPORT_SNAPSHOT"
    };
    created(replication, &format!("{} LOGICAL pgoutput {options}", escape_identifier(&settings.slot.name)))
        .await
}

/// Like `create`, for a slot that ends with the connection.
pub async fn create_temporary(replication: &mut Connection, random: u64) -> Result<(Lsn, String)> {
    created(replication, &format!("milena_snapshot_{random:x} TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT"))
        .await
}

async fn created(replication: &mut Connection, arguments: &str) -> Result<(Lsn, String)> {
    let [_, lsn, snapshot, _] = replication.row(&format!("CREATE_REPLICATION_SLOT {arguments}")).await?;
    Ok((parse_lsn(&lsn).ok_or_else(Failure::malformed)?, snapshot))
}

/// It must exist before the slot, since the server reads it as it was at the time of each change.
pub async fn publish(connection: &mut Connection, settings: &Settings) -> Result<()> {
    let (name, mode) = (&settings.slot.publication, settings.slot.publication_mode.as_str());
    let (literal, identifier) = (escape_literal(name), escape_identifier(name));
    let existing = connection
        .rows(&format!("SELECT puballtables FROM pg_publication WHERE pubname = {literal}"))
        .await?
        .pop();
    let options = if settings.slot.publishes_via_root { " WITH (publish_via_partition_root)" } else { "" };
    let refuse = |reason: &str| {
        Err(Error::Fatal(format!(
            "The publication {name} {reason}, and publication.autocreate.mode is {mode}"
        )))
    };
    let sql = match (mode, existing.map(|[all]| all == "t")) {
        ("disabled", None) => return refuse("does not exist"),
        ("filtered", Some(true)) => return refuse("is for all tables"),
        ("filtered", existing) => {
            let tables = catalog::tables(connection, settings).await?;
            let wanted: BTreeSet<String> =
                tables.iter().map(|table| qualified(&table.schema, &table.name)).collect();
            let sql = format!(
                "SELECT nspname, relname FROM pg_publication p, pg_publication_rel, pg_class c, pg_namespace n \
                 WHERE pubname = {literal} AND prpubid = p.oid AND c.oid = prrelid AND n.oid = relnamespace"
            );
            let present: BTreeSet<String> =
                connection.rows(&sql).await?.iter().map(|[schema, name]| qualified(schema, name)).collect();
            let list = wanted.iter().map(|table| format!("ONLY {table}")).collect::<Vec<_>>().join(", ");
            match existing {
                None if wanted.is_empty() => {
                    return refuse("cannot be created, since no table matches the filters");
                }
                None => format!("CREATE PUBLICATION {identifier} FOR TABLE {list}{options}"),
                Some(_) if wanted.is_empty() || wanted == present => return Ok(()),
                Some(_) => format!("ALTER PUBLICATION {identifier} SET TABLE {list}"),
            }
        }
        (_, Some(_)) => return Ok(()),
        ("no_tables", None) => format!("CREATE PUBLICATION {identifier}{options}"),
        (_, None) => format!("CREATE PUBLICATION {identifier} FOR ALL TABLES{options}"),
    };
    match connection.query(&sql).await {
        // another connector has just created it
        Err(failure) if failure.is_one_of(&["42710", "23505"]) => Ok(()),
        other => Ok(other.map(drop)?),
    }
}

/// Alters only the tables that differ, since that locks them.
pub async fn set_identities(connection: &mut Connection, settings: &Settings) -> Result<()> {
    for table in catalog::tables(connection, settings).await? {
        let id = format!("{}.{}", table.schema, table.name);
        let mut matching = Vec::new();
        for identity in &settings.slot.identities {
            if super::names::matches(&identity.tables, &id)? {
                matching.push(identity);
            }
        }
        let Some(identity) = matching.first() else { continue };
        if matching.len() > 1 {
            return Err(Error::Fatal(format!(
                "Two items of replica.identity.autoset.values match the table {id}"
            )));
        }
        let sql = format!(
            "SELECT relreplident, (SELECT relname FROM pg_index, pg_class i \
               WHERE indrelid = t.oid AND indisreplident AND i.oid = indexrelid) FROM pg_class t WHERE oid = {}",
            table.oid
        );
        if connection.row::<2>(&sql).await? != [identity.letter, &identity.index] {
            let clause = match identity.letter {
                "d" => "DEFAULT".to_owned(),
                "f" => "FULL".to_owned(),
                "n" => "NOTHING".to_owned(),
                _ => format!("USING INDEX {}", escape_identifier(&identity.index)),
            };
            connection
                .query(&format!(
                    "ALTER TABLE {} REPLICA IDENTITY {clause}",
                    qualified(&table.schema, &table.name)
                ))
                .await?;
        }
    }
    Ok(())
}
