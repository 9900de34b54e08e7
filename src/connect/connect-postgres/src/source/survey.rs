//! Reads from the catalog how each table stands towards the publication, and what keeps a table
//! from being copied faithfully. It takes no lock on any table, so a migration never delays it.

use std::collections::BTreeMap;

use milena_connect_api::Result;
use milena_connect_changes::names::matches_any;
use postgres_protocol::escape::{escape_identifier, escape_literal};

use super::catalog::{self, number};
use super::settings::Settings;
use crate::connection::Connection;
use crate::frame::Failure;
use crate::qualified;

/// The tables of a database at one moment.
pub struct Survey {
    /// By oid, also those that are not captured.
    pub tables: BTreeMap<u32, Surveyed>,
    /// Whether the changes of partitions come under the name of their partitioned table.
    pub is_via_root: bool,
    /// Whether the publication has updates or deletes, for which Postgres demands a replica identity.
    pub demands_identity: bool,
}

pub struct Surveyed {
    /// `schema.table`, as patterns and messages have it.
    pub id: String,
    /// The name in SQL.
    pub quoted: String,
    pub is_captured: bool,
    pub is_partitioned: bool,
    /// Whether the publication names the table itself.
    pub is_listed: bool,
    /// Whether the publication has the table, if only through its schema or its partitioned table.
    pub is_published: bool,
    /// Whether the publication has a list of columns or a filter for it, which only a person can restore.
    pub is_restricted: bool,
    /// Whether it was created before it became a partition, so that it may have brought rows along.
    pub was_attached: bool,
    /// The tables of which it is a partition, at any depth.
    pub ancestors: Vec<u32>,
    /// Its partitions, at any depth.
    pub partitions: Vec<u32>,
    pub defect: Option<Defect>,
    /// Whether the user may add the table to the publication.
    pub may_publish: bool,
    /// Whether the user may read all rows.
    pub may_read: bool,
}

/// What is wrong with publishing a table.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Defect {
    /// Postgres would refuse the application's updates and deletes.
    NoIdentity,
    /// Postgres would not log the key of a deleted row.
    IdentityLacksKey,
    /// Postgres logs no changes.
    Unlogged,
}

impl Survey {
    /// If the publication does not exist, the answer is for one that the connector would create.
    pub async fn read(connection: &mut Connection, settings: &Settings) -> Result<Survey> {
        let name = escape_literal(&settings.slot.publication);
        let sql = format!(
            "SELECT to_json(p) ->> 'pubviaroot' = 'true', pubupdate OR pubdelete \
             FROM pg_publication p WHERE pubname = {name}"
        );
        let (is_via_root, demands_identity) = match connection.rows(&sql).await?.pop() {
            Some([via_root, demands]) => (via_root == "t", demands == "t"),
            None => (
                settings.slot.publishes_via_root && connection.version >= 13,
                true,
            ),
        };

        let mut survey = Survey {
            tables: BTreeMap::new(),
            is_via_root,
            demands_identity,
        };
        survey.read_tables(connection, settings).await?;
        survey.read_identity_indexes(connection, settings).await?;
        Ok(survey)
    }

    async fn read_tables(
        &mut self,
        connection: &mut Connection,
        settings: &Settings,
    ) -> Result<()> {
        let (has_schema, is_restricted) = if connection.version >= 15 {
            (
                "n.oid IN (SELECT pnnspid FROM pg_publication_namespace WHERE pnpubid = p.oid)",
                "prattrs IS NOT NULL OR prqual IS NOT NULL",
            )
        } else {
            ("false", "false")
        };

        // Postgres publishes no table with an oid below 16384, which are its own.
        let sql = format!(
            "SELECT c.oid, nspname, relname, relkind, inhparent, prrelid IS NOT NULL, \
               relpersistence = 'p' AND (puballtables OR {has_schema}), relpersistence = 'p', \
               relreplident = 'f' OR EXISTS (SELECT FROM pg_index \
                 WHERE indrelid = c.oid AND indimmediate AND indisvalid \
                 AND (indisreplident OR (indisprimary AND relreplident = 'd'))), \
               pg_has_role(relowner, 'USAGE') AND NOT pg_is_in_recovery() \
                 AND coalesce(pg_has_role(pubowner, 'USAGE'), true), \
               has_schema_privilege(n.oid, 'USAGE') AND has_any_column_privilege(c.oid, 'SELECT') \
                 AND NOT row_security_active(c.oid), {is_restricted}, \
               pg_inherits.xmin::text <> (SELECT t.xmin::text FROM pg_type t WHERE t.oid = reltype) \
             FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
             LEFT JOIN pg_inherits ON inhrelid = c.oid AND relispartition \
             LEFT JOIN pg_publication p ON pubname = {} \
             LEFT JOIN pg_publication_rel ON prpubid = p.oid AND prrelid = c.oid \
             WHERE relkind IN ('r', 'p') AND relpersistence <> 't' AND c.oid >= 16384",
            escape_literal(&settings.slot.publication)
        );

        let mut parents: BTreeMap<u32, u32> = BTreeMap::new();
        for row in connection.rows::<13>(&sql).await? {
            let [oid, schema, name, kind, parent, flags @ ..] = row;
            let [
                is_listed,
                is_covered,
                is_logged,
                has_identity,
                may_publish,
                may_read,
                is_restricted,
                was_attached,
            ] = flags.map(|flag| flag == "t");

            let oid = number(&oid)?;
            if !parent.is_empty() {
                parents.insert(oid, number(&parent)?);
            }

            let defect = if is_logged {
                (!has_identity).then_some(Defect::NoIdentity)
            } else {
                Some(Defect::Unlogged)
            };
            let table = Surveyed {
                id: format!("{schema}.{name}"),
                quoted: qualified(&schema, &name),
                is_captured: settings.captures(&schema, &name)?,
                is_partitioned: kind == "p",
                is_listed,
                is_published: is_listed || is_covered,
                is_restricted,
                was_attached,
                ancestors: Vec::new(),
                partitions: Vec::new(),
                defect,
                may_publish,
                may_read,
            };
            self.tables.insert(oid, table);
        }

        for (&partition, &parent) in &parents {
            let line = std::iter::successors(Some(parent), |table| parents.get(table).copied());
            for oid in line.take(parents.len()) {
                let Some(ancestor) = self.tables.get_mut(&oid) else {
                    break;
                };
                ancestor.partitions.push(partition);
                let is_published = ancestor.is_published;

                if let Some(table) = self.tables.get_mut(&partition) {
                    table.ancestors.push(oid);
                    table.is_published |= is_published;
                }
            }
        }
        Ok(())
    }

    /// Finds the tables with `REPLICA IDENTITY USING INDEX` whose index lacks a column of the key.
    async fn read_identity_indexes(
        &mut self,
        connection: &mut Connection,
        settings: &Settings,
    ) -> Result<()> {
        let sql = "SELECT indrelid, to_json(ARRAY(SELECT attname FROM pg_attribute \
                   WHERE attrelid = indrelid AND attnum = ANY (indkey))) \
                   FROM pg_index WHERE indisreplident AND NOT indisprimary";
        let indexes = connection.rows(sql).await?;
        if indexes.is_empty() {
            return Ok(());
        }

        let keys = catalog::keys(connection, None).await?;
        for [oid, columns] in indexes {
            let oid: u32 = number(&oid)?;
            let columns: Vec<String> =
                serde_json::from_str(&columns).map_err(|_| Failure::malformed())?;
            let (Some(table), Some(key)) = (self.tables.get_mut(&oid), keys.get(&oid)) else {
                continue;
            };

            // With `message.key.columns`, the user has chosen another key.
            let mut has_own_key = false;
            for column in &columns {
                let id = format!("{}.{column}", table.id);
                has_own_key |= matches_any(&settings.capture.selection.keys, &id)?;
            }
            if !has_own_key && !key.iter().all(|column| columns.contains(column)) {
                table.defect.get_or_insert(Defect::IdentityLacksKey);
            }
        }
        Ok(())
    }

    /// The captured tables under whose names Postgres sends changes, once they are published.
    pub fn senders(&self) -> impl Iterator<Item = (u32, &Surveyed)> {
        let tables = self.tables.iter().map(|(&oid, table)| (oid, table));
        tables.filter(|(_, table)| self.is_sender(table))
    }

    fn is_sender(&self, table: &Surveyed) -> bool {
        let has_own_changes = if self.is_via_root {
            let mut ancestors = table.ancestors.iter().map(|oid| &self.tables[oid]);
            !ancestors.any(|ancestor| ancestor.is_captured)
        } else {
            !table.is_partitioned
        };
        table.is_captured && has_own_changes
    }

    /// The first defect of `table` or of one of its partitions, and the table that has it.
    pub fn defect<'a>(&'a self, table: &'a Surveyed) -> Option<(Defect, &'a Surveyed)> {
        let partitions = table.partitions.iter().map(|oid| &self.tables[oid]);
        let leaves = partitions.filter(|partition| !partition.is_partitioned);
        std::iter::once(table)
            .chain(leaves)
            .find_map(|member| Some((member.defect?, member)))
    }

    /// Whether a connector that follows its tables has `table` in its publication, or adds it.
    pub fn is_wanted(&self, table: &Surveyed) -> bool {
        self.is_sender(table) && (table.is_restricted || self.obstacle(table).is_none())
    }

    /// Why `table` is not to be published, and what to do about it.
    pub fn obstacle(&self, table: &Surveyed) -> Option<String> {
        if let Some((defect, member)) = self.defect(table) {
            return Some(defect.explain(member));
        }

        if table.is_published {
            None
        } else if !table.may_read {
            Some(format!(
                "the connector's user may not read all its rows. Grant that user SELECT on {}, and \
                 BYPASSRLS if the table has row-level security",
                table.quoted
            ))
        } else if !table.may_publish {
            let reason = "only the owner of both the table and the publication can publish it, on \
                          the primary. Make the connector's user a member of the owner's role";
            Some(reason.to_owned())
        } else {
            None
        }
    }
}

impl Defect {
    /// A clause that says what is wrong with `table`, and a sentence that says what to do.
    pub fn explain(self, table: &Surveyed) -> String {
        let Surveyed { id, quoted, .. } = table;
        match self {
            Defect::NoIdentity => format!(
                "Postgres refuses UPDATE and DELETE in {id} while it is published without a replica \
                 identity. Give it a primary key, or run `ALTER TABLE {quoted} REPLICA IDENTITY FULL`"
            ),
            Defect::IdentityLacksKey => format!(
                "the replica identity of {id} lacks its key, so Postgres does not log which key a \
                 DELETE removes. Run `ALTER TABLE {quoted} REPLICA IDENTITY FULL`"
            ),
            Defect::Unlogged => format!(
                "{id} is unlogged, so Postgres sends no changes of it. Run `ALTER TABLE {quoted} SET \
                 LOGGED`, or put it into table.exclude.list"
            ),
        }
    }
}

/// The statement that adds `table` to the publication, or drops it from there.
pub fn alteration(settings: &Settings, action: &str, table: &Surveyed) -> String {
    let publication = escape_identifier(&settings.slot.publication);
    format!(
        "ALTER PUBLICATION {publication} {action} TABLE ONLY {}",
        table.quoted
    )
}
