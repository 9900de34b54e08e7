//! Writes each topic partition to its own series of files.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::{BoxFuture, Context, Result, Sink, SinkRecord};
use milena_runtime::{Disk, io};

use super::changes::Changes;
use super::output::Output;
use super::parquet::ParquetSink;
use super::readable::Readable;
use super::render::{Rendered, Renderer};
use crate::keys::{self, Format};
use crate::task_error;

/// With more series than this, a task flushes and forgets them all; each then starts a new file.
const OUTPUTS_MAX: usize = 10_000;
/// A series writes when this much is waiting.
const PENDING_BYTES_MAX: usize = 1 << 20;

/// What the records in one series of files have in common.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Series {
    /// The topic after the transforms.
    topic: Arc<str>,
    origin_topic: Arc<str>,
    origin_partition: i32,
}

struct DirectorySink {
    context: Context,
    disk: Arc<dyn Disk>,
    extension: &'static str,
    changes: Changes,
    readable: Readable,
    renderer: Renderer,
    roll_bytes: u64,
    roll_time: Duration,
    outputs: BTreeMap<Series, Output>,
}

pub async fn open(context: Context) -> Result<Box<dyn Sink>> {
    let directory = context.config.get("directory").unwrap_or("");
    let disk = context.runtime.storage.attach(directory, true).await;
    let disk = disk.map_err(task_error)?;

    let format = keys::format(&context.config);
    let extension = match format {
        Format::Lines => "txt",
        Format::Csv => "csv",
        Format::JsonLines => "jsonl",
        Format::Parquet => return Ok(Box::new(ParquetSink::new(context, disk)?)),
    };
    Ok(Box::new(DirectorySink {
        disk,
        extension,
        changes: Changes::new(&context.config),
        readable: Readable::new(format),
        renderer: Renderer::new(&context.config)?,
        roll_bytes: context.config.parse("roll.bytes")?,
        roll_time: Duration::from_millis(context.config.parse("roll.ms")?),
        outputs: BTreeMap::new(),
        context,
    }))
}

impl DirectorySink {
    async fn write(&mut self, values: Vec<(&SinkRecord, Rendered<'_>)>) -> io::Result<()> {
        let now = self.context.runtime.clock.now();
        let mut touched = BTreeSet::new();

        for (SinkRecord { record, origin }, value) in values {
            let series = Series {
                topic: record.topic.clone(),
                origin_topic: origin.topic.clone(),
                origin_partition: origin.partition,
            };
            let output = self.outputs.entry(series.clone()).or_insert_with(|| {
                let owner = [&*self.context.connector, &*origin.topic];
                Output::new(&self.disk, owner, &record.topic, origin.partition)
            });
            output.take_over_if_needed().await?;

            // A task appends only to a file that it has created.
            let wider = self.renderer.wider_columns(&output.columns, &value);
            let is_old_or_foreign = output
                .created
                .is_none_or(|created| created.after(self.roll_time) <= now);
            let is_full = output.length() >= self.roll_bytes;
            if wider.is_some() || is_old_or_foreign || is_full {
                output.roll(self.extension, now).await?;
                if let Some(wider) = wider {
                    output.columns = wider;
                }
                self.renderer.start(&output.columns, &mut output.pending);
            }

            self.renderer
                .append(&output.columns, &value, &mut output.pending);
            if output.pending.len() >= PENDING_BYTES_MAX {
                output.write().await?;
            }

            touched.insert(series);
        }

        for series in touched {
            if let Some(output) = self.outputs.get_mut(&series) {
                output.write().await?;
            }
        }

        Ok(())
    }
}

impl Sink for DirectorySink {
    fn put<'a>(&'a mut self, records: &'a [SinkRecord]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let mut converted = Vec::with_capacity(records.len());
            for record in records {
                converted.push(self.readable.convert(self.changes.value(record)?)?);
            }

            // All values are rendered first, since a refused one must leave the others unwritten.
            let mut values = Vec::with_capacity(records.len());
            for (record, data) in records.iter().zip(&converted) {
                if let Some(value) = self.renderer.render(data)? {
                    values.push((record, value));
                }
            }

            if self.outputs.len() > OUTPUTS_MAX {
                self.flush().await?;
                self.outputs.clear();
            }

            self.write(values).await.map_err(task_error)
        })
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async {
            for output in self.outputs.values_mut() {
                output.flush().await.map_err(task_error)?;
            }
            Ok(())
        })
    }
}
