//! The task. It writes records before `put` returns, so a slow service slows the consumer down.

use std::collections::BTreeMap;

use milena_connect_api::{
    BoxFuture, Context, Error, Opening, Origin, Ownership, Result, Runtime, Sink, SinkRecord,
};

use crate::action::{Action, Converter};
use crate::indices::Indices;
use crate::keys::Flavor;
use crate::service::{Retries, Service};
use crate::settings::{OnRejection, Settings};
use crate::writer::{Rejection, Writer};

pub fn open(flavor: Flavor, context: Context) -> Opening<dyn Sink> {
    Box::pin(async move {
        let settings = Settings::read(flavor, &context.config)?;
        let sink: Box<dyn Sink> = Box::new(SearchSink {
            service: Service::new(&context.runtime, &settings, context.task),
            converter: Converter::new(&context.config),
            indices: Indices::default(),
            refused_batch: None,
            was_unguarded: false,
            settings,
            runtime: context.runtime,
            connector: context.connector,
        });
        Ok(sink)
    })
}

struct SearchSink {
    runtime: Runtime,
    connector: String,
    settings: Settings,
    service: Service,
    converter: Converter,
    indices: Indices,
    refused_batch: Option<RefusedBatch>,
    was_unguarded: bool,
}

/// The last records of which some were reported to the worker.
///
/// The worker takes an error to mean that none was written, and passes them again in parts. But a
/// bulk request is no transaction: the others are written. So the parts are answered from here.
struct RefusedBatch {
    first: Origin,
    last_offset: i64,
    /// By offset.
    reasons: BTreeMap<i64, String>,
}

impl RefusedBatch {
    fn contains(&self, origin: &Origin) -> bool {
        origin.topic == self.first.topic
            && origin.partition == self.first.partition
            && (self.first.offset..=self.last_offset).contains(&origin.offset)
    }

    fn answer(&self, records: &[SinkRecord]) -> Result<()> {
        let reason_of = |record: &SinkRecord| self.reasons.get(&record.origin.offset);
        match records.iter().find_map(reason_of) {
            Some(reason) => Err(Error::Data(reason.clone())),
            None => Ok(()),
        }
    }
}

/// A record that was not written.
struct Unwritten {
    offset: i64,
    reason: String,
    handling: OnRejection,
}

impl Sink for SearchSink {
    fn put<'a>(&'a mut self, records: &'a [SinkRecord]) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.take(records, None))
    }

    fn put_owned<'a>(
        &'a mut self,
        records: &'a [SinkRecord],
        ownership: &'a dyn Ownership,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.take(records, Some(ownership)))
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<()>> {
        self.refused_batch = None;
        Box::pin(async { Ok(()) })
    }
}

impl SearchSink {
    /// `records` are of one partition, in its order.
    async fn take(
        &mut self,
        records: &[SinkRecord],
        ownership: Option<&dyn Ownership>,
    ) -> Result<()> {
        let (Some(first), Some(last)) = (records.first(), records.last()) else {
            return Ok(());
        };
        if let Some(batch) = &self.refused_batch
            && batch.contains(&first.origin)
            && batch.contains(&last.origin)
        {
            return batch.answer(records);
        }

        let (skipped, reported): (Vec<_>, Vec<_>) = self
            .write(records, ownership)
            .await?
            .into_iter()
            .partition(|unwritten| unwritten.handling == OnRejection::Skip);

        if let Some(Unwritten { offset, reason, .. }) = skipped.first() {
            let Origin {
                topic, partition, ..
            } = &first.origin;
            tracing::warn!(
                "connector {}: skipped {} records of {topic}-{partition}; at offset {offset}, \
                 {reason}",
                self.connector,
                skipped.len()
            );
        }

        if reported.is_empty() {
            return Ok(());
        }
        let reasons = reported
            .into_iter()
            .map(|unwritten| (unwritten.offset, unwritten.reason));
        let batch = self.refused_batch.insert(RefusedBatch {
            first: first.origin.clone(),
            last_offset: last.origin.offset,
            reasons: reasons.collect(),
        });
        batch.answer(records)
    }

    async fn write(
        &mut self,
        records: &[SinkRecord],
        ownership: Option<&dyn Ownership>,
    ) -> Result<Vec<Unwritten>> {
        let mut unwritten = Vec::new();

        let mut by_index: BTreeMap<String, Vec<Action>> = BTreeMap::new();
        for (place, record) in records.iter().enumerate() {
            match self.convert(place, record) {
                Ok(Some((index, action))) => by_index.entry(index).or_default().push(action),
                Ok(None) => {}
                Err(Error::Data(reason)) => unwritten.push(Unwritten {
                    offset: record.origin.offset,
                    reason,
                    handling: self.settings.on_invalid,
                }),
                Err(error) => return Err(error),
            }
        }

        for (index, actions) in by_index {
            if let Some(action) = actions.iter().find(|action| action.document.is_some()) {
                self.prepare(&index, &records[action.record]).await?;
            }

            let mut writer = Writer {
                runtime: &self.runtime,
                settings: &self.settings,
                service: &mut self.service,
                ownership,
                index: &index,
                was_unguarded: &mut self.was_unguarded,
            };
            for (place, rejection) in writer.write(actions).await? {
                let (reason, handling) = match rejection {
                    Rejection::Malformed(reason) => (
                        format!("`{index}` rejects the document: {reason}"),
                        self.settings.on_malformed,
                    ),
                    Rejection::Duplicate => (
                        format!("`{index}` has a document with this id, and cannot replace it"),
                        self.settings.on_duplicate,
                    ),
                    Rejection::Outdated => (
                        format!("`{index}` has this or a newer version of the document"),
                        self.settings.on_outdated,
                    ),
                };
                unwritten.push(Unwritten {
                    offset: records[place].origin.offset,
                    reason,
                    handling,
                });
            }
        }
        Ok(unwritten)
    }

    /// The action of `record` with the name of its index.
    fn convert(&mut self, place: usize, record: &SinkRecord) -> Result<Option<(String, Action)>> {
        let Some(action) = self.converter.action(&self.settings, place, record)? else {
            return Ok(None);
        };
        let index = self.settings.targets.name_for(&record.record.topic)?;
        Ok(Some((index, action)))
    }

    async fn prepare(&mut self, index: &str, first: &SinkRecord) -> Result<()> {
        let mut retries = Retries::new(&self.runtime, &self.settings);
        loop {
            let preparing =
                self.indices
                    .prepare(&mut self.service, &self.settings, index, &first.record);
            match preparing.await {
                Err(Error::Retriable(reason)) => retries.wait(reason).await?,
                result => return result,
            }
        }
    }
}
