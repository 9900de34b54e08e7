//! The controls of a bucket: its faults, and access that takes no time and leaves no trace.

use std::time::Duration;

use bytes::Bytes;

use crate::node::Node;
use crate::state::buckets::{BucketState, Object, StoreChange, StoreFaults, StoreStats};
use crate::world::World;

/// A bucket of the world's object store. Keys include the prefix of the store's location.
#[derive(Clone)]
pub struct Bucket {
    world: World,
    name: String,
}

impl World {
    /// The bucket that nodes reach as `s3://NAME`.
    pub fn bucket(&self, name: &str) -> Bucket {
        Bucket {
            world: self.clone(),
            name: name.to_owned(),
        }
    }
}

impl Bucket {
    /// The keys of all objects, sorted.
    pub fn keys(&self) -> Vec<String> {
        self.with(|bucket| bucket.objects.keys().cloned().collect())
    }

    /// The bytes of an object.
    pub fn contents(&self, key: &str) -> Option<Bytes> {
        self.with(|bucket| Some(bucket.objects.get(key)?.content.clone()))
    }

    /// Writes or replaces an object.
    pub fn write(&self, key: &str, content: impl Into<Bytes>) {
        let object = Object {
            content: content.into(),
            written_at: self.world.now(),
        };
        self.with(|bucket| bucket.objects.insert(key.to_owned(), object));
    }

    /// Removes an object.
    pub fn remove(&self, key: &str) {
        self.with(|bucket| bucket.objects.remove(key));
    }

    /// Changes what goes wrong from now on.
    pub fn set_faults(&self, change: impl FnOnce(&mut StoreFaults)) {
        self.with(|bucket| change(&mut bucket.faults));
    }

    /// Gives one node faults of its own. `None` gives it those of the bucket again.
    pub fn set_node_faults(&self, node: &Node, faults: Option<StoreFaults>) {
        self.with(|bucket| match faults {
            Some(faults) => bucket.node_faults.insert(node.index(), faults),
            None => bucket.node_faults.remove(&node.index()),
        });
    }

    /// Ends all faults. Changes that are on their way still arrive.
    pub fn heal(&self) {
        self.with(|bucket| {
            bucket.faults = StoreFaults::default();
            bucket.node_faults.clear();
        });
    }

    /// What happened so far.
    pub fn stats(&self) -> StoreStats {
        self.with(|bucket| bucket.stats)
    }

    /// When the last call ends that a fault has left without an answer. It may outlast the fault.
    pub fn hangs_until(&self) -> Duration {
        self.with(|bucket| bucket.hangs_until)
    }

    /// The size of the largest object that a node has written.
    pub fn largest_write(&self) -> u64 {
        self.with(|bucket| bucket.largest_write)
    }

    /// The changes by nodes since the last call, oldest first. The first call begins the record.
    pub fn take_changes(&self) -> Vec<StoreChange> {
        self.with(|bucket| bucket.history.replace(Vec::new()).unwrap_or_default())
    }

    /// The bucket as it is now. `action` runs under the lock of the world.
    pub(super) fn with<T>(&self, action: impl FnOnce(&mut BucketState) -> T) -> T {
        let now = self.world.now();
        let mut state = self.world.lock();
        let bucket = state.buckets.entry(self.name.clone()).or_default();
        bucket.advance(now);
        action(bucket)
    }
}
