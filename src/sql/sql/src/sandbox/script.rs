//! Runs the scripts of a sandbox statement by statement, and deals with the statements of a
//! deployed script that change no stream or table.

use std::sync::Arc;

use milena_client::NewTopic;
use milena_sql_core::ast::{ConnectorKind, Property, Query, Statement};
use milena_sql_core::{Context, Parsed, parse};

use super::{Sandbox, run_now};
use crate::catalogue::define::With;
use crate::error::{Error, Result, refuse};
use crate::plan::Purpose;
use crate::prepare::{check_inputs, rehearse};
use crate::shell::{SCRIPT_DEPTH_MAX, statements};
use crate::source::topic_name;

/// From the path in `RUN SCRIPT` to the text of the script, or to why it cannot be read.
pub(super) type ScriptReader = Box<dyn Fn(&str) -> Result<String, String> + Send + Sync>;

impl Sandbox {
    /// `depth` counts the scripts that have led to this one.
    pub(super) fn run_script(&mut self, script: &str, depth: usize) -> Result<Vec<Vec<String>>> {
        let mut rows = Vec::new();
        // Each statement is parsed in its turn, since another script may define its variables and
        // types.
        for (line, text) in statements(script)? {
            let outcome = self.run_statement(text, depth);
            rows.extend(outcome.map_err(|error| placed(error, script, line, text))?);
        }
        Ok(rows)
    }

    fn run_statement(&mut self, text: &str, depth: usize) -> Result<Vec<Vec<String>>> {
        let context = Context {
            variables: self.session.variables.clone(),
            types: self.catalogue.types.clone(),
        };
        let Some(parsed) = parse(text, &context)?.pop() else {
            return Ok(Vec::new());
        };
        let Statement::RunScript(path) = &parsed.statement else {
            return self.execute(&parsed);
        };

        let Some(read) = &self.script_reader else {
            refuse!(parsed.at; "This sandbox cannot read files.");
        };
        if depth >= SCRIPT_DEPTH_MAX {
            refuse!(parsed.at; "Scripts run each other more than {SCRIPT_DEPTH_MAX} levels deep.");
        }
        let script = match read(path) {
            Ok(script) => script,
            Err(why) => refuse!(parsed.at; "The script cannot be read: {why}."),
        };
        self.run_script(&script, depth + 1)
            .map_err(|error| match error {
                Error::Assertion(why) => Error::Assertion(format!("{path}: {why}")),
                error => Error::new(format!("{path}: {error}")),
            })
    }

    /// A statement that shows something, asserts something about the cluster, or concerns a
    /// connector. It fails where the server would, as far as that can be known here.
    pub(super) fn check(&mut self, parsed: &Parsed) -> Result<()> {
        match &parsed.statement {
            Statement::Query(query) => self.check_query(query)?,
            Statement::Describe { name, .. } => _ = self.catalogue.source(name)?,
            Statement::ExplainQuery(id) => _ = self.catalogue.query(id)?,
            Statement::Explain { statement, text } => match &**statement {
                Statement::Query(query) => self.check_query(query)?,
                statement => {
                    let inner = Parsed {
                        statement: statement.clone(),
                        text: text.clone(),
                        expanded: text.clone(),
                        at: parsed.at,
                    };
                    run_now(rehearse(
                        &*self.memory,
                        &self.catalogue,
                        &inner,
                        &self.properties(),
                    ))?;
                }
            },
            Statement::CreateConnector { kind, .. } => {
                self.has_source_connector |= *kind == ConnectorKind::Source
            }
            Statement::AssertTopic {
                exists,
                topic,
                properties,
                ..
            } => self.assert_topic(*exists, topic, properties)?,
            Statement::AssertSchema {
                exists,
                subject,
                id,
                ..
            } => {
                let is_found = self.memory.has_schema(subject.as_deref(), *id);
                let may_come_from_connector = *exists && self.has_source_connector;
                if is_found != *exists && !may_come_from_connector {
                    let fact = if is_found { "exists" } else { "does not exist" };
                    return Err(Error::Assertion(format!("The schema {fact}.")));
                }
            }
            Statement::Show(_)
            | Statement::DescribeAll { .. }
            | Statement::DescribeFunction(_)
            | Statement::DescribeConnector(_)
            | Statement::DropConnector { .. }
            | Statement::Print { .. } => {}
            _ => {
                refuse!(
                    parsed.at;
                    "This statement needs a cluster, so it cannot stand in a test file."
                )
            }
        }

        Ok(())
    }

    fn check_query(&self, query: &Query) -> Result<()> {
        // Any other name may be a topic of the cluster.
        if crate::catalogue::inputs(query)
            .all(|name| self.catalogue.sources.contains_key(&name.text))
        {
            let purpose = if query.emit.is_some() {
                Purpose::Push
            } else {
                Purpose::Scan
            };
            let plan = Arc::new(self.catalogue.plan(query, purpose)?);
            run_now(check_inputs(&plan, &self.surroundings))?;
        }

        Ok(())
    }

    fn assert_topic(&self, exists: bool, topic: &str, properties: &[Property]) -> Result<()> {
        let with = With::new(properties, "PARTITIONS REPLICAS")?;
        let partitions = with.number::<i32>("PARTITIONS", 1)?;
        let replicas = with.number::<i16>("REPLICAS", 1)?;
        let services = &*self.surroundings.services;

        let problem = match run_now(services.topic(&topic_name(topic)?))? {
            // No connector runs here, so the script is taken at its word.
            None if exists && self.has_source_connector => {
                let new = NewTopic::new(topic, partitions.unwrap_or(1), replicas.unwrap_or(1));
                return run_now(services.create_topic(new));
            }
            None if exists => "does not exist".to_owned(),
            Some(_) if !exists => "exists".to_owned(),
            Some((has_partitions, has_replicas))
                if partitions.is_some_and(|wanted| wanted != has_partitions)
                    || replicas.is_some_and(|wanted| wanted != has_replicas) =>
            {
                format!("has {has_partitions} partitions and {has_replicas} replicas")
            }
            _ => return Ok(()),
        };
        Err(Error::Assertion(format!("Topic {topic} {problem}.")))
    }
}

/// Gives the error of the statement `text`, which starts on `line`, its place in `script`.
fn placed(error: Error, script: &str, line: usize, text: &str) -> Error {
    match error {
        Error::Assertion(why) => Error::Assertion(format!("line {line}: {why}")),
        Error::Statement(mut error) if error.at.line > 0 => {
            // Only the first line of a statement can start in the middle of a line. `text` is a
            // slice of `script`.
            if error.at.line == 1 {
                let before = &script[..text.as_ptr().addr() - script.as_ptr().addr()];
                error.at.column += before
                    .chars()
                    .rev()
                    .take_while(|character| *character != '\n')
                    .count() as u32;
            }

            error.at.line += line as u32 - 1;
            Error::Statement(error)
        }
        error => error,
    }
}
