//! The calls with which a broker finds out which store it has, and whether the store takes writes.

use bytes::Bytes;
use milena_runtime::{ObjectStore, StoreErrorKind, StoreResult};
use milena_types::Uuid;

use crate::keys::{ObjectKind, SegmentKey};

/// The object at the root of a store that holds its id, as one line of text. It names neither a URL
/// nor a cluster: a store can be moved, shared, and restored from.
pub const MARKER: &str = ".milena-store";
/// No more of a marker is read.
const MARKER_BYTES_MAX: u64 = 256;
/// The beginning of the keys with which a store is probed.
const PROBE: &str = ".milena-probe";
/// The largest probe. An empty one would also fit into a store that is full.
const PROBE_BYTES_MAX: u32 = 1 << 20;

/// Whether `key` is the marker or a probe.
pub fn is_own_file(key: &str) -> bool {
    key == MARKER || key.starts_with(PROBE)
}

/// The id of the store. `None` if its marker is missing or damaged.
pub async fn read_marker(store: &dyn ObjectStore) -> StoreResult<Option<Uuid>> {
    match store.get(MARKER, Some(0..MARKER_BYTES_MAX)).await {
        Ok(bytes) => Ok(String::from_utf8_lossy(&bytes).trim().parse().ok()),
        Err(error) if error.kind == StoreErrorKind::Unavailable => Err(error),
        // S3 reports a missing key as forbidden to a user who may not list the whole bucket. A listing
        // tells that apart from wrong keys and from a missing bucket.
        Err(_) => store.list(PROBE).await.map(|_| None),
    }
}

/// Gives the store an id, and checks that it can be read back.
pub async fn write_marker(store: &dyn ObjectStore, id: Uuid) -> StoreResult<()> {
    store.put(MARKER, format!("{id}\n").into()).await?;
    store.get(MARKER, Some(0..1)).await.map(drop)
}

/// Whether the store has all objects of a segment. Their content is not checked.
pub async fn has_segment(store: &dyn ObjectStore, key: &SegmentKey) -> StoreResult<bool> {
    for kind in ObjectKind::ALL {
        if let Err(error) = store.get(&key.object(kind), Some(0..1)).await {
            return match error.kind {
                StoreErrorKind::NotFound | StoreErrorKind::Invalid => Ok(false),
                StoreErrorKind::Refused | StoreErrorKind::Unavailable => Err(error),
            };
        }
    }
    Ok(true)
}

/// Writes an object of up to `bytes`, and deletes it. Its name is `unique`, because a store that
/// refuses deletions also refuses to replace an object.
pub async fn probe_write(store: &dyn ObjectStore, unique: Uuid, bytes: u32) -> StoreResult<()> {
    let key = format!("{PROBE}-{unique}");
    let content = Bytes::from(vec![0; bytes.min(PROBE_BYTES_MAX) as usize]);
    store.put(&key, content).await?;

    // A store that refuses deletions must still get its copies.
    let _ = store.delete(&key).await;
    Ok(())
}
