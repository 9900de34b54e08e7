//! What a store shows the simulator with `audit!`.

use bytes::Bytes;

use super::layers::Layers;

/// Entries of a store's committed state. An audit must not wait for a disk, so it gets the entries
/// in memory, and each of the others when a task reads it.
#[derive(Debug)]
pub struct StoreEntries {
    /// The id of the changelog.
    pub topic_id: String,
    /// The next offset in each partition of the changelog.
    pub offsets: Vec<(i32, i64)>,
    /// Keys and their values; `None` for a key that the store does not have.
    pub entries: Vec<(Bytes, Option<Bytes>)>,
    /// Whether the store has no other entries.
    pub is_complete: bool,
}

impl Layers {
    /// The entries of the newest layer.
    pub(super) fn newest_entries(&self) -> StoreEntries {
        StoreEntries {
            is_complete: self.runs.is_empty() && self.saving.is_none(),
            ..self.some_entries(self.table.shared_entries().collect())
        }
    }

    /// `entries`, at the present position.
    pub(super) fn some_entries(&self, entries: Vec<(Bytes, Option<Bytes>)>) -> StoreEntries {
        StoreEntries {
            topic_id: self.position.topic_id.clone(),
            offsets: self.position.offsets.clone().into_iter().collect(),
            entries,
            is_complete: false,
        }
    }
}
