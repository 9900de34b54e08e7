//! Runs statements without a cluster, with the plans and operators of a server.

mod memory;
mod queries;
mod script;
mod topics;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use milena_client::{NewTopic, Record, TopicName, TopicPartition};
use milena_runtime::Runtime;
use milena_sql_core::Parsed;
use milena_sql_core::ast::{self, ColumnRole, CreateSource, Query, Statement};
use milena_sql_formats::{KnownSchemas, Unread};
use milena_streams::{StreamRecord, StreamsConfig};

use crate::catalogue::{Catalogue, command_id, define};
use crate::error::{Error, Result, refuse};
use crate::insert;
use crate::plan::{Problems, Purpose, Raw, Row, RowReader, Surroundings};
use crate::prepare::{prepare, row_writer};
use crate::query::{Scanner, cells, topic};
use crate::services::learn_schema;
use crate::settings::{Limits, Properties, Session};
use crate::source::Source;

/// Runs a future that does not wait, as none in a sandbox does.
pub(crate) fn run_now<T>(future: impl Future<Output = Result<T>>) -> Result<T> {
    future
        .now_or_never()
        .unwrap_or_else(|| Err(Error::new("A statement waits for a cluster.")))
}

/// What an `ASSERT` expects of the next record.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RecordKind {
    Row,
    Tombstone,
}

/// Streams, tables and queries in memory. It runs the test files of ksqlDB, with their `ASSERT`
/// statements, and gives the results of a server whose queries have caught up before each
/// statement.
pub struct Sandbox {
    /// What `SET` and `DEFINE` change.
    pub session: Session,
    runtime: Runtime,
    memory: Arc<memory::Memory>,
    pub(crate) surroundings: Surroundings,
    pub(crate) catalogue: Catalogue,
    sequence: i64,
    /// The persistent queries, by their ids.
    running: BTreeMap<String, queries::Running>,
    /// All records in the order of their arrival.
    pub(crate) records: Vec<(TopicName, Record)>,
    /// For each partition, the places of its records in `records`.
    partitions: BTreeMap<TopicPartition, Vec<usize>>,
    /// For each source, the records that no `ASSERT` has seen start here.
    asserted: BTreeMap<String, usize>,
    script_reader: Option<script::ScriptReader>,
    /// On a cluster, topics and schemas could appear that no statement has created.
    has_source_connector: bool,
}

impl Sandbox {
    /// An empty sandbox. Its clock starts at `now_ms`, in milliseconds since 1970, and each
    /// `INSERT` moves it by one.
    pub fn new(runtime: &Runtime, now_ms: i64) -> Sandbox {
        let memory = Arc::new(memory::Memory::new(runtime, now_ms));
        Sandbox {
            session: Session::default(),
            runtime: runtime.clone(),
            surroundings: Surroundings {
                services: memory.clone(),
                problems: Problems::new(runtime, None),
            },
            memory,
            catalogue: Catalogue::default(),
            sequence: 0,
            running: BTreeMap::new(),
            records: Vec::new(),
            partitions: BTreeMap::new(),
            asserted: BTreeMap::new(),
            script_reader: None,
            has_source_connector: false,
        }
    }

    /// Allows `RUN SCRIPT`. `read` returns the text of the file at a path, or why it cannot.
    pub fn read_scripts_with(
        &mut self,
        read: impl Fn(&str) -> Result<String, String> + Send + Sync + 'static,
    ) {
        self.script_reader = Some(Box::new(read));
    }

    /// Runs a script up to its first error, which for an assertion names its line. Returns the rows
    /// of its queries, with each value as JSON.
    pub fn run(&mut self, script: &str) -> Result<Vec<Vec<String>>, Error> {
        self.run_script(script, 0)
    }

    /// How many records the queries have skipped and how many expressions have failed, and the
    /// first of these problems.
    pub fn problems(&self) -> Option<(u64, String)> {
        self.surroundings.problems.summary()
    }

    fn execute(&mut self, parsed: &Parsed) -> Result<Vec<Vec<String>>> {
        match &parsed.statement {
            statement if self.session.apply(statement)? => {}
            Statement::Query(query) if query.emit.is_none() => return self.scan(query),
            Statement::InsertValues(row) => self.insert(row)?,
            Statement::AssertValues(row) => self.assert_row(row, RecordKind::Row)?,
            Statement::AssertTombstone(row) => self.assert_row(row, RecordKind::Tombstone)?,
            Statement::AssertSource(expected) => self.assert_source(expected)?,
            statement if command_id(statement).is_some() => self.change(parsed)?,
            _ => self.check(parsed)?,
        }

        Ok(Vec::new())
    }

    fn insert(&mut self, row: &ast::Row) -> Result<()> {
        let source = self.catalogue.writable(&row.target)?;
        let services = &*self.surroundings.services;
        let values = insert::listed(&source, row, &services.env())?;
        let writer = run_now(row_writer(services, &source))?;
        let ([key, value], time) = insert::record(&source, &writer, values)?;

        let now_ms = self.memory.now_ms();
        let timestamp = time.unwrap_or(now_ms);
        let limits = self.limits_of(&source.topic, &StreamsConfig::default());
        if let Err(why) = limits.check(key.as_deref(), value.as_deref(), &[], timestamp, now_ms) {
            refuse!("The record was refused: {why}.");
        }

        let record = StreamRecord {
            key,
            value,
            timestamp,
            headers: Vec::new(),
        };
        self.send(&source.topic, record)?;
        // As on a server, the next row gets a later time.
        self.memory.tick();
        Ok(())
    }

    pub(crate) fn send(
        &mut self,
        topic: &TopicName,
        record: StreamRecord<Bytes, Bytes>,
    ) -> Result<()> {
        self.append(topic, record.key.clone().as_ref(), record)?;
        self.settle()
    }

    fn properties(&self) -> Properties {
        let mut properties = self.catalogue.system.clone();
        properties.extend(self.session.properties.clone());
        properties
    }

    fn change(&mut self, parsed: &Parsed) -> Result<()> {
        let properties = self.properties();
        if let Statement::CreateSource(create) = &parsed.statement {
            // Without PARTITIONS, the statement expects a topic that something else has created.
            let source = define::declared(create, "", &properties)?;
            if source.options.partitions.is_none() {
                let topic = NewTopic::new(
                    source.topic.as_str(),
                    1,
                    source.options.replicas.unwrap_or(1),
                );
                run_now(self.surroundings.services.create_topic(topic))?;
            }
        }

        let prepared = run_now(prepare(
            &self.surroundings,
            &self.catalogue,
            parsed,
            &properties,
        ))?;
        // A server does not log such a statement, and the ids of queries count those in the log.
        if prepared.expected.is_skipped {
            return Ok(());
        }

        let deleted = match &parsed.statement {
            Statement::DropSource {
                name,
                delete_topic: true,
                ..
            } => Some(self.catalogue.source(name)?),
            _ => None,
        };

        let applied = self.catalogue.replay(&prepared.command, self.sequence)?;
        self.sequence += 1;
        self.running
            .retain(|id, _| self.catalogue.queries.contains_key(id));

        if let Some(source) = deleted {
            self.delete_topic(&source);
        }
        if let Some(query) = applied
            .query_id
            .and_then(|id| self.catalogue.queries.get(&id).cloned())
        {
            self.start(&query)?;
        }
        self.settle()
    }

    fn scan(&self, query: &Query) -> Result<Vec<Vec<String>>> {
        let services = &*self.surroundings.services;
        let records_of = |topic: TopicName| {
            self.records
                .iter()
                .filter(move |(record_topic, _)| *record_topic == topic)
                .map(|(_, record)| record)
        };

        let plan = if self.catalogue.sources.contains_key(&query.from.name.text)
            || !query.joins.is_empty()
        {
            self.catalogue.plan(query, Purpose::Scan)?
        } else {
            let topics = BTreeSet::from_iter(self.records.iter().map(|(topic, _)| topic));
            let topic = topic::find(&query.from.name, topics.iter().copied(), &self.catalogue)?;
            let sample = Vec::from_iter(records_of(topic.clone()).cloned());
            let (plan, _) = run_now(topic::plan(
                services,
                topic,
                &sample,
                query,
                Purpose::Scan,
                topic::Star::Fields,
            ))?;
            plan
        };
        let plan = Arc::new(plan);
        let mut scanner = Scanner::new(
            plan.clone(),
            Limits::new(&self.session.properties, None),
            services.env(),
            self.surroundings.problems.clone(),
        )?;

        for (partition, places) in self.partitions_of(&plan.inputs[0].source.topic) {
            for &place in places {
                let (_, record) = &self.records[place];
                while let Some(id) = scanner.feed(partition.partition.get(), record)? {
                    run_now(learn_schema(
                        services,
                        id,
                        Arc::make_mut(&mut scanner.known),
                    ))?;
                }
            }
            scanner.end_partition()?;
        }

        scanner.finish()?;
        Ok(scanner.take().iter().map(|row| cells(&plan, row)).collect())
    }

    /// The row of a record, and whether that has a value.
    pub(crate) fn read(&self, source: &Source, record: &Record) -> Result<(Row, bool)> {
        let reader = RowReader::new(source, None)?;
        let mut known = KnownSchemas::new();
        let mut row = Row::new();
        loop {
            match reader.read(Raw::of(0, record), &known, &mut row) {
                Ok(has_value) => return Ok((row, has_value)),
                Err(Unread::NeedsSchema(id)) => {
                    run_now(learn_schema(&*self.surroundings.services, id, &mut known))?
                }
                Err(Unread::Invalid(why)) => {
                    refuse!("A record of {} cannot be read: {why}.", source.name)
                }
            }
        }
    }

    /// Checks the next record of a source that no `ASSERT` has seen.
    fn assert_row(&mut self, expected: &ast::Row, expected_kind: RecordKind) -> Result<()> {
        let source = self.catalogue.source(&expected.target)?;
        let mut expected = expected.clone();
        if expected_kind == RecordKind::Tombstone && expected.columns.is_empty() {
            expected.columns = source
                .with_role(ColumnRole::Key)
                .map(|(_, column)| ast::Name::exact(&column.name))
                .collect();
        }

        let values = insert::listed(&source, &expected, &self.surroundings.services.env())?;
        let from = self.asserted.get(&source.name);
        let mut unseen = self
            .records
            .iter()
            .enumerate()
            .skip(from.copied().unwrap_or(0));
        let Some((place, (_, record))) = unseen.find(|(_, (topic, _))| *topic == source.topic)
        else {
            return Err(Error::Assertion(format!(
                "Expected another record in {}, but there is none.",
                source.name
            )));
        };

        let (row, has_value) = self.read(&source, record)?;
        let found_kind = if has_value {
            RecordKind::Row
        } else {
            RecordKind::Tombstone
        };
        self.asserted.insert(source.name.clone(), place + 1);
        if found_kind == expected_kind && values.iter().all(|(slot, value)| row[*slot] == *value) {
            return Ok(());
        }

        let wanted = Vec::from_iter(values.iter().map(|(_, value)| value.to_string())).join(", ");
        let found =
            Vec::from_iter(values.iter().map(|(slot, _)| row[*slot].to_string())).join(", ");
        let describe = |kind| match kind {
            RecordKind::Row => "the row",
            RecordKind::Tombstone => "a null value with",
        };
        Err(Error::Assertion(format!(
            "Expected {} ({wanted}), but got {} ({found}).",
            describe(expected_kind),
            describe(found_kind)
        )))
    }

    fn assert_source(&self, expected: &CreateSource) -> Result<()> {
        let actual = self.catalogue.source(&expected.name)?;
        let with = define::With::new(&expected.properties, define::KEYS)?;
        let columns = expected
            .columns
            .iter()
            .map(|definition| define::column(expected.kind, definition))
            .collect::<Result<Vec<_>>>()?;
        let key = actual.key.format.name();
        let value = actual.value.format.name();
        let time = actual.timestamp.as_ref();

        let facts = [
            ("KAFKA_TOPIC", actual.topic.as_str()),
            ("KEY_FORMAT", key),
            ("VALUE_FORMAT", value),
            ("FORMAT", key),
            ("FORMAT", value),
            ("TIMESTAMP", time.map_or("", |column| &column.name)),
        ];
        let contradicted = facts.into_iter().find(|(name, fact)| {
            with.text(name)
                .is_some_and(|stated| !stated.eq_ignore_ascii_case(fact))
        });

        let problem = match contradicted {
            Some((name, fact)) => format!("has {name}='{fact}'"),
            None if actual.kind != expected.kind => {
                format!("is a {}", crate::source::kind_name(actual.kind))
            }
            None if !columns.is_empty() && columns != actual.columns => {
                let texts = actual
                    .columns
                    .iter()
                    .map(|column| format!("{} {}", column.name, column.ty));
                format!("has the columns {}", Vec::from_iter(texts).join(", "))
            }
            None => return Ok(()),
        };
        Err(Error::Assertion(format!("{} {problem}.", actual.name)))
    }
}
