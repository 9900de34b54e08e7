//! The SQL of the sink. Names are always quoted, and values of records are parameters. Pure.

use milena_connect_api::{Error, Result, Value};
use milena_connect_changes::tables::evolution::{self, Columns, Dialect};
use milena_connect_changes::tables::row::{Action, Cell, Content, Row};
use milena_connect_changes::tables::settings::{InsertMode, Settings};
use postgres_protocol::escape::{escape_identifier, escape_literal};

use super::{cast, values};

/// Postgres cuts longer names.
const MAX_NAME_BYTES: usize = 63;

/// The name that Postgres stores for a field or table.
pub fn stored_name(name: &str, settings: &Settings) -> String {
    let name = &name[..name.floor_char_boundary(MAX_NAME_BYTES)];
    if settings.keeps_case {
        name.to_owned()
    } else {
        name.to_ascii_lowercase()
    }
}

fn column(cell: &Cell, settings: &Settings) -> String {
    escape_identifier(&stored_name(cell.name, settings))
}

/// The quoted name. Of `database.schema.table`, the database is the one of the connection.
pub fn table(row: &Row, settings: &Settings) -> Result<String> {
    let parts: Vec<&str> = row.table.split('.').collect();
    let is_name = |name: &str| !name.is_empty() && !name.contains('\0');
    if parts.len() > 3 || !parts.iter().all(|part| is_name(part)) {
        return Err(Error::Data(format!(
            "{:?} is not the name of a table",
            row.table
        )));
    }

    if let Some(cell) = row.cells.iter().find(|cell| !is_name(cell.name)) {
        return Err(Error::Data(format!(
            "{:?} is not the name of a column",
            cell.name
        )));
    }

    let quoted: Vec<String> = parts[parts.len().saturating_sub(2)..]
        .iter()
        .map(|part| escape_identifier(&stored_name(part, settings)))
        .collect();
    Ok(quoted.join("."))
}

struct Postgres<'a>(&'a Settings);

impl Dialect for Postgres<'_> {
    const ADD_COLUMN: &'static str = "ADD IF NOT EXISTS";

    fn stored_name(&self, field: &str) -> String {
        stored_name(field, self.0)
    }

    fn quoted_name(&self, cell: &Cell) -> String {
        column(cell, self.0)
    }

    fn column_definition(&self, cell: &Cell) -> Option<String> {
        let name = column(cell, self.0);
        let kind = values::column_type(cell.schema, self.0.flavor)?;
        let mut definition = format!("{name} {kind}");

        // DDL has no parameters, so the default is a literal.
        if let Some(default) = &cell.schema.default
            && *default != Value::Null
            && let Some(text) = values::text_in(&self.0.zones, cell.schema, default, &kind)
            && !text.contains('\0')
        {
            definition += &format!(" DEFAULT {}", escape_literal(&text));
        }
        if !cell.schema.optional {
            definition += " NOT NULL";
        }
        Some(definition)
    }
}

/// What makes the table fit the row, if it does not.
pub fn definition(
    table: &str,
    row: &Row,
    columns: &Columns,
    settings: &Settings,
) -> Result<Option<String>> {
    evolution::definition(&Postgres(settings), table, row, columns, settings)
}

/// Whether a new row gets the value of the cell. The placeholder shows that a value is missing, but
/// most types refuse it, even as the parameter of a branch that does not run.
fn is_inserted(cell: &Cell, columns: &Columns, settings: &Settings) -> bool {
    let kinds = [
        "text",
        "character varying",
        "json",
        "jsonb",
        "xml",
        "bytea",
        "integer",
        "bigint",
    ];

    match cell.content {
        Content::Given => true,
        Content::Placeholder => columns
            .get(&stored_name(cell.name, settings))
            .is_some_and(|kind| kinds.contains(&kind.trim_end_matches("[]"))),
        Content::Unavailable => false,
    }
}

/// The pieces of a statement, each with one item for each column that it is about.
#[derive(Default)]
struct Clauses {
    names: Vec<String>,
    parameters: Vec<String>,
    key_names: Vec<String>,
    /// `name = $1` for the columns of the key.
    conditions: Vec<String>,
    /// `name = $1` for the other columns, if the record gives their values.
    assignments: Vec<String>,
    /// `name = EXCLUDED.name` for the same columns.
    conflict_assignments: Vec<String>,
}

/// The statement for a row, and the positions of the cells that are its parameters.
pub fn statement(
    table: &str,
    row: &Row,
    columns: &Columns,
    settings: &Settings,
) -> (String, Vec<usize>) {
    let mut used = Vec::new();
    let mut clauses = Clauses::default();
    for (index, cell) in row.cells.iter().enumerate() {
        let is_given = cell.content == Content::Given;
        let is_used = match settings.insert_mode {
            InsertMode::Update => is_given,
            _ => is_inserted(cell, columns, settings),
        };
        if !is_used {
            continue;
        }
        used.push(index);

        let name = column(cell, settings);
        let target = columns
            .get(&stored_name(cell.name, settings))
            .map_or("", String::as_str);
        let parameter = cast::parameter(used.len(), cell.schema, target);
        if cell.is_key {
            clauses.key_names.push(name.clone());
            clauses.conditions.push(format!("{name} = {parameter}"));
        } else if is_given {
            clauses.assignments.push(format!("{name} = {parameter}"));
            clauses
                .conflict_assignments
                .push(format!("{name} = EXCLUDED.{name}"));
        }
        clauses.names.push(name);
        clauses.parameters.push(parameter);
    }

    let condition = clauses.conditions.join(" AND ");
    let insert = format!("INSERT INTO {table} ({})", clauses.names.join(", "));
    let parameters = clauses.parameters.join(", ");
    let update = |returning: &str| {
        if clauses.assignments.is_empty() {
            return format!("SELECT FROM {table} WHERE {condition}");
        }
        let changes = clauses.assignments.join(", ");
        format!("UPDATE {table} SET {changes} WHERE {condition}{returning}")
    };

    let sql = match (row.action, settings.insert_mode) {
        (Action::Truncate, _) => format!("TRUNCATE {table}"),
        (Action::Delete, _) => format!("DELETE FROM {table} WHERE {condition}"),
        (Action::Write, InsertMode::Insert) if used.is_empty() => {
            format!("INSERT INTO {table} DEFAULT VALUES")
        }
        (Action::Write, InsertMode::Insert) => format!("{insert} VALUES ({parameters})"),
        (Action::Write, InsertMode::Update) => update(""),
        (Action::Write, InsertMode::Upsert) => {
            let changes = clauses.conflict_assignments.join(", ");
            let action = if changes.is_empty() {
                "NOTHING".to_owned()
            } else {
                format!("UPDATE SET {changes}")
            };
            let key = clauses.key_names.join(", ");
            let conflict = format!("ON CONFLICT ({key}) DO {action}");

            if row.cells.iter().all(|cell| cell.content == Content::Given) {
                format!("{insert} VALUES ({parameters}) {conflict}")
            } else {
                // Postgres checks the constraints of a new row before it looks for a conflict.
                let update = update(" RETURNING 1");
                format!(
                    "WITH kept AS ({update}) {insert} SELECT {parameters} \
                     WHERE NOT EXISTS (TABLE kept) {conflict}"
                )
            }
        }
    };
    (sql, used)
}
