//! The statement that creates the table of a row, or adds the columns that it lacks.

use std::collections::BTreeMap;

use milena_connect_api::{Error, Result};

use crate::tables::row::{Cell, Row};
use crate::tables::settings::Settings;

/// The most text of the new columns of a table, with their defaults.
const MAX_DEFINITION_BYTES: usize = 1 << 20;

/// The types of the columns of a table, by [`Dialect::stored_name`].
pub type Columns = BTreeMap<String, String>;

/// How a database defines columns.
pub trait Dialect {
    /// What precedes each new column in `ALTER TABLE`.
    const ADD_COLUMN: &'static str;

    /// The name under which [`Columns`] has the column of a field.
    fn stored_name(&self, field: &str) -> String;

    /// The name of the column in a statement.
    fn quoted_name(&self, cell: &Cell) -> String;

    /// The name, type, default and constraint. `None` if no column can hold the field.
    fn column_definition(&self, cell: &Cell) -> Option<String>;
}

/// What makes the table fit the row, if it does not. A table without columns does not exist.
pub fn definition<D: Dialect>(
    dialect: &D,
    table: &str,
    row: &Row,
    columns: &Columns,
    settings: &Settings,
) -> Result<Option<String>> {
    let missing: Vec<&Cell> = row
        .cells
        .iter()
        .filter(|cell| !columns.contains_key(&dialect.stored_name(cell.name)))
        .collect();
    let Some(first) = missing.first() else {
        return Ok(None);
    };

    let mut parts = Vec::new();
    let mut bytes = 0;
    for cell in &missing {
        let Some(part) = dialect.column_definition(cell) else {
            return Err(Error::Data(format!(
                "No column can hold the nested field {}; flatten it or leave it out",
                cell.name
            )));
        };
        bytes += part.len();
        if bytes > MAX_DEFINITION_BYTES {
            let limit = MAX_DEFINITION_BYTES >> 20;
            return Err(Error::Data(format!(
                "The new columns of {table} and their defaults take more than {limit} MiB"
            )));
        }
        parts.push(part);
    }

    let setting = |confluent| settings.flavor.choose(confluent, "schema.evolution=basic");
    if columns.is_empty() {
        if !settings.creates_tables {
            return Err(Error::Data(format!(
                "The table {table} is missing; create it, or set {}",
                setting("auto.create=true")
            )));
        }

        let key: Vec<String> = missing
            .iter()
            .filter(|cell| cell.is_key)
            .map(|cell| dialect.quoted_name(cell))
            .collect();
        if !key.is_empty() {
            parts.push(format!("PRIMARY KEY ({})", key.join(", ")));
        }
        return Ok(Some(format!(
            "CREATE TABLE IF NOT EXISTS {table} ({})",
            parts.join(", ")
        )));
    }

    if !settings.adds_columns {
        return Err(Error::Data(format!(
            "The table {table} has no column {}; add it, or set {}",
            first.name,
            setting("auto.evolve=true")
        )));
    }

    let required = missing
        .iter()
        .find(|cell| !cell.schema.optional && cell.schema.default.is_none());
    if let Some(cell) = required {
        return Err(Error::Data(format!(
            "The column {} cannot be added to {table}, since its field is required and has no \
             default",
            cell.name
        )));
    }

    let add = D::ADD_COLUMN;
    let additions = parts.join(&format!(", {add} "));
    Ok(Some(format!("ALTER TABLE {table} {add} {additions}")))
}
