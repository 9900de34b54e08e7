//! The tables of a server at one position of its log.

use std::collections::BTreeMap;

use super::declaration::Declaration;
use super::statement::{Change, Content};
use crate::definition::TableName;

/// A table with `None` is unknown: it may exist, with any columns. One without an entry does not
/// exist. The difference decides what `CREATE TABLE IF NOT EXISTS` does.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Tables(pub BTreeMap<TableName, Option<Declaration>>);

impl Tables {
    pub fn get(&self, table: &TableName) -> Option<&Declaration> {
        self.0.get(table)?.as_ref()
    }

    /// Returns whether anything has changed.
    pub fn apply(&mut self, change: &Change) -> bool {
        match change {
            Change::Create {
                table,
                may_exist: true,
                ..
            } if self.0.contains_key(table) => false,
            Change::Create { table, content, .. } => {
                let declaration = match content {
                    Content::Declared(declaration) => Some(declaration),
                    Content::Like(other) => self.get(other),
                    Content::Unknown => None,
                };
                self.set(table, declaration.cloned())
            }
            Change::Alter(table, alteration) => {
                let altered = self
                    .get(table)
                    .and_then(|old| alteration.as_ref()?.apply(old));
                self.set(table, altered)
            }
            Change::Rename { old, new } => {
                let declaration = self.0.remove(old).flatten();
                self.set(new, declaration);
                true
            }
            Change::Drop(table) => self.0.remove(table).is_some(),
            Change::DropDatabase(database) => {
                let count = self.0.len();
                self.0.retain(|table, _| table.database != *database);
                self.0.len() < count
            }
        }
    }

    /// Returns whether anything has changed.
    pub fn set(&mut self, table: &TableName, declaration: Option<Declaration>) -> bool {
        let is_new = self.0.get(table) != Some(&declaration);
        self.0.insert(table.clone(), declaration);
        is_new
    }
}
