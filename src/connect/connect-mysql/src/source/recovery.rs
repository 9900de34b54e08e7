//! Finds the tables at a position for which none are stored: that of a new connector, of Debezium,
//! of an earlier release, or of a user.

use milena_connect_api::{Error, Result, Topics};
use milena_runtime::Runtime;

use super::lookahead::Lookahead;
use super::position::Point;
use super::server::Server;
use super::settings::Settings;
use super::{catalog, takeover};
use crate::definition::TableName;
use crate::sql::{Declaration, Tables};

/// The most tables that are read although they are not captured. Such a table matters only if it
/// gets the name of a captured one, or is the model for one.
const MAX_OTHER_TABLES: usize = 1000;

/// Where a position comes from.
#[derive(Clone, Copy, PartialEq)]
pub enum Origin {
    /// It was the end of the log a moment ago, and a later one would be as good.
    Snapshot,
    Debezium,
    Other,
}

pub async fn tables_at(
    runtime: &Runtime,
    server: &mut Server,
    settings: &Settings,
    topics: &dyn Topics,
    point: &Point,
    origin: Origin,
) -> Result<Tables> {
    let mut tables = current_tables(server, settings).await?;
    let mut lookahead = Lookahead::default();
    lookahead.read(runtime, server, settings, point).await?;

    // Today's definition says nothing about a table that has changed since.
    let mut changed: Vec<TableName> = tables
        .0
        .keys()
        .chain(lookahead.tables.keys())
        .cloned()
        .collect();
    changed.retain(|table| lookahead.changes_after(table, point));

    let mut missing = Vec::new();
    for table in &changed {
        tables.set(table, None);
        let is_new = lookahead
            .tables
            .get(table)
            .is_some_and(|outlook| outlook.is_new);
        if !is_new && settings.captures(&table.database, &table.name)? {
            missing.push(table);
        }
    }

    if origin == Origin::Snapshot
        && let Some(table) = missing.first()
    {
        return Err(Error::Retriable(format!(
            "{} has changed while the snapshot began",
            table.id()
        )));
    }

    if origin == Origin::Debezium
        && !changed.is_empty()
        && let Some(history) =
            takeover::history(topics, server.folds_names, settings, point, &lookahead.end).await?
    {
        for table in &changed {
            tables.set(table, history.get(table).cloned());
        }
        for &table in &missing {
            if !history.0.contains_key(table) && lookahead.may_create(table) {
                tables.0.remove(table);
            }
        }
    }

    // Refuse before anything is stored, so that Debezium can still continue from its offset.
    for table in missing {
        if tables.0.get(table) == Some(&None)
            && lookahead.needs_definition(table)
            && !settings.skips_unknown_tables
        {
            return Err(Error::Fatal(format!(
                "{} was altered after {point}, so the columns of its earlier rows are not known. Name Debezium's \
                 history in schema.history.internal.kafka.topic, let Debezium read past that change, or reset \
                 the offsets of the connector and take a snapshot",
                table.id()
            )));
        }
    }
    Ok(tables)
}

async fn current_tables(server: &mut Server, settings: &Settings) -> Result<Tables> {
    let mut tables = Tables::default();
    let mut others = 0;
    for table in catalog::all_tables(&mut server.connection).await? {
        let mut declaration = None;
        if settings.captures(&table.database, &table.name)? {
            declaration = current_table(server, &table).await?;
        } else if others < MAX_OTHER_TABLES && settings.follows(&table)? {
            others += 1;
            declaration = catalog::declaration(&mut server.connection, &table).await?;
            declaration = declaration.filter(|it| doubtful_column(it).is_none());
        }
        tables.set(&table.folded(server.folds_names), declaration);
    }
    Ok(tables)
}

/// Today's declaration of a captured table.
pub async fn current_table(server: &mut Server, table: &TableName) -> Result<Option<Declaration>> {
    let declaration = catalog::declaration(&mut server.connection, table).await?;
    if server.logs_names {
        return Ok(declaration);
    }

    match declaration.as_ref().and_then(doubtful_column) {
        None => Ok(declaration),
        Some(column) => Err(Error::Fatal(format!(
            "A label of {}.{column} has a question mark, which MySQL also shows in place of an emoji. \
             Run: SET PERSIST binlog_row_metadata = 'FULL';",
            table.id()
        ))),
    }
}

/// The catalog has a question mark for each character of a label that needs four bytes in UTF-8.
fn doubtful_column(declaration: &Declaration) -> Option<&str> {
    let mut columns = declaration.columns.iter();
    let doubtful = columns.find(|column| column.labels.iter().any(|label| label.contains('?')))?;
    Some(&doubtful.name)
}
