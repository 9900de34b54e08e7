//! Headless mode: the statements come from a file, and clients can send none.
//!
//! The file is applied at every start, through the command topic like other statements. So a query
//! keeps its id, its offsets and its state, and an edit of the file meets the same checks as
//! `CREATE OR REPLACE`.

use std::collections::BTreeSet;

use milena_access::Caller;
use milena_sql_core::ast::{CreateSource, Statement};
use milena_sql_core::{Context, Parsed, parse};

use super::Server;
use crate::catalogue::{Catalogue, Command};
use crate::error::{Error, Result, refuse};
use crate::prepare::rehearse;
use crate::settings::{QueriesFile, Session};
use crate::source::Source;

/// `parsed` with another statement, which is also what the log gets.
fn rewritten(parsed: &Parsed, statement: Statement) -> Parsed {
    let expanded = format!("{};", statement.to_string().trim_end_matches(';'));
    Parsed {
        statement,
        expanded,
        ..parsed.clone()
    }
}

fn reads_the_same_records(old: &Source, new: &Source) -> bool {
    old.kind == new.kind
        && old.topic == new.topic
        && old.key == new.key
        && old.value == new.value
        && old.window == new.window
        && old.timestamp == new.timestamp
}

impl Server {
    /// Makes the catalogue agree with `file`. It can be repeated after any failure.
    pub(super) async fn apply_file(&self, file: &QueriesFile) -> Result<()> {
        let mut session = Session {
            is_queries_file: true,
            ..Session::default()
        };
        let mut wanted = BTreeSet::new();
        for parsed in &file.statements {
            let place = format!("{}, the statement in line {}", file.path, parsed.at.line);
            let query = self.apply_statement(parsed, &mut session).await;
            wanted.extend(query.map_err(|error| error.within(&place))?);
            for warning in session.take_warnings() {
                tracing::warn!("{place}: {warning}");
            }
        }

        let catalogue = self.log.catch_up().await?;
        for query in catalogue.queries.values() {
            if !query.command.is_from_file || wanted.contains(&query.id) {
                continue;
            }

            tracing::warn!(
                "the query {} is terminated, since {} no longer has it",
                query.id,
                file.path
            );

            let command = Command {
                statement: format!("TERMINATE `{}`;", query.id),
                ..Command::default()
            };

            let id = format!("terminate/{}/execute", query.id);
            match self.log.append(&self.producer, &id, &command).await {
                // Another server with the same file was faster.
                Ok(_) | Err(Error::Statement(_)) => {}
                Err(error) => return Err(error),
            }

            if let Err(error) = self.clean_up(&self.application_id(query)).await {
                tracing::warn!(
                    "the group, internal topics or files of {} remain: {error}",
                    query.id
                );
            }
        }
        Ok(())
    }

    /// Returns the id of the statement's query, if it has one.
    async fn apply_statement(
        &self,
        parsed: &Parsed,
        session: &mut Session,
    ) -> Result<Option<String>> {
        let before = self.log.catch_up().await?;
        let Some(missing) = self.missing_change(parsed, &before, session).await? else {
            return Ok(query_of(parsed, &before));
        };

        if let Err(error) = self.execute(&missing, session, &Caller::default()).await {
            // Servers that start together all try the statement, and it fails for those that come
            // second.
            let is_change = crate::catalogue::command_id(&parsed.statement).is_some();
            let latest = self.log.catch_up().await?;
            if !is_change
                || self
                    .missing_change(parsed, &latest, session)
                    .await?
                    .is_some()
            {
                return Err(error);
            }
            milena_probe::reachable!("another SQL server applies a statement of the file first");
        }
        Ok(query_of(parsed, &self.log.catalogue()))
    }

    /// What must be executed so that `catalogue` has what `parsed` says. `None` if it has that
    /// already.
    async fn missing_change(
        &self,
        parsed: &Parsed,
        catalogue: &Catalogue,
        session: &Session,
    ) -> Result<Option<Parsed>> {
        Ok(match &parsed.statement {
            Statement::CreateSource(create)
                if catalogue.sources.contains_key(&create.name.text) =>
            {
                self.changed_source(parsed, create, catalogue, session)
                    .await?
            }
            Statement::CreateAs(create) => {
                // One spelling, whether it creates the query or replaces it.
                let mut create = create.clone();
                create.or_replace = true;
                create.if_not_exists = false;
                let running = catalogue
                    .writers(&create.name.text)
                    .find(|query| !query.is_insert)
                    .cloned();
                let replacement = rewritten(parsed, Statement::CreateAs(create));
                let is_same = running.is_some_and(|query| {
                    query.command.statement == replacement.expanded
                        && query.command.properties == self.properties(catalogue, session)
                });
                (!is_same).then_some(replacement)
            }
            Statement::InsertInto { .. } if query_of(parsed, catalogue).is_some() => None,
            Statement::CreateType { name, ty, .. }
                if catalogue.types.get(&name.text) == Some(ty) =>
            {
                None
            }
            _ => Some(parsed.clone()),
        })
    }

    /// The statement that replaces an existing stream or table, unless that is as `create` says.
    async fn changed_source(
        &self,
        parsed: &Parsed,
        create: &CreateSource,
        catalogue: &Catalogue,
        session: &Session,
    ) -> Result<Option<Parsed>> {
        // The statement is tried as if the name were free, to learn what it would define.
        let mut without = catalogue.clone();
        let old = catalogue.source(&create.name)?;
        without.sources.remove(&old.name);
        let properties = self.properties(catalogue, session);
        let (_, after) = rehearse(&*self.cluster, &without, parsed, &properties).await?;
        let new = after.source(&create.name)?;

        // A newer schema in the registry may have dropped or moved a field. The stored rows of
        // queries have the old columns, and an unchanged file must still start.
        let is_from_registry = new.columns.len() > create.columns.len();
        let can_add_columns = new.columns.starts_with(&old.columns) && !old.is_read_only;
        let keeps_columns = new.columns == old.columns || (is_from_registry && !can_add_columns);
        if reads_the_same_records(&old, &new) && keeps_columns {
            return Ok(None);
        }
        if create.read_only {
            refuse!(
                create.name.at;
                "{} exists with another definition, and a SOURCE cannot be replaced.",
                old.name
            );
        }

        let replacement = CreateSource {
            or_replace: true,
            if_not_exists: false,
            ..create.clone()
        };
        Ok(Some(rewritten(
            parsed,
            Statement::CreateSource(replacement),
        )))
    }
}

/// The id of the query in `catalogue` that a statement of the file stands for.
fn query_of(parsed: &Parsed, catalogue: &Catalogue) -> Option<String> {
    let query = match &parsed.statement {
        Statement::CreateAs(create) => catalogue
            .writers(&create.name.text)
            .find(|query| !query.is_insert),
        Statement::InsertInto { target, .. } => {
            // A client may have sent the same statement earlier, in another spelling.
            let context = Context {
                types: catalogue.types.clone(),
                ..Context::default()
            };
            let printed =
                |text: &str| Some(parse(text, &context).ok()?.pop()?.statement.to_string());
            let wanted = Some(parsed.statement.to_string());
            catalogue
                .writers(&target.text)
                .find(|query| printed(&query.command.statement) == wanted)
        }
        _ => None,
    };
    query.map(|query| query.id.clone())
}
