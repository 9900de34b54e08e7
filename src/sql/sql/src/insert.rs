//! The record for the values of an `INSERT`. Pure.

use bytes::Bytes;
use milena_sql_core::ast::{self, ColumnRole, SourceKind};
use milena_sql_core::{Env, SqlError, SqlType, Value, constant};
use milena_sql_formats::json_read::Parser;

use crate::error::{Error, Result, refuse};
use crate::plan::{Row, RowWriter};
use crate::source::{Source, slot};

/// The slot and the type of `ROWTIME` or of a column.
fn slot_type<'a>(source: &'a Source, name: &str) -> Option<(usize, &'a SqlType)> {
    if name == "ROWTIME" {
        return Some((slot::ROWTIME, &SqlType::BigInt));
    }
    let slot = source.slot(name)?;
    Some((slot, &source.columns[slot - source.first_slot()].ty))
}

/// The slots that the statement gives values, with those.
pub fn listed(source: &Source, row: &ast::Row, env: &Env) -> Result<Vec<(usize, Value)>> {
    let names = if row.columns.is_empty() {
        source
            .columns
            .iter()
            .map(|column| ast::Name::exact(&column.name))
            .collect()
    } else {
        row.columns.clone()
    };
    if row.values.len() != names.len() {
        refuse!(
            row.target.at;
            "Expected a value for each of the {} columns, but got {}.",
            names.len(),
            row.values.len()
        );
    }

    let mut values: Vec<(usize, Value)> = Vec::new();
    for (name, expr) in names.iter().zip(&row.values) {
        let found = match name.text.as_str() {
            "WINDOWSTART" if source.window.is_some() => Some((slot::WINDOWSTART, &SqlType::BigInt)),
            "WINDOWEND" if source.window.is_some() => Some((slot::WINDOWEND, &SqlType::BigInt)),
            other => slot_type(source, other),
        };
        let Some((slot, ty)) = found else {
            let message = format!("Column name {} does not exist.", name.text);
            let known = source.columns.iter().map(|column| column.name.as_str());
            return Err(SqlError::new(name.at, message)
                .suggest(&name.text, known)
                .into());
        };

        if values.iter().any(|(other, _)| *other == slot) {
            refuse!(name.at; "The column {} is listed twice.", name.text);
        }

        values.push((slot, constant(expr, ty, env)?));
    }

    Ok(values)
}

/// The same for a JSON object, whose names may have any case.
pub fn from_json(source: &Source, json: &[u8]) -> Result<Vec<(usize, Value)>> {
    let mut parser = Parser::new(json);
    let mut values = Vec::new();
    let parsed = parser.object(|parser, name| {
        let name = String::from_utf8_lossy(name);
        let found = slot_type(source, name.trim_matches(['`', '"']))
            .or_else(|| slot_type(source, &name.to_ascii_uppercase()));
        let (slot, ty) = found.ok_or_else(|| format!("the column {name} does not exist"))?;
        let value = parser.value(ty).map_err(|why| format!("{name}: {why}"))?;
        values.push((slot, value));
        Ok(())
    });

    parsed
        .and_then(|()| parser.end())
        .map_err(|why| Error::new(format!("Invalid row: {why}.")))?;
    Ok(values)
}

/// The key, the value, and the time if it is given.
pub fn record(
    source: &Source,
    writer: &RowWriter,
    values: Vec<(usize, Value)>,
) -> Result<([Option<Bytes>; 2], Option<i64>)> {
    let mut row = vec![Value::Null; source.width()];
    for (slot, value) in values {
        row[slot] = value;
    }
    let keys = source.slots(ColumnRole::Key);

    if source.window.is_some() {
        refuse!("Cannot insert values into the windowed {}.", source.name);
    } else if source.kind == SourceKind::Table && keys.iter().all(|slot| row[*slot].is_null()) {
        refuse!(
            "A value for the primary key of {} is required.",
            source.name
        );
    } else if row[slot::ROWTIME].as_i64().is_some_and(|time| time < 0) {
        refuse!("ROWTIME cannot be negative.");
    }

    let columns = Row::from_iter(
        keys.into_iter()
            .chain(source.slots(ColumnRole::Value))
            .map(|slot| row[slot].clone()),
    );
    let parts = writer
        .write(&columns)
        .map_err(|why| Error::new(format!("Failed to insert values: {why}.")))?;
    Ok((parts, row[slot::ROWTIME].as_i64()))
}
