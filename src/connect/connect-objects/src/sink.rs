//! The task: it sorts records into backlogs, and writes the objects that they give.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use milena_connect_api::{
    BoxFuture, Context, Error, PlannedWrite, Result, Runtime, Sink, SinkPartition, SinkRecord,
    StagedSink, Value,
};
use milena_connect_convert::{KeptNulls, PlainJson};

use crate::aiven::Template;
use crate::backlog::{Backlog, Entry, Object};
use crate::bucket::Bucket;
use crate::format::Encoder;
use crate::keys::positive;
use crate::partitioner::Partitioner;
use crate::settings::{Flavor, Layout, Settings};

/// The objects that a task writes at the same time.
const UPLOADS_MAX: usize = 8;

struct ObjectSink {
    runtime: Runtime,
    settings: Arc<Settings>,
    bucket: Bucket,
    encoder: Encoder,
    nulls: KeptNulls,
    /// For the fields of Aiven's JSON.
    json: PlainJson,
    backlogs: BTreeMap<SinkPartition, Backlog>,
}

/// Opens a task.
pub async fn open(flavor: Flavor, context: Context) -> Result<Box<dyn Sink>> {
    let config = &flavor.complete(&context.config);
    let settings = flavor.settings(config)?;
    let bucket = Bucket::open(&context.runtime, flavor.bucket_keys(), config).await?;

    if let Layout::Confluent { partitioner, .. } = &settings.layout
        && !matches!(partitioner, Partitioner::Time(_))
        && positive(config, "rotate.interval.ms").is_some()
    {
        tracing::warn!(
            "{}: `rotate.interval.ms` has no effect without a partitioner by time; \
             `rotate.schedule.interval.ms` has",
            context.connector
        );
    }

    Ok(Box::new(ObjectSink {
        encoder: Encoder::new(config),
        nulls: KeptNulls::new(config),
        json: PlainJson::like_converter(false),
        runtime: context.runtime,
        settings: Arc::new(settings),
        bucket,
        backlogs: BTreeMap::new(),
    }))
}

impl ObjectSink {
    fn take(&mut self, records: &[SinkRecord]) -> Result<()> {
        let now = self.runtime.clock.wall().get();

        // If one record is refused, none may be taken. So all that can fail comes first.
        let mut entries = Vec::with_capacity(records.len());
        for record in records {
            if let Layout::Confluent {
                skips_tombstones, ..
            } = self.settings.layout
                && record.record.value.value == Value::Null
            {
                if skips_tombstones {
                    continue;
                }
                let message =
                    "the value is null; behavior.on.null.values=ignore skips such records";
                return Err(Error::Data(message.to_owned()));
            }

            let partition = SinkPartition::from(&record.origin);
            let record = self.nulls.apply(record)?;
            let entry = self.entry(&partition, &record, now)?;
            entries.push((partition, entry));
        }

        for (partition, entry) in entries {
            let backlog = self.backlogs.entry(partition).or_default();
            backlog.close_if_due(now);
            backlog.push(entry, &self.settings.rotation, now);
        }
        Ok(())
    }

    fn entry(&mut self, partition: &SinkPartition, record: &SinkRecord, now: i64) -> Result<Entry> {
        let settings = &self.settings;
        let offset = record.origin.offset;

        let backlog = self.backlogs.get(partition);
        let inherited_time = backlog.and_then(|backlog| backlog.inherited_time(offset));
        let now = inherited_time.unwrap_or(now);

        let (time, stem, data) = match &settings.layout {
            Layout::Confluent {
                names, partitioner, ..
            } => {
                let time = partitioner.time(record, now)?;
                let directories = partitioner.directories(record, time)?;
                let stem = names.stem(&record.record.topic, &directories, &record.origin)?;
                (time, stem, &record.record.value)
            }
            Layout::Aiven { template, output } => (
                now,
                template.stem(record, now)?,
                &output.data(record, &mut self.json)?,
            ),
        };

        let (shape, row) = self.encoder.encode(&settings.format, data)?;
        Ok(Entry {
            offset,
            time,
            stem,
            shape,
            row,
        })
    }

    /// Ends the largest groups until the others fit into `buffer.max.bytes`.
    fn make_room(&mut self) {
        let mut bytes: usize = self.backlogs.values().map(Backlog::open_bytes).sum();
        while bytes > self.settings.buffer_bytes_max {
            let closable = self
                .backlogs
                .values_mut()
                .filter(|backlog| backlog.can_close());
            let Some(largest) = closable.max_by_key(|backlog| backlog.open_bytes()) else {
                return;
            };
            bytes -= largest.open_bytes();
            largest.close();
        }
    }

    async fn write_objects(&mut self, planned: &PlannedWrite) -> Result<()> {
        let backlog = self.backlogs.entry(planned.partition.clone()).or_default();
        let mut objects = backlog.take(planned.end).into_iter().peekable();

        while objects.peek().is_some() {
            let mut uploads = Vec::new();
            for object in objects.by_ref().take(UPLOADS_MAX) {
                uploads.push(upload(&self.runtime, &self.settings, &self.bucket, object));
            }
            // All uploads end before the error of one ends the task.
            join_all(uploads)
                .await
                .into_iter()
                .collect::<Result<()>>()?;
        }
        Ok(())
    }
}

async fn upload(
    runtime: &Runtime,
    settings: &Arc<Settings>,
    bucket: &Bucket,
    object: Object,
) -> Result<()> {
    let key = match &settings.layout {
        Layout::Confluent { names, .. } => names.key(&object.stem, object.first_offset),
        Layout::Aiven { .. } => Template::key(&object.stem, object.first_offset),
    };
    let settings = settings.clone();
    let render = move || {
        settings
            .format
            .render(&object.shape, &object.rows, settings.compression)
    };
    let content = runtime.blocking(render).await?;
    bucket.write(&key, content.into()).await
}

impl Sink for ObjectSink {
    fn put<'a>(&'a mut self, records: &'a [SinkRecord]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { self.take(records) })
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<()>> {
        let message = "the S3 sink writes only after its plan is stored";
        Box::pin(async { Err(Error::Fatal(message.to_owned())) })
    }

    fn staged(&mut self) -> Option<&mut dyn StagedSink> {
        Some(self)
    }
}

impl StagedSink for ObjectSink {
    fn begin(&mut self, partition: &SinkPartition, plan: &str) -> Result<()> {
        // Those of partitions that the task has given up would stay for ever.
        self.backlogs.retain(|_, backlog| !backlog.is_empty());
        self.backlogs.insert(partition.clone(), Backlog::new(plan)?);
        Ok(())
    }

    fn advance(&mut self, partition: &SinkPartition, position: i64) {
        if let Some(backlog) = self.backlogs.get_mut(partition) {
            backlog.advance(position);
        }
    }

    fn drain(&mut self, partition: &SinkPartition) {
        if let Some(backlog) = self.backlogs.get_mut(partition) {
            backlog.close();
        }
    }

    fn next_write(&mut self) -> Option<PlannedWrite> {
        self.make_room();

        let now = self.runtime.clock.wall().get();
        for (partition, backlog) in &mut self.backlogs {
            backlog.close_if_due(now);
            if let Some((plan, end)) = backlog.plan() {
                let partition = partition.clone();
                return Some(PlannedWrite {
                    partition,
                    end,
                    plan,
                });
            }
        }
        None
    }

    fn write<'a>(&'a mut self, planned: &'a PlannedWrite) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.write_objects(planned))
    }

    fn holds(&self, partition: &SinkPartition) -> bool {
        let backlog = self.backlogs.get(partition);
        backlog.is_some_and(|backlog| !backlog.is_empty())
    }
}
