//! Downloads and deletes the objects of segments, without a cache.

use bytes::Bytes;
use milena_batch::crc32c;
use milena_log::epochs::LeaderEpochs;
use milena_runtime::ObjectStore;

use crate::error::TierError;
use crate::keys::{ObjectKind, SegmentKey};
use crate::manifest::{IndexKind, MANIFEST_BYTES_MAX, Manifest};

/// What a log needs to continue after a segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EndState {
    /// All leader epochs up to the segment's end.
    pub epochs: LeaderEpochs,
    /// The producer snapshot at its end, in Kafka's format.
    pub producer_snapshot: Bytes,
}

/// Downloads and checks the manifest of a segment.
pub async fn read_manifest(
    store: &dyn ObjectStore,
    key: &SegmentKey,
) -> Result<Manifest, TierError> {
    let object = key.object(ObjectKind::Manifest);
    let read = store.get(&object, Some(0..MANIFEST_BYTES_MAX)).await;
    let bytes = read.map_err(|error| TierError::of_range(&object, error))?;
    Manifest::decode(key, &bytes)
}

/// Downloads the state of the log at the end of a segment.
pub async fn read_end_state(
    store: &dyn ObjectStore,
    key: &SegmentKey,
) -> Result<EndState, TierError> {
    let manifest = read_manifest(store, key).await?;
    let producer_snapshot = read_index(store, &manifest, IndexKind::ProducerSnapshot).await?;
    let checkpoint = read_index(store, &manifest, IndexKind::LeaderEpoch).await?;

    let epochs = LeaderEpochs::decode(&String::from_utf8_lossy(&checkpoint))
        .map_err(|error| TierError::damaged(&key.object(ObjectKind::Indexes), error))?;
    Ok(EndState {
        epochs,
        producer_snapshot,
    })
}

/// Deletes the objects of a segment, as far as they exist.
pub async fn delete(store: &dyn ObjectStore, key: &SegmentKey) -> Result<(), TierError> {
    // The manifest goes first: a restore takes every segment that has one for complete.
    for kind in ObjectKind::ALL.into_iter().rev() {
        store.delete(&key.object(kind)).await?;
    }
    Ok(())
}

/// Downloads one index and checks its CRC. A missing index is empty.
pub(crate) async fn read_index(
    store: &dyn ObjectStore,
    manifest: &Manifest,
    kind: IndexKind,
) -> Result<Bytes, TierError> {
    let Some(place) = manifest.places.get(kind).filter(|place| place.size > 0) else {
        return Ok(Bytes::new());
    };

    let object = manifest.segment.key.object(ObjectKind::Indexes);
    let read = store.get(&object, Some(place.range())).await;
    let bytes = read.map_err(|error| TierError::of_range(&object, error))?;
    if bytes.len() != place.size as usize {
        return Err(TierError::damaged(&object, "it is too short"));
    }

    if let Some(checksums) = &manifest.checksums
        && checksums.get(kind) != Some(&crc32c(&bytes))
    {
        let reason = format!("the checksum of its {kind:?} index is wrong");
        return Err(TierError::damaged(&object, reason));
    }
    Ok(bytes)
}
