//! Reads what a topic has now into a [`Scanner`]. Another task fetches ahead, by at most two
//! responses.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use milena_client::{Client, OffsetSpec, Record, Timestamp, TopicName, partition_of_key};
use milena_runtime::Lane;
use milena_runtime::sync::mpsc;
use milena_sql_core::Scope;
use milena_sql_core::ast::{Query, SelectItem, SourceKind};

use super::read::{fetch_kept, offsets};
use super::scanner::Scanner;
use super::tables::Tables;
use super::{Bounds, Event, RECORDS_PER_TURN, Run, fields, next_turn};
use crate::error::Result;
use crate::format::schema_id;
use crate::plan::Plan;
use crate::services::{Services, learn_schema};

/// The offsets to read in each partition.
async fn ranges(
    client: &Client,
    topic: &TopicName,
    bounds: &Bounds,
) -> Result<Vec<(i32, Range<i64>)>> {
    let ends = offsets(client, topic, OffsetSpec::Latest).await?;
    let time = *bounds.time.start();
    let from = if time > 0 {
        OffsetSpec::At(Timestamp(time))
    } else {
        OffsetSpec::Earliest
    };
    let starts = offsets(client, topic, from).await?;

    let key_partition = match &bounds.key {
        Some(key) if !ends.is_empty() => Some(partition_of_key(key, ends.len() as i32).get()),
        _ => None,
    };

    let mut ranges = Vec::new();
    for (partition, (start, end)) in (0..).zip(starts.into_iter().zip(ends)) {
        // The start is -1 if no record is as late as the bound on the time.
        let can_match = start >= 0
            && bounds.partition.contains(&i64::from(partition))
            && key_partition.is_none_or(|only| only == partition);
        let start = start.max(*bounds.offset.start());
        let end = end.min(bounds.offset.end().saturating_add(1));
        if can_match && start < end {
            ranges.push((partition, start..end));
        }
    }
    Ok(ranges)
}

struct Chunk {
    partition: i32,
    records: Vec<Record>,
    /// How many offsets it covers.
    offsets: u64,
    is_last: bool,
}

/// Sends the records in `ranges` to `chunks`. With `copies`, it takes those whose keys start with
/// the prefix from the server's copy of the table, if that fits in memory.
///
/// It ends at the first error, or when nothing receives any more.
async fn fetch(
    client: Client,
    topic: TopicName,
    ranges: Vec<(i32, Range<i64>)>,
    copies: Option<(Arc<Tables>, Bytes)>,
    chunks: mpsc::Sender<Result<Chunk>>,
) {
    for (partition, Range { mut start, end }) in ranges {
        if let Some((tables, prefix)) = &copies
            && let Some(records) = tables
                .latest(&client, &topic, partition, &(start..end), prefix.clone())
                .await
                .transpose()
        {
            let chunk = records.map(|records| Chunk {
                partition,
                records,
                offsets: end.abs_diff(start),
                is_last: true,
            });
            if chunks.send(chunk).await.is_err() {
                return;
            }
            continue;
        }

        while start < end {
            let fetched = match fetch_kept(&client, &topic, partition, start).await {
                Ok(fetched) => fetched,
                Err(error) => {
                    _ = chunks.send(Err(error)).await;
                    return;
                }
            };

            let next = fetched.next_offset.get().min(end);
            let mut records = fetched.records;
            records.truncate(records.partition_point(|record| record.offset.get() < end));
            let chunk = Chunk {
                partition,
                records,
                offsets: next.abs_diff(start),
                is_last: next == end,
            };
            if chunks.send(Ok(chunk)).await.is_err() {
                return;
            }
            start = next;
        }
    }
}

impl Run<'_> {
    pub(super) async fn scan(
        &self,
        query: &Query,
        plan: Arc<Plan>,
        unsampled: Vec<usize>,
    ) -> Result<()> {
        let source = plan.inputs[0].source.clone();
        let client = &self.cluster.client;
        let env = self.cluster.env();
        let alias = &query.from.alias.as_ref().unwrap_or(&query.from.name).text;
        let mut bounds = Bounds::new(
            query.filter.as_ref(),
            &source,
            &Scope::new(source.scope_columns(alias)),
            &env,
        );

        // Other writers may partition and spell keys differently.
        if source.kind == SourceKind::Stream
            || self.catalogue.writers(&source.name).next().is_none()
        {
            bounds.key = None;
        }

        let mut scanner = Scanner::new(
            plan.clone(),
            self.limits,
            env,
            self.cluster.surroundings().problems,
        )?;
        scanner.unseen = unsampled;

        let ranges = ranges(client, &source.topic, &bounds).await?;
        let mut done = 0;
        let total = ranges
            .iter()
            .map(|(_, range)| range.end.abs_diff(range.start))
            .sum();
        self.send_columns(&plan).await;

        // In a copy, keys are equal only if their bytes are, which schema ids prevent. A copy also
        // starts where the partition does.
        let is_whole = *bounds.time.start() <= 0 && *bounds.offset.start() <= 0;
        let is_copied = source.kind == SourceKind::Table
            && source.key.format.in_registry().is_none()
            && is_whole;
        let copies = match self.tables {
            Some(tables) if is_copied => {
                Some((tables.clone(), bounds.key.clone().unwrap_or_default()))
            }
            _ => None,
        };

        let (sender, mut chunks) = mpsc::channel(1);
        client.runtime().spawn(
            Lane::Data,
            "sql fetch",
            fetch(client.clone(), source.topic.clone(), ranges, copies, sender),
        );

        let can_match = |record: &&Record| match &bounds.key {
            Some(prefix) => record
                .key
                .as_ref()
                .is_some_and(|key| key.starts_with(prefix)),
            // In a table, a record outside the time range still replaces the row of its key.
            None => {
                source.kind == SourceKind::Table || bounds.time.contains(&record.timestamp.get())
            }
        };
        let selects_all_fields = source.is_topic
            && source.value.format.in_registry().is_some()
            && query
                .select
                .iter()
                .any(|item| matches!(item, SelectItem::All { .. }));

        let mut left_out = BTreeSet::new();
        while !scanner.is_complete()
            && let Some(chunk) = chunks.recv().await.transpose()?
        {
            for (count, record) in (1..).zip(chunk.records.iter().filter(can_match)) {
                if count % RECORDS_PER_TURN == 0 {
                    next_turn().await;
                }

                while let Some(id) = scanner.feed(chunk.partition, record)? {
                    learn_schema(&**self.cluster, id, &mut scanner.known).await?;

                    // A schema that the sample did not have may have further fields.
                    let value_schema = record
                        .value
                        .as_deref()
                        .and_then(|value| schema_id(value, &record.headers));
                    let is_value_schema = value_schema.is_some_and(|(value_id, _)| value_id == id);
                    if selects_all_fields
                        && is_value_schema
                        && let Some(Ok(schema)) = scanner.known.get(&id)
                    {
                        left_out.extend(fields::missing_from(&source, schema));
                    }
                }

                if scanner.is_complete() {
                    break;
                } else if scanner.is_full() {
                    self.send_rows(&plan, scanner.take(), false).await;
                }
            }

            if chunk.is_last {
                scanner.end_partition()?;
            }

            done += chunk.offsets;
            self.send_rows(&plan, scanner.take(), false).await;
            self.send(Event::Progress { done, total }).await;
        }

        scanner.finish()?;
        self.send_rows(&plan, scanner.take(), false).await;

        if done > 0 {
            for slot in &scanner.unseen {
                let name = &source.columns[slot - source.first_slot()].name;
                let warning = format!("No record that was read has a value for the field {name}.");
                self.send(Event::Warning(warning)).await;
            }
        }

        if !left_out.is_empty() {
            let names = Vec::from_iter(left_out).join(", ");
            let warning = format!(
                "Records outside the sample have fields that * leaves out: {names}. Name them."
            );
            self.send(Event::Warning(warning)).await;
        }

        self.send_problems(&scanner.problems).await;
        Ok(())
    }
}
