//! Writes Parquet files to a directory, each record exactly once.
//!
//! A Parquet file cannot grow, so rows wait in memory, and a file gets its name only when it is
//! whole and synced. That name comes from a [`Plan`], which the consumer group stores first. After
//! a crash, the next task finds the same plan, and so the same name.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::{
    BoxFuture, Context, Error, PlannedWrite, Result, Sink, SinkPartition, SinkRecord, StagedSink,
    Value,
};
use milena_connect_convert::{SchemaCache, schema_weight, value_weight};
use milena_connect_parquet::{Codec, Table, Times};
use milena_runtime::{Disk, Open, Runtime, io};
use milena_types::Instant;

use super::changes::Changes;
use super::output::escaped;
use super::readable::Readable;
use crate::keys::Format;
use crate::task_error;

/// When the rows of a task take this much memory, those of its largest partition are written.
const WAITING_BYTES_MAX: usize = 128 << 20;
/// A partition is written when its rows need this many files.
const FILES_MAX: usize = 100;

pub struct ParquetSink {
    runtime: Runtime,
    disk: Arc<dyn Disk>,
    changes: Changes,
    readable: Readable,
    tables: SchemaCache<Arc<Table>>,
    roll_bytes: usize,
    delay: Duration,
    backlogs: BTreeMap<SinkPartition, Backlog>,
}

/// One write of one partition.
#[derive(Clone, Copy)]
struct Plan {
    /// It covers the unwritten records before this offset.
    end: i64,
    /// Random, so that neither another connector nor a topic that starts again replaces a file.
    id: u64,
}

/// The unwritten records of a partition.
#[derive(Default)]
struct Backlog {
    /// In the order of their first rows.
    files: Vec<Rows>,
    /// The memory of the files.
    bytes: usize,
    /// When the rows must be written at the latest.
    due: Option<Instant>,
    /// The offset after the last record that was read.
    position: i64,
    /// What an earlier task has begun.
    unfinished: Option<Plan>,
}

/// The content of one file.
struct Rows {
    /// The topic after the transforms.
    topic: Arc<str>,
    table: Arc<Table>,
    /// Each with its offset.
    values: Vec<(i64, Value)>,
}

impl Plan {
    fn parse(text: &str) -> Option<Plan> {
        let mut words = text.strip_prefix("parquet ")?.split(' ');
        Some(Plan {
            end: words.next()?.parse().ok()?,
            id: words.next()?.parse().ok()?,
        })
    }

    fn of(self, partition: &SinkPartition) -> PlannedWrite {
        PlannedWrite {
            partition: partition.clone(),
            end: self.end,
            plan: format!("parquet {} {}", self.end, self.id),
        }
    }
}

impl Backlog {
    fn push(&mut self, topic: &Arc<str>, table: &Arc<Table>, offset: i64, value: Value) {
        self.bytes += value_weight(&value);
        let fits = |rows: &&mut Rows| {
            rows.topic == *topic
                && (Arc::ptr_eq(&rows.table, table) || rows.table.schema() == table.schema())
        };
        if let Some(rows) = self.files.iter_mut().rfind(fits) {
            rows.values.push((offset, value));
            return;
        }

        self.bytes += schema_weight(table.schema());
        self.files.push(Rows {
            topic: topic.clone(),
            table: table.clone(),
            values: vec![(offset, value)],
        });
    }

    /// Removes the rows before `end`.
    fn take(&mut self, end: i64) -> Vec<Rows> {
        let mut taken = std::mem::take(&mut self.files);
        self.bytes = 0;
        for Rows {
            topic,
            table,
            values,
        } in &mut taken
        {
            let count = values.partition_point(|(offset, _)| *offset < end);
            for (offset, value) in values.drain(count..) {
                self.push(topic, table, offset, value);
            }
        }

        // A task that starts at `end` must number the remaining files alike.
        self.files.sort_by_key(|rows| rows.values[0].0);
        if self.files.is_empty() {
            self.due = None;
        }
        taken.retain(|rows| !rows.values.is_empty());
        taken
    }
}

impl ParquetSink {
    pub fn new(context: Context, disk: Arc<dyn Disk>) -> Result<ParquetSink> {
        let config = &context.config;
        let delay_ms = u64::min(config.parse("parquet.delay.ms")?, config.parse("roll.ms")?);
        Ok(ParquetSink {
            disk,
            changes: Changes::new(config),
            readable: Readable::new(Format::Parquet),
            tables: SchemaCache::default(),
            roll_bytes: config.parse("roll.bytes")?,
            delay: Duration::from_millis(delay_ms),
            backlogs: BTreeMap::new(),
            runtime: context.runtime,
        })
    }

    fn row(&mut self, record: &SinkRecord) -> Result<(Arc<Table>, Value)> {
        let data = self
            .readable
            .convert(self.changes.value(record)?)?
            .into_owned();
        let new_table = || Table::new(data.schema.as_ref(), Times::All).map(Arc::new);
        let table = match &data.schema {
            Some(schema) => self.tables.get(schema, new_table)?.clone(),
            None => new_table()?,
        };
        table.check(&data.value)?;
        Ok((table, data.value))
    }

    async fn write_files(&mut self, planned: &PlannedWrite) -> Result<()> {
        let plan = Plan::parse(&planned.plan).expect("`next_write` has made the plan");
        let backlog = self.backlogs.entry(planned.partition.clone()).or_default();
        let files = backlog.take(plan.end);
        let is_repeated = backlog.unfinished.take().is_some();

        let tag = format!(
            "-{}-{:019}-{:016x}-",
            planned.partition.partition, plan.end, plan.id
        );
        if is_repeated && settle(&*self.disk, &tag).await.map_err(task_error)? {
            return Ok(());
        }

        // File 0 comes last, and so shows that the write is complete.
        for (
            number,
            Rows {
                topic,
                table,
                values,
            },
        ) in files.into_iter().enumerate().rev()
        {
            let render = move || table.render(Codec::Snappy, values.iter().map(|(_, value)| value));
            let content = self.runtime.blocking(render).await;
            let content =
                content.map_err(|error| Error::Fatal(format!("cannot encode Parquet: {error}")))?;

            // A former owner of the partition may still be writing its own temporary file.
            let temporary = format!(".{:016x}{tag}new", self.runtime.entropy.next_u64());
            let name = format!("{:.150}{tag}{number}.parquet", escaped(&topic));
            publish(&*self.disk, &temporary, &name, content)
                .await
                .map_err(task_error)?;
        }
        Ok(())
    }
}

async fn publish(disk: &dyn Disk, temporary: &str, name: &str, content: Vec<u8>) -> io::Result<()> {
    let file = disk.open(temporary, Open::New).await?;
    file.write_at(0, &[content.into()]).await?;
    disk.sync(&file).await?;
    disk.rename(temporary, name).await?;
    disk.sync_dir("").await
}

/// Removes the temporary files of an interrupted write, and returns whether it was complete. Its
/// files are then kept as they are, since the topic may have lost records in the meantime.
async fn settle(disk: &dyn Disk, tag: &str) -> io::Result<bool> {
    let mut is_complete = false;
    for entry in disk.list("").await? {
        match entry.name.rsplit_once(tag) {
            Some((_, "new")) => disk.remove(&entry.name).await?,
            Some((_, "0.parquet")) => is_complete = true,
            _ => {}
        }
    }

    // The earlier task may have ended between the rename and its sync.
    disk.sync_dir("").await?;
    Ok(is_complete)
}

impl Sink for ParquetSink {
    fn put<'a>(&'a mut self, records: &'a [SinkRecord]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            // All values are checked first, since a refused one must leave the others untaken.
            let mut rows = Vec::with_capacity(records.len());
            for record in records {
                if record.record.value.value != Value::Null {
                    rows.push((record, self.row(record)?));
                }
            }

            let due = self.runtime.clock.now().after(self.delay);
            for (SinkRecord { record, origin }, (table, value)) in rows {
                let backlog = self.backlogs.entry(origin.into()).or_default();
                backlog.due.get_or_insert(due);
                backlog.push(&record.topic, &table, origin.offset, value);
            }
            Ok(())
        })
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async { Ok(()) })
    }

    fn keeps_nulls(&self) -> bool {
        true
    }

    fn staged(&mut self) -> Option<&mut dyn StagedSink> {
        Some(self)
    }
}

impl StagedSink for ParquetSink {
    fn begin(&mut self, partition: &SinkPartition, plan: &str) -> Result<()> {
        let backlog = Backlog {
            unfinished: Plan::parse(plan),
            ..Backlog::default()
        };
        self.backlogs.insert(partition.clone(), backlog);
        Ok(())
    }

    fn advance(&mut self, partition: &SinkPartition, position: i64) {
        if let Some(backlog) = self.backlogs.get_mut(partition) {
            backlog.position = position;
        }
    }

    fn drain(&mut self, partition: &SinkPartition) {
        if let Some(Backlog { due: Some(due), .. }) = self.backlogs.get_mut(partition) {
            *due = self.runtime.clock.now();
        }
    }

    fn next_write(&mut self) -> Option<PlannedWrite> {
        let now = self.runtime.clock.now();
        let sizes = self.backlogs.values().map(|backlog| backlog.bytes);
        let bytes_max = if sizes.clone().sum::<usize>() < WAITING_BYTES_MAX {
            self.roll_bytes
        } else {
            sizes.max()?
        };

        for (partition, backlog) in &self.backlogs {
            let is_full = backlog.bytes >= bytes_max || backlog.files.len() >= FILES_MAX;
            let plan = match backlog.unfinished {
                Some(plan) if backlog.position >= plan.end => plan,
                None if backlog.due.is_some_and(|due| is_full || due <= now) => Plan {
                    end: backlog.position,
                    id: self.runtime.entropy.next_u64(),
                },
                _ => continue,
            };
            return Some(plan.of(partition));
        }
        None
    }

    fn write<'a>(&'a mut self, planned: &'a PlannedWrite) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.write_files(planned))
    }

    fn holds(&self, partition: &SinkPartition) -> bool {
        self.backlogs
            .get(partition)
            .is_some_and(|backlog| backlog.unfinished.is_some() || !backlog.files.is_empty())
    }
}
