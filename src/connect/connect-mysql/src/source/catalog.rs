//! What the server says about the tables now.

use std::collections::BTreeMap;

use milena_connect_api::{Error, Result};

use super::settings::{BUILTIN_DATABASES, Settings};
use super::{declared, defaults};
use crate::connection::{Connection, Failure, Value as Cell};
use crate::definition::{Column, Definition, TableName};
use crate::sql::{Declaration, Session, Statement};

/// The tables that the user may see, without the server's own.
pub async fn all_tables(connection: &mut Connection) -> Result<Vec<TableName>> {
    let sql = "SELECT table_schema, table_name FROM information_schema.tables WHERE table_type = 'BASE TABLE'";
    let mut tables = Vec::new();
    for [database, name] in connection.rows(sql).await? {
        if !BUILTIN_DATABASES.contains(&database.as_str()) {
            tables.push(TableName { database, name });
        }
    }
    Ok(tables)
}

/// The captured tables: in the order of the include list, then by name.
pub async fn tables(connection: &mut Connection, settings: &Settings) -> Result<Vec<TableName>> {
    let mut tables = Vec::new();
    for table in all_tables(connection).await? {
        if settings.captures(&table.database, &table.name)? {
            tables.push(table);
        }
    }

    tables.sort_by_cached_key(|table| settings.capture.selection.rank(table.id()));
    Ok(tables)
}

/// A warning for each captured table whose rows a foreign key changes. The log lacks those changes.
pub async fn cascades(connection: &mut Connection, settings: &Settings) -> Result<Vec<String>> {
    let sql = "SELECT constraint_schema, table_name, constraint_name, delete_rule, update_rule \
               FROM information_schema.referential_constraints ORDER BY 1, 2, 3";
    let mut actions: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for [database, table, key, on_delete, on_update] in connection.rows(sql).await? {
        if !settings.captures(&database, &table)? {
            continue;
        }

        for (event, rule) in [("DELETE", on_delete), ("UPDATE", on_update)] {
            if rule == "CASCADE" || rule == "SET NULL" {
                let of_table = actions.entry(format!("{database}.{table}")).or_default();
                of_table.push(format!("ON {event} {rule} of {key}"));
            }
        }
    }

    let mut warnings = Vec::new();
    for (table, actions) in actions {
        warnings.push(format!(
            "{table} gets no events for the rows that a foreign key changes: {}. Let the application \
             change these rows itself, before it changes the row that they refer to",
            actions.join(", ")
        ));
    }
    Ok(warnings)
}

/// `None` if the server does not show the table. Unlike `information_schema`, this waits for a
/// statement that is in the log already, but not yet committed.
pub async fn declaration(
    connection: &mut Connection,
    table: &TableName,
) -> Result<Option<Declaration>> {
    let sql = format!("SHOW CREATE TABLE {}", table.quoted());
    let rows = match connection.query(&sql).await {
        Ok(rows) => rows,
        Err(refusal @ Failure::Refused { .. }) => match Error::from(refusal) {
            Error::Fatal(_) => return Ok(None),
            temporary => return Err(temporary),
        },
        Err(failure) => return Err(failure.into()),
    };

    let create = rows
        .first()
        .and_then(|row| row.get(1))
        .ok_or_else(Failure::malformed)?;
    let session = Session {
        is_generated: true,
        ..Session::default()
    };
    Ok(Statement::parse(create, &session).declaration().cloned())
}

/// The rows of a table according to the server's statistics; 0 if there are none.
pub async fn estimated_rows(connection: &mut Connection, name: &TableName) -> Result<u64> {
    let table = [Cell::from(&name.database), Cell::from(&name.name)];
    let sql = "SELECT CAST(table_rows AS CHAR) FROM information_schema.tables \
               WHERE table_schema = ? AND table_name = ?";
    let cell = connection.select(sql, &table).await?.concat().pop();
    Ok(cell.and_then(|rows| rows.parse().ok()).unwrap_or(0))
}

/// The columns that the user may see. A table that does not exist has none.
pub async fn definition(connection: &mut Connection, name: &TableName) -> Result<Definition> {
    let table = [Cell::from(&name.database), Cell::from(&name.name)];

    let sql = "SELECT column_name, column_type, is_nullable, column_default IS NULL, \
               column_default, extra, column_key, character_set_name FROM information_schema.columns \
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
            charset,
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
            charset,
            has_doubtful_labels: false,
            default,
        });
    }

    if key.len() > 1 {
        key = in_index_order(connection, &table, &columns, key).await?;
    }
    let mut definition = Definition {
        database: name.database.clone(),
        name: name.name.clone(),
        columns,
        key,
    };

    // `information_schema` cuts a default at a zero byte, and has question marks for emojis.
    if let Some(declaration) = declaration(connection, name).await? {
        defaults::evaluate(connection, &mut definition, &declaration).await?;
    }
    Ok(definition)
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
