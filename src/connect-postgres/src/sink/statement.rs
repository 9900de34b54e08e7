//! The SQL of the sink. Names are always quoted, and values of records are parameters. Pure.

use std::collections::BTreeMap;

use milena_connect_api::{Error, Result, Value};
use postgres_protocol::escape::{escape_identifier, escape_literal};

use super::row::{Action, Cell, Row};
use super::settings::{InsertMode, Settings};
use super::values;

/// Postgres cuts longer names.
const MAX_NAME_BYTES: usize = 63;

/// The types of the columns of a table, by name.
pub type Columns = BTreeMap<String, String>;

/// The name that Postgres stores for a field or table.
pub fn stored_name(name: &str, settings: &Settings) -> String {
    let name = &name[..name.floor_char_boundary(MAX_NAME_BYTES)];
    if settings.keeps_case { name.to_owned() } else { name.to_ascii_lowercase() }
}

fn column(cell: &Cell, settings: &Settings) -> String {
    escape_identifier(&stored_name(cell.name, settings))
}

/// The quoted name. Of `database.schema.table`, the database is the one of the connection.
pub fn table(row: &Row, settings: &Settings) -> Result<String> {
    let parts: Vec<&str> = row.table.split('.').collect();
    let is_name = |name: &str| !name.is_empty() && !name.contains('\0');
    if parts.len() > 3 || !parts.iter().all(|part| is_name(part)) {
        return Err(Error::Data(format!("{:?} is not the name of a table", row.table)));
    }
    if let Some(cell) = row.cells.iter().find(|cell| !is_name(cell.name)) {
        return Err(Error::Data(format!("{:?} is not the name of a column", cell.name)));
    }
    let quoted: Vec<String> = parts[parts.len().saturating_sub(2)..]
        .iter()
        .map(|part| escape_identifier(&stored_name(part, settings)))
        .collect();
    Ok(quoted.join("."))
}

pub fn column_type(cell: &Cell, settings: &Settings) -> Result<String> {
    values::column_type(cell.schema, settings.flavor).ok_or_else(|| {
        Error::Data(format!("No column can hold the nested field {}; flatten it or leave it out", cell.name))
    })
}

fn column_definition(cell: &Cell, settings: &Settings) -> Result<String> {
    let kind = column_type(cell, settings)?;
    let default = cell.schema.default.as_ref().filter(|default| **default != Value::Null);
    // DDL has no parameters
    let default = default
        .and_then(|default| values::text(cell.schema, default, &kind))
        .filter(|text| !text.contains('\0'));
    let default = default.map(|text| format!(" DEFAULT {}", escape_literal(&text))).unwrap_or_default();
    Ok(format!(
        "{} {kind}{default}{}",
        column(cell, settings),
        if cell.schema.optional { "" } else { " NOT NULL" }
    ))
}

/// What makes the table fit the row, if it does not. A table without columns does not exist.
pub fn definition(table: &str, row: &Row, columns: &Columns, settings: &Settings) -> Result<Option<String>> {
    let missing: Vec<&Cell> =
        row.cells.iter().filter(|cell| !columns.contains_key(&stored_name(cell.name, settings))).collect();
    let Some(first) = missing.first() else { return Ok(None) };
    let mut parts =
        missing.iter().map(|cell| column_definition(cell, settings)).collect::<Result<Vec<_>>>()?;
    let cure = |key| settings.flavor.choose(key, "schema.evolution=basic");
    if columns.is_empty() {
        if !settings.creates_tables {
            return Err(Error::Data(format!(
                "The table {table} is missing; create it, or set {}",
                cure("auto.create=true")
            )));
        }
        let key: Vec<String> =
            missing.iter().filter(|cell| cell.is_key).map(|cell| column(cell, settings)).collect();
        parts.extend((!key.is_empty()).then(|| format!("PRIMARY KEY ({})", key.join(", "))));
        return Ok(Some(format!("CREATE TABLE IF NOT EXISTS {table} ({})", parts.join(", "))));
    }
    if !settings.adds_columns {
        return Err(Error::Data(format!(
            "The table {table} has no column {}; add it, or set {}",
            first.name,
            cure("auto.evolve=true")
        )));
    }
    match missing.iter().find(|cell| !cell.schema.optional && cell.schema.default.is_none()) {
        Some(cell) => Err(Error::Data(format!(
            "The column {} cannot be added to {table}, since its field is required and has no default",
            cell.name
        ))),
        None => {
            Ok(Some(format!("ALTER TABLE {table} ADD IF NOT EXISTS {}", parts.join(", ADD IF NOT EXISTS "))))
        }
    }
}

/// Whether an existing row keeps its value, because the record has only a placeholder.
pub fn is_kept(cell: &Cell) -> bool {
    !cell.is_key && values::is_unavailable(&cell.value)
}

type Wanted = fn(&Cell) -> bool;

/// The statement for a row, and the positions of the cells that are its parameters.
pub fn statement(table: &str, row: &Row, settings: &Settings) -> (String, Vec<usize>) {
    let is_update = row.action == Action::Write && settings.insert_mode == InsertMode::Update;
    let used: Vec<usize> =
        (0..row.cells.len()).filter(|&index| !(is_update && is_kept(&row.cells[index]))).collect();
    let list = |separator: &str, wanted: Wanted, item: fn(&str, usize) -> String| {
        let cells = used.iter().map(|&index| &row.cells[index]).zip(1..).filter(|(cell, _)| wanted(cell));
        cells.map(|(cell, number)| item(&column(cell, settings), number)).collect::<Vec<_>>().join(separator)
    };
    let (is_key, is_set): (Wanted, Wanted) = (|cell| cell.is_key, |cell| !cell.is_key && !is_kept(cell));
    let equals = |name: &str, number| format!("{name} = ${number}");
    let condition = list(" AND ", is_key, equals);
    let (names, parameters) = (
        list(", ", |_| true, |name, _| name.to_owned()),
        list(", ", |_| true, |_, number| format!("${number}")),
    );
    let insert = format!("INSERT INTO {table} ({names}) VALUES ({parameters})");
    let sql = match (row.action, settings.insert_mode) {
        (Action::Truncate, _) => format!("TRUNCATE {table}"),
        (Action::Delete, _) => format!("DELETE FROM {table} WHERE {condition}"),
        (Action::Write, InsertMode::Insert) => insert,
        (Action::Write, InsertMode::Update) => match list(", ", is_set, equals) {
            changes if changes.is_empty() => format!("SELECT FROM {table} WHERE {condition}"),
            changes => format!("UPDATE {table} SET {changes} WHERE {condition}"),
        },
        (Action::Write, InsertMode::Upsert) => {
            let changes = list(", ", is_set, |name, _| format!("{name} = EXCLUDED.{name}"));
            let action =
                if changes.is_empty() { "NOTHING".to_owned() } else { format!("UPDATE SET {changes}") };
            format!("{insert} ON CONFLICT ({}) DO {action}", list(", ", is_key, |name, _| name.to_owned()))
        }
    };
    (sql, used)
}
