//! Finds partitioned tables that are captured under another name than the one under which Postgres
//! sends their changes. They would get a snapshot, and then silently nothing.

use std::collections::{BTreeMap, BTreeSet};

use milena_connect_api::{Error, Result};
use postgres_protocol::escape::{escape_identifier, escape_literal};

use super::settings::Settings;
use crate::connection::Connection;

/// A schema and a table.
pub type Name = (String, String);

/// Each partition with each of its ancestors; only the partition `oid`, if it is given.
async fn lineage(connection: &mut Connection, oid: Option<u32>) -> Result<Vec<(Name, Name)>> {
    let only = oid
        .map(|oid| format!("AND oid = {oid}"))
        .unwrap_or_default();
    let sql = format!(
        "WITH RECURSIVE line(part, ancestor) AS ( \
           SELECT oid, oid FROM pg_class WHERE relispartition AND relkind IN ('r', 'p') {only} \
           UNION SELECT part, inhparent FROM line JOIN pg_inherits ON inhrelid = ancestor) \
         SELECT pn.nspname, p.relname, an.nspname, a.relname \
         FROM line, pg_class p, pg_namespace pn, pg_class a, pg_namespace an \
         WHERE part <> ancestor AND p.oid = part AND pn.oid = p.relnamespace \
         AND a.oid = ancestor AND an.oid = a.relnamespace"
    );

    let mut lineage = Vec::new();
    for [schema, name, ancestor_schema, ancestor_name] in connection.rows(&sql).await? {
        lineage.push(((schema, name), (ancestor_schema, ancestor_name)));
    }
    Ok(lineage)
}

/// Fails if a captured table is published only through relatives that are not captured.
pub async fn check(connection: &mut Connection, settings: &Settings) -> Result<()> {
    let lineage = lineage(connection, None).await?;
    if lineage.is_empty() {
        return Ok(());
    }

    let publication = escape_literal(&settings.slot.publication);
    let sql = format!(
        "SELECT schemaname, tablename FROM pg_publication_tables WHERE pubname = {publication}"
    );
    let published = connection
        .rows(&sql)
        .await?
        .into_iter()
        .map(|[schema, name]| (schema, name))
        .collect();
    judge(settings, &lineage, &published)
}

/// Like `check`, when the server sends a table that is not captured. It may be the first partition
/// of one that is, or the root under whose name the changes of captured partitions now come.
pub async fn check_uncaptured(
    connection: &mut Connection,
    settings: &Settings,
    oid: u32,
) -> Result<()> {
    let ancestors = lineage(connection, Some(oid)).await?;
    let sql = format!("SELECT FROM pg_class WHERE oid = {oid} AND relkind = 'p'");
    let is_partitioned = !connection.query(&sql).await?.is_empty();
    let mut ancestors = ancestors.iter().map(|(_, ancestor)| ancestor);
    if is_partitioned || ancestors.any(|(schema, name)| settings.has_table(schema, name)) {
        check(connection, settings).await?;
    }

    Ok(())
}

fn captured<'a>(
    settings: &Settings,
    tables: impl Iterator<Item = &'a Name>,
) -> Result<BTreeSet<&'a Name>> {
    let mut captured = BTreeSet::new();
    for table @ (schema, name) in tables {
        if settings.captures(schema, name)? {
            captured.insert(table);
        }
    }
    Ok(captured)
}

pub fn judge(
    settings: &Settings,
    lineage: &[(Name, Name)],
    published: &BTreeSet<Name>,
) -> Result<()> {
    let tables = lineage
        .iter()
        .flat_map(|(partition, ancestor)| [partition, ancestor]);
    let captured = captured(settings, tables)?;
    let is_captured = |table: &Name| captured.contains(table);

    // For each table, the names under which its changes come, and whether they are those of its
    // partitions.
    let mut senders: BTreeMap<&Name, Vec<(&Name, bool)>> = BTreeMap::new();
    for (partition, ancestor) in lineage {
        for (table, sender, is_below) in [(ancestor, partition, true), (partition, ancestor, false)]
        {
            if published.contains(sender) && !published.contains(table) && is_captured(table) {
                senders.entry(table).or_default().push((sender, is_below));
            }
        }
    }

    for ((schema, table), senders) in senders {
        let Some(((other_schema, other), is_below)) = senders.first() else {
            continue;
        };

        if !senders.iter().any(|(sender, _)| is_captured(sender)) {
            let publication = escape_identifier(&settings.slot.publication);
            return Err(Error::Fatal(format!(
                "Postgres sends the changes of {schema}.{table} under names such as \
                 {other_schema}.{other}, which are not captured; capture them, or run ALTER \
                 PUBLICATION {publication} SET (publish_via_partition_root = {is_below})"
            )));
        }
    }

    Ok(())
}
