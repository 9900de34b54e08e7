//! The streams, tables, types and persistent queries. Pure: applying the same commands gives every
//! server the same catalogue, and the same verdict on each command.

mod command;
pub mod define;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use command::{Command, command_id};
use milena_sql_core::ast::{
    ColumnDefinition, ColumnRole, CreateAs, Name, Property, Query, SourceKind, Statement,
};
use milena_sql_core::{Context, SqlError, SqlType, common_type, parse};

use crate::error::{Result, refuse};
use crate::plan::{KeyComparison, Plan, Purpose};
use crate::settings::Properties;
use crate::source::{Source, SourceColumn, kind_name};

const QUERY_ID_MAX: usize = 120;

/// A persistent query.
#[derive(Clone)]
pub struct Persistent {
    pub id: String,
    /// The place of its command in the log. It changes when the query is replaced.
    pub sequence: i64,
    pub command: Command,
    pub plan: Arc<Plan>,
    pub sink: Arc<Source>,
    /// `INSERT INTO`, as opposed to the query that created its sink.
    pub is_insert: bool,
    pub is_paused: bool,
}

/// What a command did.
#[derive(Clone, Debug, Default)]
pub struct Applied {
    pub message: String,
    pub query_id: Option<String>,
    /// `IF NOT EXISTS` or `IF EXISTS` made it do nothing.
    pub is_skipped: bool,
}

/// What a statement does to a persistent query.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Control {
    Terminate,
    Pause,
    Resume,
}

fn done(message: impl Into<String>) -> Result<Applied> {
    Ok(Applied {
        message: message.into(),
        ..Applied::default()
    })
}

fn skipped(message: String) -> Result<Applied> {
    Ok(Applied {
        message,
        query_id: None,
        is_skipped: true,
    })
}

/// The names of what `query` reads.
pub fn inputs(query: &Query) -> impl Iterator<Item = &Name> {
    [&query.from]
        .into_iter()
        .chain(query.joins.iter().map(|join| &join.right))
        .map(|relation| &relation.name)
}

fn title(kind: SourceKind) -> &'static str {
    if kind == SourceKind::Stream {
        "Stream"
    } else {
        "Table"
    }
}

/// Whether the column `to` of a sink takes the column `from` of a query.
fn fits(from: &SourceColumn, to: &SourceColumn) -> bool {
    let is_integer_to_decimal = matches!(
        (&from.ty, &to.ty),
        (SqlType::Int | SqlType::BigInt, SqlType::Decimal { .. })
    );
    let widens = common_type(&from.ty, &to.ty).as_ref() == Some(&to.ty);
    from.name == to.name && from.role == to.role && (is_integer_to_decimal || widens)
}

/// The columns as messages show them.
fn schema_text(columns: &[SourceColumn]) -> String {
    let mut texts = Vec::new();
    for SourceColumn { name, ty, role } in columns {
        let key = if *role == ColumnRole::Key { " KEY" } else { "" };
        texts.push(format!("`{name}` {ty}{key}"));
    }
    texts.join(", ")
}

fn is_query_id_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

#[derive(Clone, Default)]
pub struct Catalogue {
    pub sources: BTreeMap<String, Arc<Source>>,
    pub types: BTreeMap<String, SqlType>,
    pub queries: BTreeMap<String, Arc<Persistent>>,
    /// What `ALTER SYSTEM` has set.
    pub system: Properties,
}

impl Catalogue {
    pub fn source(&self, name: &Name) -> Result<Arc<Source>> {
        self.sources.get(&name.text).cloned().ok_or_else(|| {
            let error = SqlError::new(name.at, format!("{} does not exist.", name.text));
            error
                .suggest(&name.text, self.sources.keys().map(String::as_str))
                .into()
        })
    }

    fn source_of_kind(&self, name: &Name, kind: SourceKind) -> Result<Arc<Source>> {
        let source = self.source(name)?;
        if source.kind != kind {
            refuse!(
                name.at;
                "{} is a {}, not a {}.",
                name.text,
                kind_name(source.kind),
                kind_name(kind)
            );
        }
        Ok(source)
    }

    pub fn query(&self, name: &Name) -> Result<Arc<Persistent>> {
        let found = self
            .queries
            .get(&name.text)
            .or_else(|| self.queries.get(&name.text.to_uppercase()));
        found.cloned().ok_or_else(|| {
            let error = SqlError::new(name.at, format!("Unknown queryId: {}.", name.text));
            error
                .suggest(&name.text, self.queries.keys().map(String::as_str))
                .into()
        })
    }

    pub fn plan(&self, query: &Query, purpose: Purpose) -> Result<Plan> {
        let sources = inputs(query)
            .map(|name| self.source(name))
            .collect::<Result<_>>()?;
        Plan::new(query, sources, purpose)
    }

    fn persistent_plan(&self, query: &Query, comparison: KeyComparison) -> Result<Plan> {
        let sources = inputs(query)
            .map(|name| self.source(name))
            .collect::<Result<_>>()?;
        Plan::comparing(query, sources, Purpose::Persistent, comparison)
    }

    pub fn readers<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Arc<Persistent>> {
        self.queries.values().filter(move |query| {
            query
                .plan
                .inputs
                .iter()
                .any(|input| input.source.name == name)
        })
    }

    pub fn writers<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Arc<Persistent>> {
        self.queries
            .values()
            .filter(move |query| query.sink.name == name)
    }

    /// The topics behind the sources and queries that `statement` names; an empty text for a name
    /// that is unknown. The log stores the result, so it must stay the same in later releases.
    pub fn topics_of(&self, statement: &Statement) -> Vec<String> {
        let names: Vec<&Name> = match statement {
            Statement::CreateSource(create) => {
                Vec::from_iter(create.or_replace.then_some(&create.name))
            }
            Statement::CreateAs(create) => inputs(&create.query)
                .chain(create.or_replace.then_some(&create.name))
                .collect(),
            Statement::InsertInto { target, query, .. } => inputs(query).chain([target]).collect(),
            Statement::DropSource { name, .. } | Statement::AlterSource { name, .. } => vec![name],
            Statement::Terminate(Some(id))
            | Statement::Pause(Some(id))
            | Statement::Resume(Some(id)) => {
                let Ok(query) = self.query(id) else {
                    return Vec::new();
                };

                let sources = query
                    .plan
                    .inputs
                    .iter()
                    .map(|input| &input.source)
                    .chain([&query.sink]);
                return sources.map(|source| source.topic.to_string()).collect();
            }
            _ => Vec::new(),
        };

        let topic = |name: &Name| {
            self.sources
                .get(&name.text)
                .map(|source| source.topic.to_string())
        };
        names
            .into_iter()
            .map(|name| topic(name).unwrap_or_default())
            .collect()
    }

    /// Applies the entry of the log at `sequence`. After an error nothing has changed.
    pub fn replay(&mut self, command: &Command, sequence: i64) -> Result<Applied> {
        let context = Context {
            types: self.types.clone(),
            ..Context::default()
        };

        let [parsed] = &parse(&command.statement, &context)?[..] else {
            refuse!("A command must have one statement.");
        };

        // Permissions were checked before the append, and an entry in between may have given a name
        // another topic.
        if let Some(checked) = &command.checked_topics
            && *checked != self.topics_of(&parsed.statement)
        {
            refuse!(
                "Another statement has just changed what this one names. Please send it again."
            );
        }

        self.apply(&parsed.statement, command, sequence)
    }

    /// The same, for the parsed statement of `command`.
    pub fn apply(
        &mut self,
        statement: &Statement,
        command: &Command,
        sequence: i64,
    ) -> Result<Applied> {
        match statement {
            Statement::CreateSource(create) => {
                if let Some(skip) =
                    self.skip_existing(&create.name, create.if_not_exists, create.or_replace)
                {
                    return skip;
                }

                let source = define::declared(create, &command.statement, &command.properties)?;
                source.check()?;
                self.check_upgrade(&source)?;
                self.sources.insert(source.name.clone(), Arc::new(source));
                done(format!("{} created", title(create.kind)))
            }
            Statement::CreateAs(create) => self.create_as(create, command, sequence),
            Statement::InsertInto {
                target,
                properties,
                query,
            } => self.insert_into(target, properties, query, command, sequence),
            Statement::DropSource {
                name,
                if_exists: true,
                ..
            } if !self.sources.contains_key(&name.text) => {
                skipped(format!("Source {name} does not exist."))
            }
            Statement::DropSource {
                kind,
                name,
                delete_topic,
                ..
            } => self.drop_source(*kind, name, *delete_topic),
            Statement::AlterSource {
                kind,
                name,
                columns,
            } => self.alter(*kind, name, columns),
            Statement::CreateType {
                name,
                if_not_exists,
                ..
            } if self.types.contains_key(&name.text) => {
                let message = format!(
                    "Cannot register custom type '{}': a type with that name already exists.",
                    name.text
                );

                if *if_not_exists {
                    skipped(message)
                } else {
                    refuse!(name.at; "{message}")
                }
            }
            Statement::CreateType { name, ty, .. } => {
                self.types.insert(name.text.clone(), ty.clone());
                done(format!(
                    "Registered custom type with name '{}' and SQL type {ty}",
                    name.text
                ))
            }
            Statement::DropType { name, if_exists } => match self.types.remove(&name.text) {
                Some(_) => done(format!("Dropped type '{}'", name.text)),
                None if *if_exists => skipped(format!("Type '{}' does not exist", name.text)),
                None => refuse!(name.at; "Type {} does not exist.", name.text),
            },
            Statement::Terminate(query) => self.control(query.as_ref(), Control::Terminate),
            Statement::Pause(query) => self.control(query.as_ref(), Control::Pause),
            Statement::Resume(query) => self.control(query.as_ref(), Control::Resume),
            Statement::AlterSystem { name, value } => {
                self.system
                    .insert(crate::settings::check_property(name, value)?, value.clone());
                done(format!("System property {name} was set to {value}."))
            }
            _ => refuse!("This statement does not belong in the command topic."),
        }
    }

    /// The outcome of a `CREATE` whose name is taken and must not be replaced: it is skipped or
    /// refused. `None` if it goes ahead.
    pub fn skip_existing(
        &self,
        name: &Name,
        if_not_exists: bool,
        or_replace: bool,
    ) -> Option<Result<Applied>> {
        if or_replace {
            return None;
        }

        let existing = self.sources.get(&name.text)?;
        let kind = title(existing.kind).to_lowercase();
        let message = format!(
            "Cannot add '{}': A {kind} with the same name already exists.",
            name.text
        );
        Some(if if_not_exists {
            skipped(message)
        } else {
            Err(SqlError::new(name.at, message).into())
        })
    }

    /// Queries and clients rely on what a source has, so a replacement may only add value columns.
    fn check_upgrade(&self, new: &Source) -> Result<()> {
        let Some(old) = self.sources.get(&new.name) else {
            return Ok(());
        };

        let same_topic =
            old.kind == new.kind && old.topic == new.topic && old.timestamp == new.timestamp;
        let same_formats = old.key.format == new.key.format
            && old.value.format == new.value.format
            && old.window == new.window
            && old.value_part().is_bare() == new.value_part().is_bare();
        let keeps_columns =
            old.key_part().fields == new.key_part().fields && new.columns.starts_with(&old.columns);

        let problem = if old.is_read_only || new.is_read_only {
            "a SOURCE stream or table cannot be replaced"
        } else if !same_topic {
            "its kind, topic and timestamp column must stay the same"
        } else if !same_formats {
            "its formats and window must stay the same"
        } else if !keeps_columns {
            "columns can only be added at the end, and not to the key"
        } else {
            return Ok(());
        };
        refuse!("Cannot upgrade data source {}: {problem}.", new.name)
    }

    fn create_as(
        &mut self,
        create: &CreateAs,
        command: &Command,
        sequence: i64,
    ) -> Result<Applied> {
        if let Some(skip) =
            self.skip_existing(&create.name, create.if_not_exists, create.or_replace)
        {
            return skip;
        }

        // A replacement goes on with the topics and stores of the old query.
        let replaced = self
            .writers(&create.name.text)
            .find(|query| !query.is_insert);
        let key_comparison =
            replaced.map_or(command.key_comparison, |old| old.command.key_comparison);
        let mut command = Command {
            key_comparison,
            ..command.clone()
        };

        let plan = self.persistent_plan(&create.query, key_comparison)?;
        let sink = Arc::new(define::derived(
            create,
            &plan,
            &command.statement,
            &command.properties,
        )?);
        self.check_upgrade(&sink)?;

        let prefix = if create.kind == SourceKind::Stream {
            "CSAS"
        } else {
            "CTAS"
        };

        let id = match replaced {
            Some(old) if old.plan.state != plan.state => refuse!(
                "Cannot replace the query {}: its sources, joins, window, GROUP BY and aggregates \
                 must stay the same.",
                old.id
            ),
            Some(old) => {
                command.start_offsets.clone_from(&old.command.start_offsets);
                command
                    .foreign_query_id
                    .clone_from(&old.command.foreign_query_id);
                old.id.clone()
            }
            None => {
                let kept = sink
                    .name
                    .chars()
                    .filter(|&character| is_query_id_character(character))
                    .take(QUERY_ID_MAX);
                let generated_id = format!(
                    "{prefix}_{}_{sequence}",
                    String::from_iter(kept).to_uppercase()
                );
                command.foreign_query_id.clone().unwrap_or(generated_id)
            }
        };

        let query = Persistent {
            id,
            sequence,
            command,
            plan: Arc::new(plan),
            sink: sink.clone(),
            is_insert: false,
            is_paused: false,
        };
        let applied = self.add_query(query)?;
        self.sources.insert(sink.name.clone(), sink);
        Ok(applied)
    }

    fn insert_into(
        &mut self,
        target: &Name,
        properties: &[Property],
        query: &Query,
        command: &Command,
        sequence: i64,
    ) -> Result<Applied> {
        let sink = self.writable(target)?;
        let plan = Arc::new(self.plan(query, Purpose::Persistent)?);

        // Servers that start together with one queries file may all append the statement.
        if command.is_from_file
            && self
                .writers(&sink.name)
                .any(|old| old.command.statement == command.statement)
        {
            return skipped("The query runs already.".to_owned());
        }

        if sink.kind != SourceKind::Stream || plan.kind != SourceKind::Stream {
            refuse!(target.at; "INSERT INTO can only insert a stream into a stream.");
        }

        let mut wanted = sink.columns.clone();
        wanted.sort_by_key(|column| column.role != ColumnRole::Key);
        let given = plan.sink_columns()?;
        let is_compatible = given.len() == wanted.len()
            && given.iter().zip(&wanted).all(|(from, to)| fits(from, to))
            && plan.window == sink.window;
        if !is_compatible {
            refuse!(
                target.at;
                "Incompatible schema between results and sink. Result schema is {}. Sink schema \
                 is {}.",
                schema_text(&given),
                schema_text(&wanted)
            );
        }

        let chosen = define::With::new(properties, "QUERY_ID")?
            .text("QUERY_ID")
            .map(|id| id.to_uppercase());
        let id = command
            .foreign_query_id
            .clone()
            .or(chosen)
            .unwrap_or_else(|| format!("INSERTQUERY_{sequence}"));

        let is_valid =
            (1..=QUERY_ID_MAX).contains(&id.len()) && id.chars().all(is_query_id_character);
        let is_reserved = ["CSAS_", "CTAS_", "TRANSIENT_"]
            .iter()
            .any(|prefix| id.starts_with(prefix));
        if !is_valid || is_reserved || self.queries.contains_key(&id) {
            refuse!(
                "Query ID '{id}' exists already, is reserved, or is not made of up to 120 \
                 letters, digits and '_'."
            );
        }

        self.add_query(Persistent {
            id,
            sequence,
            command: command.clone(),
            // This plan has the same columns as the first, but may have other internal topics.
            plan: Arc::new(self.persistent_plan(query, command.key_comparison)?),
            sink,
            is_insert: true,
            is_paused: false,
        })
    }

    fn add_query(&mut self, query: Persistent) -> Result<Applied> {
        let inputs = &query.plan.inputs;
        if inputs
            .iter()
            .any(|input| input.source.topic == query.sink.topic)
        {
            refuse!(
                "The query would read what it writes to the topic {}, without end.",
                query.sink.topic
            );
        }

        let id = query.id.clone();
        self.queries.insert(id.clone(), Arc::new(query));
        Ok(Applied {
            message: format!("Created query with ID {id}"),
            query_id: Some(id),
            is_skipped: false,
        })
    }

    /// The target of an `INSERT`.
    pub fn writable(&self, name: &Name) -> Result<Arc<Source>> {
        let source = self.source(name)?;
        let has_headers = source
            .columns
            .iter()
            .any(|column| matches!(column.role, ColumnRole::Headers | ColumnRole::Header(_)));

        if source.is_read_only {
            refuse!(
                name.at;
                "Cannot insert into the read-only {} {}.",
                title(source.kind).to_lowercase(),
                name.text
            );
        } else if crate::settings::is_internal(source.topic.as_str()) {
            refuse!(name.at; "Cannot insert into the read-only topic {}.", source.topic);
        } else if has_headers {
            refuse!(name.at; "Cannot insert into {} because it has header columns.", name.text);
        }

        Ok(source)
    }

    fn drop_source(
        &mut self,
        kind: SourceKind,
        name: &Name,
        delete_topic: bool,
    ) -> Result<Applied> {
        let source = self.source_of_kind(name, kind)?;
        let inserts = self.writers(&name.text).filter(|query| query.is_insert);
        let users = Vec::from_iter(
            self.readers(&name.text)
                .chain(inserts)
                .map(|query| query.id.as_str()),
        );
        let sharing = self
            .sources
            .values()
            .find(|other| other.topic == source.topic && other.name != source.name);

        if !users.is_empty() {
            refuse!(
                name.at;
                "Cannot drop {}. These queries read or write it: [{}]. Terminate them first.",
                name.text,
                users.join(", ")
            );
        } else if delete_topic
            && (source.is_read_only || crate::settings::is_internal(source.topic.as_str()))
        {
            refuse!(name.at; "Cannot delete the topic of the read-only source {}.", name.text);
        } else if delete_topic && let Some(other) = sharing {
            refuse!(
                name.at;
                "Refusing to delete the topic {}, since {} uses it too.",
                source.topic,
                other.name
            );
        }

        self.queries.retain(|_, query| query.sink.name != name.text);
        self.sources.remove(&name.text);
        done(format!(
            "Source `{}` (topic: {}) was dropped.",
            name.text, source.topic
        ))
    }

    fn alter(
        &mut self,
        kind: SourceKind,
        name: &Name,
        columns: &[ColumnDefinition],
    ) -> Result<Applied> {
        let mut source = Source::clone(&*self.source_of_kind(name, kind)?);
        if self.writers(&name.text).any(|query| !query.is_insert) {
            refuse!(
                name.at;
                "ALTER is not supported for what a query fills. Use CREATE OR REPLACE."
            );
        }

        for column in columns {
            source.columns.push(define::column(kind, column)?);
        }

        source.check()?;
        self.check_upgrade(&source)?;
        self.sources.insert(name.text.clone(), Arc::new(source));
        done(format!("{} {} altered.", title(kind), name.text))
    }

    /// Applies `control` to the query with this name, or to all.
    fn control(&mut self, name: Option<&Name>, control: Control) -> Result<Applied> {
        let chosen = name.map(|name| self.query(name)).transpose()?;
        let is_chosen = |id: &str| chosen.as_ref().is_none_or(|chosen| chosen.id == id);

        if control == Control::Terminate {
            self.queries.retain(|id, _| !is_chosen(id));
        } else {
            for (id, query) in &mut self.queries {
                if is_chosen(id) {
                    Arc::make_mut(query).is_paused = control == Control::Pause;
                }
            }
        }

        let verb = match control {
            Control::Terminate => "terminated",
            Control::Pause => "paused",
            Control::Resume => "resumed",
        };
        done(if name.is_some() {
            format!("Query {verb}.")
        } else {
            format!("All queries {verb}.")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(
        catalogue: &mut Catalogue,
        text: &str,
        checked_topics: Option<Vec<String>>,
    ) -> Result<Applied> {
        let command = Command {
            statement: text.to_owned(),
            checked_topics,
            ..Command::default()
        };
        catalogue.replay(&Command::decode(command.encode().as_bytes()).unwrap(), 0)
    }

    fn create(name: &str, topic: &str) -> String {
        format!(
            "CREATE STREAM {name} (n INT) WITH (kafka_topic='{topic}', key_format='KAFKA', \
             value_format='JSON');"
        )
    }

    #[test]
    fn a_command_is_refused_if_its_names_have_other_topics_than_were_checked() {
        let catalogue = &mut Catalogue::default();
        let insert = "INSERT INTO x SELECT * FROM own;";
        for text in [create("own", "own"), create("x", "allowed")] {
            run(catalogue, &text, None).unwrap();
        }

        let checked =
            catalogue.topics_of(&parse(insert, &Context::default()).unwrap()[0].statement);
        assert_eq!(checked, ["own", "allowed"]);
        run(&mut catalogue.clone(), insert, Some(checked.clone())).unwrap();
        for text in ["DROP STREAM x;".to_owned(), create("x", "forbidden")] {
            run(catalogue, &text, None).unwrap();
        }

        assert!(
            run(catalogue, insert, Some(checked))
                .unwrap_err()
                .to_string()
                .contains("has just changed")
        );
        assert!(catalogue.queries.is_empty());
    }
}
