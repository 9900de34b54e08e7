//! Finds the definition that a table had where the log describes its rows.

use milena_connect_api::{Error, Result};
use milena_runtime::Runtime;

use super::changes::Changes;
use super::lookahead::Lookahead;
use super::server::Server;
use super::settings::Settings;
use super::{catalog, defaults};
use crate::binlog::{RowFormat, TableMap};
use crate::definition::Definition;

/// `None` if the rows are to be skipped.
pub async fn resolve(
    runtime: &Runtime,
    server: &mut Server,
    settings: &Settings,
    lookahead: &mut Lookahead,
    changes: &mut Changes,
    map: &TableMap<'_>,
) -> Result<Option<(Definition, RowFormat)>> {
    for collation in map.collations()? {
        server
            .charsets
            .load(&mut server.connection, collation)
            .await?;
    }
    let mut description = map.describe(&server.charsets)?;
    let table = server.name_of(map);
    let point = changes.point();

    // The table was not followed, or a session has altered it without the log.
    let mut in_catalog = None;
    if !changes
        .tables
        .get(&table)
        .is_some_and(|known| description.fits(known))
    {
        let current = catalog::declaration(&mut server.connection, &table).await?;
        let listed = catalog::definition(&mut server.connection, &table).await?;
        lookahead
            .read(runtime, server, settings, &changes.position.point())
            .await?;

        let is_unchanged = !lookahead.changes_after(&table, &point);
        in_catalog = is_unchanged.then_some(listed);
        let usable = current.filter(|current| is_unchanged && description.fits(current));
        changes.has_new_tables |= changes.tables.set(&table, usable);
    }

    match (changes.tables.get(&table), in_catalog) {
        (Some(declaration), _) => {
            description.complete(declaration);
            defaults::evaluate(
                &mut server.connection,
                &mut description.definition,
                declaration,
            )
            .await?;
        }
        // A user with rights to single columns sees those in the catalog, but no declaration.
        (None, Some(listed)) if description.has_names => {
            description.definition.complete_from(&listed)
        }
        _ if description.has_names => {
            tracing::warn!(
                "The defaults that {} had at {point} are not known, so its schema has none",
                table.id()
            );
        }
        _ => {
            let problem = format!(
                "The columns that {} had at {point} are not known: it was altered since then, or the user may not read it",
                table.id()
            );
            if !settings.skips_unknown_tables {
                return Err(Error::Fatal(format!(
                    "{problem}. Reset the offsets of the connector. With binlog_row_metadata = 'FULL', the log names all columns"
                )));
            }
            tracing::warn!("{problem}. Its rows are skipped.");
            return Ok(None);
        }
    }

    Ok(Some((description.definition, description.format)))
}
