//! Reads the objects of tiered partitions in the simulated store.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_batch::Batch;
use milena_types::Offset;
use milena_world::Bucket;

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
    pub(crate) fn bucket(&self) -> Bucket {
        self.world.bucket(BUCKET)
    }

    /// The batches of `tp` in the store, by the offset after each. Segments may overlap.
    pub(super) fn stored_batches(&self, tp: PlanPartition) -> BTreeMap<Offset, Batch> {
        let mut batches = BTreeMap::new();
        if !self.plan.is_tiered(tp) {
            return batches;
        }

        let bucket = self.bucket();
        for key in bucket.keys() {
            if ObjectKey::parse(&key).is_some_and(|key| key.tp == tp && key.suffix == "log") {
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
