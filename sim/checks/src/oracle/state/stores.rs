//! Compares the stores of Streams with their changelogs, for the oracle `store-state`.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_batch::{Batch, Record};
use milena_probe::Digest;
use milena_streams::{StoreEntries, StoreSpec};
use milena_types::{Offset, PartitionIndex, ProducerId, TopicId, TopicIdPartition};

use super::replay::{Model, Replays};
use super::written::{Batches, marker_in};
use super::{Audit, Verdict};

#[derive(Default)]
pub(super) struct Stores {
    /// By the id of the changelog.
    specs: BTreeMap<TopicId, StoreSpec>,
    replays: Replays<Changelog>,
}

#[derive(Default)]
struct Changelog {
    /// For each key, its last committed record and those of open transactions, in order.
    records: BTreeMap<Bytes, Vec<(Option<ProducerId>, Record)>>,
    /// The keys that each open transaction has written.
    open: BTreeMap<ProducerId, Vec<Bytes>>,
    has_plain_records: bool,
}

impl Stores {
    pub fn audit(&mut self, audit: &Audit) -> Verdict {
        if let Some((spec, topic_id)) = audit.of::<StoreSpec, TopicId>() {
            self.specs.insert(*topic_id, spec.clone());
        }

        let (store, step) = audit.of::<StoreEntries, &str>()?;
        let topic_id = store.topic_id.parse().ok()?;
        let spec = self.specs.get(&topic_id).filter(|spec| !spec.global)?;
        let &(index, end) = store.offsets.first()?;
        let history = audit.written.get(TopicIdPartition {
            topic_id,
            partition: PartitionIndex(index),
        })?;

        let log = history.read_to(Offset(end))?;
        if !log.last()?.header.attributes.is_transactional() {
            return None;
        }
        let later = &history.newest()?[log.len()..];
        Some(self.replays.check(audit, history, log, |changelog| {
            changelog
                .compare(spec, store, later)
                .map_err(|problem| format!("{problem}; in {step}"))
        }))
    }
}

impl Model for Changelog {
    fn apply(&mut self, batch: &Batch, record: &Record) -> Result<(), String> {
        let producer = batch.header.producer_id;
        self.has_plain_records |= !batch.header.attributes.is_transactional();

        let Some(marker) = marker_in(batch) else {
            let key = record.key.clone().unwrap_or_default();
            self.open.entry(producer).or_default().push(key.clone());
            self.records
                .entry(key)
                .or_default()
                .push((Some(producer), record.clone()));
            return Ok(());
        };

        for key in self.open.remove(&producer).unwrap_or_default() {
            let records = self.records.entry(key).or_default();
            if !marker.committed {
                records.retain(|(writer, _)| *writer != Some(producer));
            } else if let Some(last) = records
                .iter()
                .rposition(|(writer, _)| *writer == Some(producer))
            {
                records.drain(..last);
                records[0].0 = None;
            }
        }
        Ok(())
    }
}

impl Changelog {
    /// `later` are the batches after the position of `store`.
    fn compare(
        &self,
        spec: &StoreSpec,
        store: &StoreEntries,
        later: &Batches,
    ) -> Result<(), String> {
        // The position of a task lies before the marker of its own commit. Which transaction that
        // is shows only if no other one is undecided.
        let outcome = |producer: ProducerId| {
            let own = later
                .iter()
                .filter(|batch| batch.header.producer_id == producer);
            own.filter_map(|batch| marker_in(batch))
                .map(|marker| marker.committed)
                .next()
        };
        let is_ambiguous = self.open.len() > 1
            && self
                .open
                .keys()
                .any(|producer| outcome(*producer).is_none());
        if is_ambiguous || self.has_plain_records {
            return Ok(());
        }
        let value_of = |key: &Bytes| {
            let mut records = self.records.get(key)?.iter();
            let (_, last) = records.rfind(|(writer, _)| writer.and_then(outcome) != Some(false))?;
            last.value.as_ref()
        };

        let mut values = BTreeMap::new();
        if store.is_complete {
            values.extend(self.records.keys().map(|key| (key.clone(), None)));
        }
        for (key, value) in &store.entries {
            values.extend(
                spec.to_changelog(key, value.as_ref())
                    .map(|record| (record.key, record.value)),
            );
        }

        // Windows expire without a tombstone.
        let has_windows = spec
            .changelog
            .iter()
            .any(|changelog| changelog.configs.contains_key("retention.ms"));
        let mut actual = Digest::default();
        let mut expected = Digest::default();
        for (key, value) in values {
            if value.as_ref() != value_of(&key) && (value.is_some() || !has_windows) {
                actual.set(format_args!("the value of {key:?}"), value);
                expected.set(format_args!("the value of {key:?}"), value_of(&key));
            }
        }
        actual.compare(&expected)
    }
}
