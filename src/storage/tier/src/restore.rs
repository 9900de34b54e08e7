//! Finds the segments from which a partition can be restored, from the store alone. The command
//! and the leader both ask here, so the leader adopts what the command has reported.

use std::collections::BTreeMap;
use std::ops::Range;

use futures_util::{StreamExt, TryStreamExt, stream};
use milena_runtime::ObjectStore;
use milena_tiering::{History, RemoteSegment, Source, newest_segment, restored_run};
use milena_types::{Offset, PartitionIndex, Uuid};

use crate::error::TierError;
use crate::keys::{ObjectKind, SegmentKey, partition_directory};
use crate::manifest::Manifest;
use crate::objects::{EndState, read_end_state, read_manifest};

/// How many manifests are read at the same time.
const READS_AT_ONCE: usize = 16;

/// What a restore brings back of one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Restorable {
    /// The offsets of the records.
    pub offsets: Range<Offset>,
    /// The segments that have them, newest first; at least one.
    pub segments: Vec<RemoteSegment>,
    /// The state of the source's log after them.
    pub end_state: EndState,
    /// The first offset of older objects, if a gap keeps them out.
    pub left_out_from: Option<Offset>,
}

/// What can be restored of `partition` of `source`; `None` if it has no segment, or none that ends
/// at `end`. A manifest that cannot be read is an error, since its segment may be the newest. So is
/// an object that the restore needs, and that is missing or has the wrong size.
pub async fn restorable(
    store: &dyn ObjectStore,
    source: &Source,
    partition: PartitionIndex,
    end: Option<Offset>,
) -> Result<Option<Restorable>, TierError> {
    let directory = partition_directory(&source.topic, source.topic_id, partition);
    let objects = store.list(&directory).await?.into_iter();
    let sizes = BTreeMap::from_iter(objects.map(|object| (object.key, object.size)));
    let keys = Vec::from_iter(sizes.keys().filter_map(|key| SegmentKey::parse(key)));

    let manifests = read_manifests(store, &keys).await?;
    let all = Vec::from_iter(manifests.values().map(Manifest::remote_segment));
    let Some(newest) = newest_segment(&all, end) else {
        return Ok(None);
    };

    let end_state = read_end_state(store, &manifests[&newest.id.id].segment.key).await?;
    let history = history_at(newest, &end_state);
    let segments = restored_run(&all, newest, &history);
    for segment in &segments {
        check_objects(&manifests[&segment.id.id], &sizes)?;
    }

    let oldest = segments.last().expect("the run has the newest segment");
    let start = oldest.start.max(history.start);
    let first_stored = keys
        .iter()
        .map(|(key, _)| key.start.max(history.start))
        .min();
    Ok(Some(Restorable {
        offsets: start..newest.end,
        segments,
        end_state,
        left_out_from: first_stored.filter(|first| *first < start),
    }))
}

/// The source's log when it copied `segment`. Its first leader epoch begins at its log start offset.
fn history_at(segment: &RemoteSegment, state: &EndState) -> History {
    let entries = state.epochs.entries();
    let start = entries.first().map_or(segment.start, |first| first.start);
    History {
        start: start.min(segment.end),
        end: segment.end,
        epochs: entries
            .iter()
            .map(|entry| (entry.epoch, entry.start))
            .collect(),
    }
}

/// The manifests among `keys`, by the id of their segment.
async fn read_manifests(
    store: &dyn ObjectStore,
    keys: &[(SegmentKey, ObjectKind)],
) -> Result<BTreeMap<Uuid, Manifest>, TierError> {
    let mut reads = Vec::new();
    for (key, kind) in keys {
        if *kind == ObjectKind::Manifest {
            reads.push(read_if_present(store, key.clone()));
        }
    }

    let reads = stream::iter(reads).buffered(READS_AT_ONCE);
    let found: Vec<Option<Manifest>> = reads.try_collect().await?;
    let manifests = found.into_iter().flatten();
    Ok(manifests
        .map(|manifest| (manifest.segment.key.id, manifest))
        .collect())
}

/// `None` if the source has deleted the segment since the listing.
async fn read_if_present(
    store: &dyn ObjectStore,
    key: SegmentKey,
) -> Result<Option<Manifest>, TierError> {
    match read_manifest(store, &key).await {
        Err(error) if error.is_not_found() => Ok(None),
        read => read.map(Some),
    }
}

/// Compares the listed `sizes` of a segment's objects with its manifest.
fn check_objects(manifest: &Manifest, sizes: &BTreeMap<String, u64>) -> Result<(), TierError> {
    let mut index_bytes = 0;
    manifest
        .places
        .map(|place| index_bytes = place.range().end.max(index_bytes));

    for (kind, expected) in [
        (ObjectKind::Log, u64::from(manifest.segment.size)),
        (ObjectKind::Indexes, index_bytes),
    ] {
        let object = manifest.segment.key.object(kind);
        let reason = match sizes.get(&object) {
            Some(size) if *size == expected => continue,
            Some(size) => format!("it has {size} bytes instead of {expected}"),
            None => "it is missing".to_owned(),
        };
        return Err(TierError::damaged(&object, reason));
    }
    Ok(())
}
