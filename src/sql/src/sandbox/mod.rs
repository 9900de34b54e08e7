//! Runs statements without a cluster, on the test driver of Streams.

mod memory;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use milena_client::{NewTopic, Offset, Record, Timestamp, TopicName};
use milena_runtime::Runtime;
use milena_sql_core::ast::{self, ColumnRole, CreateSource, Query, Statement};
use milena_sql_core::{Context, Parsed, Value, parse};
use milena_streams::{StreamRecord, TestDriver};

use crate::catalogue::{Catalogue, Persistent, Source, command_id, define};
use crate::error::{Error, Result, refuse};
use crate::format::{KnownSchemas, Unread};
use crate::insert;
use crate::plan::{Plan, Problems, Purpose, Raw, Row, RowReader, Surroundings};
use crate::prepare::{persistent_topology, prepare, row_writer};
use crate::query::{Scanner, cells, topic};
use crate::services::learn_schema;
use crate::settings::{Limits, Session};

/// Ends queries that feed each other in a circle.
const RECORDS_MAX: usize = 1_000_000;

/// Nothing in a sandbox waits.
pub(crate) fn now<T>(future: impl Future<Output = Result<T>>) -> Result<T> {
    future.now_or_never().unwrap_or_else(|| Err(Error::new("A statement waits for a cluster.")))
}

/// Streams, tables and queries in memory, with one partition for each topic. Every query reads its topics from their start
/// and sends each update at once. It runs the test files of ksqlDB, with their `ASSERT` statements.
pub struct Sandbox {
    pub(crate) around: Surroundings,
    pub(crate) catalogue: Catalogue,
    session: Session,
    sequence: i64,
    /// For each query: its driver, and how many of `records` it has seen.
    drivers: BTreeMap<String, (TestDriver, usize)>,
    /// All records in the order of their arrival.
    pub(crate) records: Vec<(TopicName, Record)>,
    /// For each source, the records that no `ASSERT` has seen start here.
    asserted: BTreeMap<String, usize>,
}

impl Sandbox {
    /// An empty sandbox whose clock stands at `now_ms`, in milliseconds since 1970.
    pub fn new(runtime: &Runtime, now_ms: i64) -> Sandbox {
        Sandbox {
            around: Surroundings {
                services: Arc::new(memory::Memory::new(runtime, now_ms)),
                problems: Problems::new(runtime, None),
            },
            catalogue: Catalogue::default(),
            session: Session::default(),
            sequence: 0,
            drivers: BTreeMap::new(),
            records: Vec::new(),
            asserted: BTreeMap::new(),
        }
    }

    /// Runs a script up to its first error, which for an assertion names its line. Returns the rows of its queries, with
    /// each value as JSON.
    pub fn run(&mut self, script: &str) -> Result<Vec<Vec<String>>, Error> {
        let context =
            Context { variables: self.session.variables.clone(), types: self.catalogue.types.clone() };
        let mut rows = Vec::new();
        for parsed in parse(script, &context)? {
            rows.extend(self.execute(&parsed).map_err(|error| match error {
                Error::Assertion(why) => Error::Assertion(format!("line {}: {why}", parsed.at.line)),
                error => error,
            })?);
        }
        Ok(rows)
    }

    fn execute(&mut self, parsed: &Parsed) -> Result<Vec<Vec<String>>> {
        match &parsed.statement {
            statement if self.session.apply(statement)? => {}
            Statement::Query(query) if query.emit.is_none() => return self.scan(query),
            Statement::InsertValues(row) => {
                let (source, services) = (self.catalogue.writable(&row.target)?, &*self.around.services);
                let values = insert::listed(&source, row, &services.env())?;
                let ([key, value], time) =
                    insert::record(&source, &now(row_writer(services, &source))?, values)?;
                let timestamp = time.unwrap_or(services.env().now_ms);
                self.send(&source.topic, StreamRecord { key, value, timestamp, headers: Vec::new() })?;
            }
            Statement::AssertValues(row) => self.assert_row(row, true)?,
            Statement::AssertTombstone(row) => self.assert_row(row, false)?,
            Statement::AssertSource(expected) => self.assert_source(expected)?,
            statement if command_id(statement).is_some() => self.change(parsed)?,
            _ => refuse!(parsed.at; "This statement needs a cluster, so it cannot stand in a test file."),
        }
        Ok(Vec::new())
    }

    fn change(&mut self, parsed: &Parsed) -> Result<()> {
        let mut properties = self.catalogue.system.clone();
        properties.extend(self.session.properties.clone());
        if let Statement::CreateSource(create) = &parsed.statement {
            // test files read topics that nothing has created
            let source = define::declared(create, "", &properties)?;
            now(self.around.services.create_topic(NewTopic::new(
                source.topic.as_str(),
                source.options.partitions.unwrap_or(1),
                1,
            )))?;
        }
        let prepared = now(prepare(&self.around, &self.catalogue, parsed, &properties))?;
        let applied = self.catalogue.replay(&prepared.command, self.sequence)?;
        self.sequence += 1;
        self.drivers.retain(|id, _| self.catalogue.queries.contains_key(id));
        if let Some(query) = applied.query_id.and_then(|id| self.catalogue.queries.get(&id).cloned()) {
            self.start(&query)?;
        }
        self.settle()
    }

    /// A query that replaces another gets its state by reading what that has read, without output.
    fn start(&mut self, query: &Persistent) -> Result<()> {
        let mut driver = TestDriver::new(&now(persistent_topology(&query.id, query, &self.around))?);
        let read = self.drivers.remove(&query.id).map_or(0, |(_, read)| read);
        for (topic, record) in &self.records[..read] {
            feed(&mut driver, query, topic, record)?;
        }
        self.drivers.insert(query.id.clone(), (driver, read));
        Ok(())
    }

    pub(crate) fn send(&mut self, topic: &TopicName, record: StreamRecord<Bytes, Bytes>) -> Result<()> {
        self.append(topic, record);
        self.settle()
    }

    fn append(
        &mut self,
        topic: &TopicName,
        StreamRecord { key, value, timestamp, headers }: StreamRecord<Bytes, Bytes>,
    ) {
        let last = self
            .records
            .iter()
            .rfind(|(other, _)| other == topic)
            .map_or(-1, |(_, record)| record.offset.get());
        self.records.push((
            topic.clone(),
            Record { offset: Offset(last + 1), timestamp: Timestamp(timestamp), key, value, headers },
        ));
    }

    /// Lets the query that is furthest behind read one record, until all are at the end.
    fn settle(&mut self) -> Result<()> {
        while self.records.len() <= RECORDS_MAX {
            let running =
                self.drivers.iter_mut().filter_map(|(id, it)| Some((self.catalogue.queries.get(id)?, it)));
            let behind = running.filter(|(query, (_, read))| !query.is_paused && *read < self.records.len());
            let Some((query, (driver, read))) =
                behind.min_by_key(|(query, (_, read))| (*read, query.sequence))
            else {
                return Ok(());
            };
            let ((topic, record), sink) = (&self.records[*read], query.sink.topic.clone());
            *read += 1;
            feed(driver, query, topic, record)?.into_iter().for_each(|record| self.append(&sink, record));
        }
        refuse!("A test can have at most {RECORDS_MAX} records.")
    }

    fn scan(&self, query: &Query) -> Result<Vec<Vec<String>>> {
        let (services, of) = (&*self.around.services, |topic: TopicName| {
            self.records.iter().filter(move |it| it.0 == topic).map(|it| &it.1)
        });
        let plan = if self.catalogue.sources.contains_key(&query.from.name.text) || !query.joins.is_empty() {
            self.catalogue.plan(query, Purpose::Scan)?
        } else {
            let topics = std::collections::BTreeSet::from_iter(self.records.iter().map(|it| &it.0));
            let topic = topic::find(
                &query.from.name,
                topics.into_iter().collect::<Vec<_>>().into_iter(),
                &self.catalogue,
            )?;
            let (source, _) =
                now(topic::define(services, topic.clone(), &Vec::from_iter(of(topic).cloned()), query))?;
            Plan::new(query, vec![Arc::new(source)], Purpose::Scan)?
        };
        let plan = Arc::new(plan);
        let mut scanner = Scanner::new(
            plan.clone(),
            Limits::new(&self.session.properties, None),
            services.env(),
            self.around.problems.clone(),
        )?;
        for record in of(plan.inputs[0].source.topic.clone()) {
            while let Some(id) = scanner.feed(0, record)? {
                now(learn_schema(services, id, &mut scanner.known))?;
            }
        }
        scanner.end_partition()?;
        scanner.finish()?;
        Ok(scanner.take().iter().map(|row| cells(&plan, row)).collect())
    }

    /// The row of a record, and whether that has a value.
    pub(crate) fn read(&self, source: &Source, record: &Record) -> Result<(Row, bool)> {
        let (reader, mut known, mut row) = (RowReader::new(source, None)?, KnownSchemas::new(), Row::new());
        loop {
            match reader.read(Raw::of(0, record), &known, &mut row) {
                Ok(has_value) => return Ok((row, has_value)),
                Err(Unread::NeedsSchema(id)) => now(learn_schema(&*self.around.services, id, &mut known))?,
                Err(Unread::Invalid(why)) => refuse!("A record of {} cannot be read: {why}.", source.name),
            }
        }
    }

    fn assert_row(&mut self, expected: &ast::Row, has_value: bool) -> Result<()> {
        let (source, mut expected) = (self.catalogue.source(&expected.target)?, expected.clone());
        if !has_value && expected.columns.is_empty() {
            expected.columns =
                source.with_role(ColumnRole::Key).map(|(_, it)| ast::Name::exact(&it.name)).collect();
        }
        let (values, from) = (
            insert::listed(&source, &expected, &self.around.services.env())?,
            self.asserted.get(&source.name),
        );
        let mut unseen = self.records.iter().enumerate().skip(from.copied().unwrap_or(0));
        let Some((at, (_, record))) = unseen.find(|(_, it)| it.0 == source.topic) else {
            return Err(Error::Assertion(format!(
                "Expected another record in {}, but there is none.",
                source.name
            )));
        };
        let actual = self.read(&source, record)?;
        self.asserted.insert(source.name.clone(), at + 1);
        if actual.1 != has_value || values.iter().any(|(slot, value)| actual.0[*slot] != *value) {
            let list = |all: Vec<&Value>| Vec::from_iter(all.iter().map(ToString::to_string)).join(", ");
            let (wanted, found) = (
                list(values.iter().map(|it| &it.1).collect()),
                list(values.iter().map(|it| &actual.0[it.0]).collect()),
            );
            let kind = |has_value| if has_value { "the row" } else { "a null value with" };
            return Err(Error::Assertion(format!(
                "Expected {} ({wanted}), but got {} ({found}).",
                kind(has_value),
                kind(actual.1)
            )));
        }
        Ok(())
    }

    fn assert_source(&self, expected: &CreateSource) -> Result<()> {
        let actual = self.catalogue.source(&expected.name)?;
        let with = define::With::new(&expected.properties, define::KEYS)?;
        let columns = expected
            .columns
            .iter()
            .map(|it| define::column(expected.kind, it))
            .collect::<Result<Vec<_>>>()?;
        let (key, value, time) =
            (actual.key.format.name(), actual.value.format.name(), actual.timestamp.as_ref());
        let facts = [
            ("KAFKA_TOPIC", actual.topic.as_str()),
            ("KEY_FORMAT", key),
            ("VALUE_FORMAT", value),
            ("FORMAT", key),
            ("FORMAT", value),
        ];
        let mut facts = facts.into_iter().chain([("TIMESTAMP", time.map_or("", |it| &it.name))]);
        let problem =
            match facts.find(|(name, own)| with.text(name).is_some_and(|it| !it.eq_ignore_ascii_case(own))) {
                Some((name, own)) => format!("has {name}='{own}'"),
                None if actual.kind != expected.kind => {
                    format!("is a {}", crate::catalogue::kind_name(actual.kind))
                }
                None if !columns.is_empty() && columns != actual.columns => {
                    format!(
                        "has the columns {}",
                        Vec::from_iter(actual.columns.iter().map(|it| format!("{} {}", it.name, it.ty)))
                            .join(", ")
                    )
                }
                None => return Ok(()),
            };
        Err(Error::Assertion(format!("{} {problem}.", actual.name)))
    }
}

/// The results of one record, if the query reads its topic.
fn feed(
    driver: &mut TestDriver,
    query: &Persistent,
    topic: &TopicName,
    record: &Record,
) -> Result<Vec<StreamRecord<Bytes, Bytes>>> {
    if query.plan.inputs.iter().any(|input| input.source.topic == *topic) {
        let Record { key, value, headers, timestamp, .. } = record.clone();
        let record = StreamRecord { key, value, timestamp: timestamp.get(), headers };
        driver.send_raw(topic.as_str(), record).map_err(|error| Error::new(error.to_string()))?;
    }
    Ok(driver.read_raw(query.sink.topic.as_str()))
}
