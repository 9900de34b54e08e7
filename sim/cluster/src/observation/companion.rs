//! Observations of the companions: the Schema Registry, Connect, Streams and SQL.

use std::collections::BTreeMap;
use std::fmt;

use milena_types::Offset;

use crate::plan::Machine;

/// An event of a companion.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OfCompanion {
    /// It has refused a valid request for good, or has given up a task.
    GaveUp(String),
    /// The process of an instance has ended by itself.
    Ended {
        /// Its machine.
        machine: Machine,
        /// Its error.
        why: String,
        /// Whether the error is about its own disk or its descriptors.
        blames_machine: bool,
    },
    /// It has done something this many times, which counts for floors.
    Did(&'static str, u64),
    /// A registry has acknowledged a schema that nobody had sent before.
    Registered {
        /// When it was first sent.
        asked: u64,
        /// What it has become.
        version: SchemaVersion,
        /// Whether no client will delete it.
        is_kept: bool,
    },
    /// A registry has returned the schema of an id.
    SchemaShown {
        /// The id.
        id: i32,
        /// The schema.
        schema: String,
    },
    /// A registry has acknowledged the permanent deletion of this subject.
    SubjectDeleted(String),
    /// A registry has listed all versions, after it has acknowledged a write of its own.
    SchemasListed {
        /// The machine of the registry.
        instance: String,
        /// When that write was sent.
        asked: u64,
        /// The versions.
        versions: Vec<SchemaVersion>,
    },
    /// The committed records of a source connector that counts from 0 were read.
    Counted {
        /// The counter. Its records are in one partition.
        counter: String,
        /// Whether its connector writes exactly once.
        is_exactly_once: bool,
        /// Its numbers, in the order of the log.
        numbers: Vec<(Offset, i64)>,
    },
    /// A sink connector has flushed these numbers, each with its counter.
    Flushed(Vec<(String, i64)>),
    /// An output topic of the Streams application was read.
    Output(StreamsOutput),
    /// The result of a persistent query or a generated program was read.
    Result(QueryResult),
}

/// A version of a subject.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SchemaVersion {
    /// The subject.
    pub subject: String,
    /// The number of the version.
    pub version: i32,
    /// The id of the schema.
    pub id: i32,
    /// The schema.
    pub schema: String,
}

/// The values of each key, in order.
pub type Updates = BTreeMap<i64, Vec<i64>>;

/// The committed records of an output topic, beside those of the test driver for the same input.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StreamsOutput {
    /// The topic.
    pub topic: String,
    /// Whether the application runs with `exactly_once_v2`.
    pub is_exactly_once: bool,
    /// Whether the values are aggregates that rise with each input record.
    pub is_aggregate: bool,
    /// What the topic has.
    pub found: Updates,
    /// What the test driver gives.
    pub expected: Updates,
    /// Whether the application has had all the time that it may take.
    pub is_final: bool,
}

/// The rows of a persistent query or a generated program, beside those of the test driver for the
/// same input. Each row of a query is a JSON array.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QueryResult {
    /// The name of the query, or the operation of the program.
    pub query: &'static str,
    /// Where the rows come from: the machine of a server, or the output or model of a program.
    pub instance: String,
    /// Whether it is a table, whose rows change while the query catches up.
    pub is_table: bool,
    /// What the server has returned.
    pub found: Vec<String>,
    /// What the test driver gives.
    pub expected: Vec<String>,
    /// Whether the query has had all the time that it may take.
    pub is_final: bool,
}

impl StreamsOutput {
    /// The values that the topic has for `key`.
    pub fn found_for(&self, key: i64) -> &[i64] {
        self.found.get(&key).map_or(&[], Vec::as_slice)
    }

    /// The first key and value that the topic still lacks.
    pub fn first_missing(&self) -> Option<(i64, i64)> {
        for (key, expected) in &self.expected {
            // Caches leave out updates of aggregates, and the steps of a sum depend on the order of
            // its input. So only the last one counts.
            let skipped = if self.is_aggregate {
                expected.len().saturating_sub(1)
            } else {
                0
            };

            for value in &expected[skipped..] {
                if !self.found_for(*key).contains(value) {
                    return Some((*key, *value));
                }
            }
        }
        None
    }
}

impl QueryResult {
    /// A row that the test driver has more often than the server.
    pub fn first_missing(&self) -> Option<&str> {
        first_surplus(&self.expected, &self.found)
    }

    /// A row that the server has more often than the test driver.
    pub fn first_extra(&self) -> Option<&str> {
        first_surplus(&self.found, &self.expected)
    }
}

/// The first of `rows` for which `others` has no equal row left.
fn first_surplus<'a>(rows: &'a [String], others: &[String]) -> Option<&'a str> {
    let mut left: BTreeMap<&str, usize> = BTreeMap::new();
    for other in others {
        *left.entry(other).or_default() += 1;
    }

    for row in rows {
        match left.get_mut(row.as_str()) {
            Some(count) if *count > 0 => *count -= 1,
            _ => return Some(row),
        }
    }
    None
}

impl OfCompanion {
    /// The kind of observation, which rules list.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Self::GaveUp(_) | Self::Ended { .. } => "GaveUp",
            Self::Registered { .. }
            | Self::SchemaShown { .. }
            | Self::SubjectDeleted(_)
            | Self::SchemasListed { .. } => "Registry",
            Self::Did(..) => "Did",
            Self::Counted { .. } => "Counted",
            Self::Flushed(_) => "Flushed",
            Self::Output(_) => "StreamsOutput",
            Self::Result(_) => "QueryResult",
        }
    }
}

impl fmt::Display for SchemaVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SchemaVersion {
            subject,
            version,
            id,
            ..
        } = self;
        write!(f, "version {version} of {subject} with id {id}")
    }
}

impl fmt::Display for OfCompanion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::GaveUp(what) => write!(f, "gave up: {what}"),
            Self::Ended { machine, why, .. } => write!(f, "{machine} ended: {why}"),
            Self::Did(what, times) => write!(f, "did {what}: {times}"),
            Self::Registered { version, .. } => write!(f, "registered {version}"),
            Self::SchemaShown { id, schema } => write!(f, "schema {id} is {schema}"),
            Self::SubjectDeleted(subject) => write!(f, "deleted the subject {subject}"),
            Self::SchemasListed {
                instance, versions, ..
            } => write!(f, "{instance} lists {} versions", versions.len()),
            Self::Counted {
                counter, numbers, ..
            } => write!(f, "read {} numbers of {counter}", numbers.len()),
            Self::Flushed(numbers) => write!(f, "flushed {} numbers", numbers.len()),
            Self::Output(output) => {
                let records: usize = output.found.values().map(Vec::len).sum();
                write!(f, "read {records} records of {}", output.topic)
            }
            Self::Result(result) => write!(
                f,
                "{} returns {} rows of {}, and the test driver {}",
                result.instance,
                result.found.len(),
                result.query,
                result.expected.len()
            ),
        }
    }
}
