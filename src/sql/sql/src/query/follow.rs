//! Push queries and `PRINT`: both follow topics until their limit, or until their client leaves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_client::registry::RecordPart;
use milena_client::{Configured, Record, TopicName};
use milena_schema::{Form, SchemaId};
use milena_sql_core::Value;
use milena_sql_core::ast::SourceKind;
use milena_sql_formats::{KnownSchemas, Unread, as_text, decode};
use milena_streams::{LimitsByTopic, TopicLimits};

use super::tail::{Start, Tail};
use super::tasks::{OUTPUT_BYTES, Tasks};
use super::{Event, RECORDS_PER_TURN, Run, next_turn};
use crate::error::Result;
use crate::plan::{InputOrder, Plan, Problems, Target, topology};
use crate::prepare::{check_inputs, likely_schemas};
use crate::services::learn_schema;
use crate::settings::{OFFSET_RESET, Properties};
use crate::source::Source;

/// As in ksqlDB: unless `auto.offset.reset` is set, tables are read from their start and streams
/// from their end.
pub fn starts_at_end(source: &Source, properties: &Properties) -> bool {
    match properties.get(OFFSET_RESET) {
        Some(reset) => reset.eq_ignore_ascii_case("latest"),
        None => source.kind == SourceKind::Stream,
    }
}

const WARNED_SCHEMAS_MAX: usize = 10;

/// The schemas that `PRINT` has met.
#[derive(Default)]
struct PrintedSchemas {
    known: KnownSchemas,
    /// Those whose first failure was reported.
    warned: BTreeSet<SchemaId>,
}

impl Run<'_> {
    pub(super) async fn push(&self, plan: Arc<Plan>) -> Result<()> {
        let surroundings = self.cluster.surroundings();
        check_inputs(&plan, &surroundings).await?;
        let known = likely_schemas(&**self.cluster, &plan).await?;
        let topology = topology("push", &plan, &Target::Client, &known, &surroundings)?;
        let mut tail = Tail::new(&self.cluster.client);
        let mut partitions = BTreeMap::new();

        let time_limits = self.time_limits(&plan).await;
        tail.order = InputOrder::new(&plan, &known, time_limits)?;
        let internal_topics = topology
            .subtopologies()
            .iter()
            .flat_map(|part| part.internal_outputs());
        let limits =
            LimitsByTopic::from_iter(internal_topics.map(|topic| (topic.clone(), time_limits)));

        // A table that is joined with a stream from its end must be complete before the first
        // lookup.
        let any_starts_at_end = plan
            .inputs
            .iter()
            .any(|input| starts_at_end(&input.source, self.properties));
        for source in plan.inputs.iter().map(|input| &input.source) {
            let start = if starts_at_end(source, self.properties) {
                Start::Latest
            } else if any_starts_at_end {
                Start::Preloaded
            } else {
                Start::Earliest
            };
            let count = tail.add(&source.topic, start).await?;
            partitions.insert(source.topic.clone(), count as i32);
        }
        self.send_columns(&plan).await;

        let mut tasks = Tasks::new(self.cluster.client.runtime(), topology, &partitions)
            .with_limits(Arc::new(limits));
        let mut left = plan.limit.unwrap_or(u64::MAX);
        let mut problems_announced = 0;
        while left > 0 {
            let mut results = Vec::new();
            let mut bytes = 0;
            let mut needs_fetch = false;
            for _ in 0..RECORDS_PER_TURN {
                let Some((partition, record)) = tail.next()? else {
                    needs_fetch = true;
                    break;
                };

                bytes += tasks
                    .process(partition, record, &mut results, left, &self.limits)
                    .await?;
                if bytes > OUTPUT_BYTES || results.len() as u64 >= left {
                    break;
                }
            }

            next_turn().await;
            results.truncate(left.try_into().unwrap_or(usize::MAX));
            left -= results.len() as u64;

            // Deleted rows go in events of their own.
            for run in results.chunk_by(|(_, first), (_, second)| first == second) {
                let (_, are_deleted) = run[0];
                let rows = run.iter().map(|(row, _)| row.clone()).collect();
                self.send_rows(&plan, rows, are_deleted).await;
            }

            problems_announced = self
                .send_new_problems(&surroundings.problems, problems_announced)
                .await;
            if needs_fetch && left > 0 {
                tail.fetch().await?;
            }
        }
        Ok(())
    }

    /// One timestamp column far in the future would close all windows. A persistent query skips
    /// such a record, because its internal topics refuse it. A push query has none, so it goes by
    /// the limit of the source topic.
    async fn time_limits(&self, plan: &Plan) -> TopicLimits {
        let mut limits = TopicLimits::default();
        let has_windows = plan
            .grouping
            .as_ref()
            .is_some_and(|grouping| grouping.window.is_some());
        let has_time_column = plan
            .inputs
            .iter()
            .any(|input| input.source.timestamp.is_some());
        let goes_by_time = has_windows || plan.inputs.len() > 1;
        if !goes_by_time || !has_time_column {
            return limits;
        }

        // The most generous limit of all inputs applies.
        limits.timestamp_after_max_ms = 0;
        for input in &plan.inputs {
            // A user who may not read the settings gets the default.
            let settings = self
                .cluster
                .client
                .settings(Configured::Topic(input.source.topic.as_str()))
                .await;
            let setting = settings
                .iter()
                .flatten()
                .find(|setting| setting.name == "message.timestamp.after.max.ms");
            let topic_max_ms = setting
                .and_then(|setting| setting.value.as_ref()?.parse().ok())
                .unwrap_or(TopicLimits::of_default_topic().timestamp_after_max_ms);
            limits.timestamp_after_max_ms = limits.timestamp_after_max_ms.max(topic_max_ms);
        }
        limits
    }

    /// The client knows of `announced` problems. Returns of how many it knows afterwards.
    async fn send_new_problems(&self, problems: &Problems, announced: u64) -> u64 {
        let count = problems.count();
        if !Problems::is_worth_announcing(announced, count) {
            return announced;
        }

        // The summary shows the first problem, so the list starts after that.
        if announced == 0 {
            self.send_problems(problems).await;
        }
        for (number, problem) in problems.latest_after(announced.max(1)) {
            self.send(Event::Warning(format!("Problem {number}: {problem}")))
                .await;
        }

        count
    }

    /// The name of the format of a key or value, and its text. `None` for a null.
    async fn format_and_text(
        &self,
        topic: &TopicName,
        record: &Record,
        part: RecordPart,
        schemas: &mut PrintedSchemas,
    ) -> Option<(&'static str, String)> {
        let bytes = match part {
            RecordPart::Key => record.key.as_deref()?,
            RecordPart::Value => record.value.as_deref()?,
        };
        let framed = part.split(bytes, &record.headers);
        let Some((id, payload)) = framed.filter(|(id, _)| !matches!(id, SchemaId::Id(..=0))) else {
            return Some(as_text(bytes));
        };

        let known = &mut schemas.known;
        let (text, problem) = loop {
            match decode(known, id, &payload, Form::Lossless) {
                Ok((decoded, format)) => break ((format.name(), decoded.json), decoded.warning),
                Err(Unread::Invalid(why)) => break (as_text(bytes), Some(why.into())),
                Err(Unread::NeedsSchema(id)) => {
                    if let Err(error) = learn_schema(&**self.cluster, id, known).await {
                        known.insert(id, Err(error.to_string().into()));
                    }
                    self.warn_if_foreign(topic, id, known).await;
                }
            }
        };

        if let Some(why) = problem
            && schemas.warned.len() < WARNED_SCHEMAS_MAX
            && schemas.warned.insert(id)
        {
            let warning = format!("Data with schema {id} is shown as bytes: {why}");
            self.send(Event::Warning(warning)).await;
        }
        Some(text)
    }

    /// Prints every `interval`th record.
    pub(super) async fn print(
        &self,
        topic: &TopicName,
        from_beginning: bool,
        interval: u64,
        mut left: u64,
    ) -> Result<()> {
        let mut tail = Tail::new(&self.cluster.client);
        let start = if from_beginning {
            Start::Earliest
        } else {
            Start::Latest
        };
        tail.add(topic, start).await?;

        self.send(Event::Columns(Vec::new())).await;
        let mut schemas = PrintedSchemas::default();
        // The formats of key and value are announced whenever they change.
        let mut formats = ["", ""];
        let mut count = 0u64;
        while left > 0 {
            let Some((origin, record)) = tail.next()? else {
                tail.fetch().await?;
                continue;
            };

            count += 1;
            if !(count - 1).is_multiple_of(interval.max(1)) {
                continue;
            }

            let mut texts = Vec::new();
            let parts = [("Key", RecordPart::Key), ("Value", RecordPart::Value)];
            for ((title, part), shown) in parts.into_iter().zip(&mut formats) {
                let (format, text) = self
                    .format_and_text(topic, &record, part, &mut schemas)
                    .await
                    .unwrap_or((*shown, "<null>".to_owned()));

                if *shown != format {
                    *shown = format;
                    self.send(Event::Text(format!("{title} format: {format}")))
                        .await;
                }
                texts.push(text.replace('\n', "\\n"));
            }

            let time = Value::Timestamp(record.timestamp.get())
                .to_string()
                .replace('-', "/")
                .replace('T', " ");
            let line = format!(
                "rowtime: {time} Z, key: {}, value: {}, partition: {}",
                texts[0], texts[1], origin.partition
            );
            self.send(Event::Text(line)).await;
            left -= 1;
        }

        Ok(())
    }
}
