//! The order in which a query takes the waiting records of its inputs. Streams keeps this order for
//! a persistent query; push queries and the sandbox follow it with what is here.

use milena_client::{Record, TopicName};
use milena_schema::SchemaId;
use milena_sql_core::ast::SourceKind;
use milena_sql_formats::{KnownSchemas, Unread};
use milena_streams::TopicLimits;

use super::{Plan, Raw, Row, RowReader};
use crate::error::Result;
use crate::source::{Source, slot};

/// Reads the time of a record from the timestamp column of its source.
pub(super) struct TimeReader {
    reader: RowReader,
    known: KnownSchemas,
    uses_registry: bool,
}

impl TimeReader {
    /// `None` if the timestamps of the records decide their order.
    pub fn new(plan: &Plan, source: &Source, known: &KnownSchemas) -> Result<Option<TimeReader>> {
        if source.timestamp.is_none() || plan.joins.is_empty() {
            return Ok(None);
        }

        Ok(Some(TimeReader {
            // It wants no columns; the reader always reads the timestamp column.
            reader: RowReader::new(source, Some(&[].into()))?,
            known: known.clone(),
            uses_registry: source.value.format.in_registry().is_some(),
        }))
    }

    /// A record keeps its `timestamp` if its schema is not at hand.
    pub fn read(&self, key: Option<&[u8]>, value: Option<&[u8]>, timestamp: i64) -> i64 {
        let raw = Raw {
            partition: 0,
            offset: 0,
            timestamp,
            key,
            value,
            headers: &[],
        };

        let mut row = Row::new();
        let may_have_id_in_header = self.uses_registry && value.and_then(SchemaId::split).is_none();
        match self.reader.read(raw, &self.known, &mut row) {
            Ok(_) => row[slot::ROWTIME].as_i64().unwrap_or(timestamp),
            // It will be skipped, and must not hold back the records behind it.
            Err(Unread::Invalid(_)) if !may_have_id_in_header => 0,
            Err(_) => timestamp,
        }
    }
}

/// Of the next records of all partitions, that with the lowest rank comes first.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    time: i64,
    /// At equal times, the stream of `FROM` comes after what it is joined with.
    looks_up: bool,
    input: usize,
}

/// Ranks the records of the inputs of a plan. The default ranks any record by its timestamp.
#[derive(Default)]
pub struct InputOrder {
    inputs: Vec<(TopicName, Option<TimeReader>)>,
    starts_with_stream: bool,
    /// The query skips records with a time that these limits refuse.
    limits: TopicLimits,
}

impl InputOrder {
    /// `known` has the schemas that records probably have.
    pub fn new(plan: &Plan, known: &KnownSchemas, limits: TopicLimits) -> Result<InputOrder> {
        let mut inputs = Vec::new();
        for input in &plan.inputs {
            let reader = TimeReader::new(plan, &input.source, known)?;
            inputs.push((input.source.topic.clone(), reader));
        }

        Ok(InputOrder {
            inputs,
            starts_with_stream: plan.inputs[0].source.kind == SourceKind::Stream,
            limits,
        })
    }

    pub fn rank(&self, topic: &TopicName, record: &Record, now_ms: i64) -> Rank {
        let input = self
            .inputs
            .iter()
            .position(|(input_topic, _)| input_topic == topic)
            .unwrap_or(0);

        let mut time = match self.inputs.get(input) {
            Some((_, Some(reader))) => reader.read(
                record.key.as_deref(),
                record.value.as_deref(),
                record.timestamp.get(),
            ),
            _ => record.timestamp.get(),
        };

        // A record that will be skipped must not hold back those behind it.
        if time > self.limits.nearest_timestamp(time, now_ms) {
            time = i64::MIN;
        }

        Rank {
            time,
            looks_up: input == 0 && self.starts_with_stream,
            input,
        }
    }
}
