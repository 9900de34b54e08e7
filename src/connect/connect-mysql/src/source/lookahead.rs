//! Reads the log ahead of the stream, to learn which tables change later.
//!
//! The catalog has only today's definition of a table. That is also its definition at an earlier
//! position if no statement in between changes the table. The caller reads the catalog first, and
//! then the log to its end: a statement is in the log before the catalog shows its result.

use std::collections::BTreeMap;

use milena_connect_api::Result;
use milena_runtime::Runtime;

use super::position::{FILE_START, Point};
use super::server::Server;
use super::settings::Settings;
use crate::binlog::{Body, Dump, Reader, TableMap};
use crate::definition::TableName;
use crate::sql::Change;

#[derive(Default)]
pub struct Lookahead {
    /// How far the log is read.
    pub end: Point,
    pub tables: BTreeMap<TableName, Outlook>,
    /// Where the last `DROP DATABASE` of each ends.
    dropped_databases: BTreeMap<String, Point>,
}

/// What the log has for one name of a table.
#[derive(Default)]
pub struct Outlook {
    /// Whether the first thing is a statement that gives a table this name.
    pub is_new: bool,
    /// Whether the first thing is a `CREATE TABLE IF NOT EXISTS`.
    may_be_new: bool,
    /// Where its first rows without the names of their columns are.
    first_bare_rows: Option<Point>,
    last_change: Option<Point>,
    /// Where it is first dropped, renamed or certainly created.
    first_replaced: Option<Point>,
}

impl Lookahead {
    pub fn changes_after(&self, table: &TableName, point: &Point) -> bool {
        let altered = self
            .tables
            .get(table)
            .and_then(|outlook| outlook.last_change.as_ref());
        let dropped = self.dropped_databases.get(&table.database);
        altered.max(dropped) > Some(point)
    }

    /// Whether it has rows that neither the log nor today's catalog describes.
    pub fn needs_definition(&self, table: &TableName) -> bool {
        let Some(Outlook {
            first_bare_rows: Some(rows),
            first_replaced,
            ..
        }) = self.tables.get(table)
        else {
            return false;
        };
        first_replaced
            .as_ref()
            .is_none_or(|replaced| rows < replaced)
            && self.changes_after(table, rows)
    }

    /// Whether a `CREATE TABLE IF NOT EXISTS` comes before all its rows.
    pub fn may_create(&self, table: &TableName) -> bool {
        self.tables
            .get(table)
            .is_some_and(|outlook| outlook.may_be_new)
    }

    /// Reads up to the present end of the log. `start` must not be before that of an earlier call.
    pub async fn read(
        &mut self,
        runtime: &Runtime,
        server: &mut Server,
        settings: &Settings,
        start: &Point,
    ) -> Result<()> {
        if *start > self.end {
            *self = Lookahead {
                end: start.clone(),
                ..Lookahead::default()
            };
        }
        let goal = server.end_position().await?.point();
        if self.end >= goal {
            return Ok(());
        }

        let Point { file, pos, .. } = &self.end;
        let (mut dump, _) =
            Dump::open(runtime, &settings.login, Reader::Visitor, file, *pos).await?;
        while let Some(event) = dump.next().await? {
            if self.end >= goal && matches!(event.body, Body::Start { .. }) {
                break;
            }

            // The numbers start again after 4 GiB of a file.
            self.end.pos = self.end.pos.max(event.end);
            match event.body {
                Body::File(file) => self.end = Point::new(&file.name, FILE_START),
                Body::Statement(query) => {
                    for change in server.parse(&query).await?.statement.changes() {
                        self.note(change);
                    }
                }
                Body::TableMap(description) => {
                    let map = TableMap::parse(&description)?;
                    if !map.has_names()? {
                        let outlook = self.tables.entry(server.name_of(&map)).or_default();
                        outlook
                            .first_bare_rows
                            .get_or_insert_with(|| self.end.clone());
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn note(&mut self, change: &Change) {
        match change {
            // This changes no table that exists, and so none that has rows before it.
            Change::Create {
                table,
                may_exist: true,
                ..
            } => {
                let first = Outlook {
                    may_be_new: true,
                    ..Outlook::default()
                };
                self.tables.entry(table.clone()).or_insert(first);
            }
            Change::Alter(_, Some(alteration)) if alteration.keeps_events() => {}
            Change::Create { table, .. } => self.note_replaced(table, true),
            Change::Alter(table, _) => {
                let outlook = self.tables.entry(table.clone()).or_default();
                outlook.last_change = Some(self.end.clone());
            }
            Change::Drop(table) => self.note_replaced(table, false),
            Change::Rename { old, new } => {
                self.note_replaced(old, false);
                self.note_replaced(new, true);
            }
            Change::DropDatabase(database) => {
                self.dropped_databases
                    .insert(database.clone(), self.end.clone());
            }
        }
    }

    fn note_replaced(&mut self, table: &TableName, is_new: bool) {
        let first = Outlook {
            is_new,
            ..Outlook::default()
        };
        let outlook = self.tables.entry(table.clone()).or_insert(first);
        outlook
            .first_replaced
            .get_or_insert_with(|| self.end.clone());
        outlook.last_change = Some(self.end.clone());
    }
}
