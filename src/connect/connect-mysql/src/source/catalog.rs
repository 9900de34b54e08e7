//! What `information_schema` says about the tables now.

use std::collections::BTreeMap;

use milena_connect_api::Result;

use super::declared;
use super::settings::Settings;
use crate::connection::{Connection, Failure, Value as Cell, quote_name};
use crate::definition::{Column, Definition};

#[derive(Clone, PartialEq, Debug)]
pub struct TableName {
    pub database: String,
    pub name: String,
}

impl TableName {
    /// `database.table`, as patterns see it.
    pub fn id(&self) -> String {
        format!("{}.{}", self.database, self.name)
    }

    pub fn quoted(&self) -> String {
        format!("{}.{}", quote_name(&self.database), quote_name(&self.name))
    }
}

/// The captured tables: in the order of the include list, then by name.
pub async fn tables(connection: &mut Connection, settings: &Settings) -> Result<Vec<TableName>> {
    let sql = "SELECT table_schema, table_name FROM information_schema.tables WHERE table_type = 'BASE TABLE'";
    let mut tables = Vec::new();
    for [database, name] in connection.rows(sql).await? {
        if settings.captures(&database, &name)? {
            tables.push(TableName { database, name });
        }
    }

    tables.sort_by_cached_key(|table| settings.capture.selection.rank(table.id()));
    Ok(tables)
}

/// A table that does not exist has no columns.
pub async fn definition(
    connection: &mut Connection,
    database: &str,
    name: &str,
) -> Result<Definition> {
    let table = [Cell::from(database), Cell::from(name)];

    let sql = "SELECT column_name, column_type, is_nullable, column_default IS NULL, \
               column_default, extra, column_key FROM information_schema.columns \
               WHERE table_schema = ? AND table_name = ? ORDER BY ordinal_position";
    let mut columns = Vec::new();
    let mut key = Vec::new();
    for row in connection.select(sql, &table).await? {
        let [
            name,
            declared,
            nullable,
            lacks_default,
            default,
            extra,
            role,
        ] = row.try_into().map_err(|_| Failure::malformed())?;
        if role == "PRI" {
            key.push(columns.len());
        }

        let kind = declared::kind(&declared);
        let default = match lacks_default.as_str() {
            "1" => None,
            _ => declared::default(&declared, &default, extra.contains("DEFAULT_GENERATED")),
        };
        columns.push(Column {
            name,
            kind,
            is_optional: nullable == "YES",
            default,
        });
    }

    if key.len() > 1 {
        key = in_index_order(connection, &table, &columns, key).await?;
    }
    Ok(Definition {
        database: database.to_owned(),
        name: name.to_owned(),
        columns,
        key,
    })
}

/// The key is the primary key, or the unique index that the server uses instead.
async fn in_index_order(
    connection: &mut Connection,
    table: &[Cell],
    columns: &[Column],
    key: Vec<usize>,
) -> Result<Vec<usize>> {
    let sql = "SELECT index_name, column_name FROM information_schema.statistics \
               WHERE table_schema = ? AND table_name = ? AND non_unique = 0 ORDER BY seq_in_index";
    let mut indexes: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for row in connection.select(sql, table).await? {
        let [index, name] = row.try_into().map_err(|_| Failure::malformed())?;
        let position = columns.iter().position(|column| column.name == name);
        indexes.entry(index).or_default().extend(position);
    }

    let primary = indexes.remove("PRIMARY");
    let is_key = |index: &Vec<usize>| {
        index.len() == key.len() && index.iter().all(|column| key.contains(column))
    };
    let unique = indexes.into_values().find(is_key);
    Ok(primary.or(unique).unwrap_or(key))
}
