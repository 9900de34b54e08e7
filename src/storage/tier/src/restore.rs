//! Finds the segments from which a partition can be restored, by their manifests alone.

use futures_util::{StreamExt, TryStreamExt, stream};
use milena_runtime::ObjectStore;
use milena_tiering::{RemoteSegment, Source, newest_run};
use milena_types::{Offset, PartitionIndex};

use crate::error::TierError;
use crate::keys::{SegmentKey, partition_directory};
use crate::objects::{list_segments, read_manifest};

/// How many manifests are read at the same time.
const READS_AT_ONCE: usize = 16;

/// The segments of `partition` of `source` that a restore adopts, newest first: see [`newest_run`].
pub async fn restorable(
    store: &dyn ObjectStore,
    source: &Source,
    partition: PartitionIndex,
    end: Option<Offset>,
) -> Result<Vec<RemoteSegment>, TierError> {
    let directory = partition_directory(&source.topic, source.topic_id, partition);
    let mut reads = Vec::new();
    for key in list_segments(store, &directory).await? {
        reads.push(read_segment(store, key));
    }

    let reads = stream::iter(reads).buffered(READS_AT_ONCE);
    let found: Vec<Option<RemoteSegment>> = reads.try_collect().await?;
    Ok(newest_run(found.into_iter().flatten().collect(), end))
}

/// `None` if the source has deleted the segment since the listing.
async fn read_segment(
    store: &dyn ObjectStore,
    key: SegmentKey,
) -> Result<Option<RemoteSegment>, TierError> {
    match read_manifest(store, &key).await {
        Ok(manifest) => Ok(Some(manifest.remote_segment())),
        Err(error) if error.is_not_found() => Ok(None),
        Err(error) => Err(error),
    }
}
