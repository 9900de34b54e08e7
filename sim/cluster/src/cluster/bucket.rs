//! Reads the objects of tiered partitions in the simulated store.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_batch::Batch;
use milena_types::{LeaderEpoch, Offset};
use milena_world::{Bucket, StoreFaults};

use super::Cluster;
use crate::plan::PlanPartition;
use crate::plan::tiering::BUCKET;

/// The parts of a key: `PREFIX/topic-topicId/partition/startOffset-segmentId.suffix`.
pub(super) struct ObjectKey<'a> {
    pub(super) tp: PlanPartition,
    pub(super) start: Offset,
    /// The key without its suffix.
    pub(super) segment: &'a str,
    pub(super) suffix: &'a str,
}

impl ObjectKey<'_> {
    /// `None` unless `key` belongs to a segment of a numbered topic.
    pub(super) fn parse(key: &str) -> Option<ObjectKey<'_>> {
        let (segment, suffix) = key.rsplit_once('.')?;
        let mut parts = segment.rsplit('/');
        let (start, _segment_id) = parts.next()?.split_once('-')?;
        let partition = parts.next()?;
        let (topic, _topic_id) = parts.next()?.split_once('-')?;

        Some(ObjectKey {
            tp: PlanPartition {
                topic: topic.strip_prefix('t')?.parse().ok()?,
                partition: partition.parse().ok()?,
            },
            start: Offset(start.parse().ok()?),
            segment,
            suffix,
        })
    }
}

/// The whole batches at the beginning of `bytes`.
pub(super) fn batches_in(mut bytes: Bytes) -> Vec<Batch> {
    let mut batches = Vec::new();
    while let Ok(Some(batch)) = Batch::split_first(&mut bytes) {
        batches.push(batch);
    }
    batches
}

impl Cluster {
    /// The bucket of the brokers.
    pub fn bucket(&self) -> Bucket {
        self.world.bucket(BUCKET)
    }

    /// The keys of the objects of `tp`, oldest segment first.
    pub fn stored_keys(&self, tp: PlanPartition) -> Vec<String> {
        let mut keys = self.bucket().keys();
        keys.retain(|key| !key.starts_with(StoreFaults::MOUNT_POINT));
        keys.retain(|key| ObjectKey::parse(key).is_some_and(|key| key.tp == tp));
        keys
    }

    /// All batches of `tp`, if they have left its leader's disk, and the store has each exactly once.
    /// The brokers then change its objects no more.
    pub async fn settled_batches(&self, tp: PlanPartition) -> Option<Vec<Batch>> {
        let snapshot = self.leading_member(tp)?.broker()?.snapshot_now();
        let (partition, _) = snapshot.by_name(&tp.topic_name(), tp.index().get()).ok()?;
        let view = partition.readable(LeaderEpoch::UNKNOWN).await.ok()?.view;

        let mut batches = Vec::new();
        let mut end = Offset::ZERO;
        for objects in self.stored_keys(tp).chunks(3) {
            let [_indexes, log, _manifest] = objects else {
                return None;
            };
            if ObjectKey::parse(log).is_none_or(|key| key.suffix != "log" || key.start != end) {
                return None;
            }

            batches.extend(batches_in(self.bucket().contents(log)?));
            end = batches.last()?.header.next_offset();
        }

        let is_all_remote = view.local_start() == end && view.log_end_offset.offset() == end;
        (is_all_remote && !batches.is_empty()).then_some(batches)
    }

    /// The batches of `tp` in the store, by the offset after each. Segments may overlap.
    pub(super) fn stored_batches(&self, tp: PlanPartition) -> BTreeMap<Offset, Batch> {
        let mut batches = BTreeMap::new();
        if !self.plan.is_tiered(tp) {
            return batches;
        }

        let bucket = self.bucket();
        for key in self.stored_keys(tp) {
            if key.ends_with(".log") {
                for batch in batches_in(bucket.contents(&key).unwrap_or_default()) {
                    batches.insert(batch.header.next_offset(), batch);
                }
            }
        }
        batches
    }

    /// Whether the store has the record of `tp` at `offset`.
    pub(super) fn is_stored(&self, tp: PlanPartition, offset: Offset) -> bool {
        let batches = self.stored_batches(tp);
        let first_beyond = batches.range(offset.next()..).next();
        first_beyond.is_some_and(|(_, batch)| batch.header.base_offset <= offset)
    }
}
