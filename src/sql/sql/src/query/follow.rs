//! Push queries and `PRINT`: both follow topics until their limit, or until their client leaves.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_client::{Configured, TopicName};
use milena_sql_core::Value;
use milena_sql_core::ast::SourceKind;
use milena_streams::{LimitsByTopic, TopicLimits};

use super::tail::{Start, Tail};
use super::tasks::{OUTPUT_BYTES, Tasks};
use super::{Event, RECORDS_PER_TURN, Run, next_turn};
use crate::error::Result;
use crate::format::{KnownSchemas, Unread, as_text};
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
        bytes: Option<&[u8]>,
        known: &mut KnownSchemas,
    ) -> Option<(&'static str, String)> {
        loop {
            match as_text(bytes?, known) {
                Ok(text) => return Some(text),
                Err(Unread::Invalid(why)) => return Some(("BYTES", why.into())),
                Err(Unread::NeedsSchema(id)) => {
                    if let Err(error) = learn_schema(&**self.cluster, id, known).await {
                        self.send(Event::Warning(error.to_string())).await;
                        known.insert(id, Err(error.to_string().into()));
                    }
                }
            }
        }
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
        let mut known = KnownSchemas::new();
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
            let parts = [("Key", &record.key), ("Value", &record.value)];
            for ((title, bytes), shown) in parts.into_iter().zip(&mut formats) {
                let (format, text) = self
                    .format_and_text(bytes.as_deref(), &mut known)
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
