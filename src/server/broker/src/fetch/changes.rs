//! The partitions that have changed since their reader looked last. With this set, a fetch session
//! or a fetcher visits only those, however many idle ones it has.

use std::collections::BTreeSet;

use futures_util::FutureExt;
use milena_runtime::sync::Notify;
use milena_runtime::{Runtime, Shared};

/// A set of keys that many tasks add to, and one task takes.
pub(crate) struct Changes<K> {
    keys: Shared<BTreeSet<K>>,
    added: Notify,
}

impl<K: Ord + Send> Changes<K> {
    pub(crate) fn new(runtime: &Runtime) -> Changes<K> {
        Changes {
            keys: runtime.shared(BTreeSet::new()),
            added: Notify::new(),
        }
    }

    /// Notes a change that has been made, and wakes the reader.
    pub(crate) fn add(&self, key: K) {
        self.keys.with_now(|keys| keys.insert(key));
        self.added.notify_one();
    }

    /// Empties the set. The reader must look at the partitions afterwards, or it could miss a change.
    pub(crate) fn take(&self) -> BTreeSet<K> {
        // A wake-up for these keys would be of no use now. One for a later key comes after this.
        self.added.notified().now_or_never();
        self.keys.with_now(std::mem::take)
    }

    /// Waits until the set is not empty.
    pub(crate) async fn until_any(&self) {
        while self.keys.with(|keys| keys.is_empty()).await {
            self.until_added().await;
        }
    }

    /// Waits until a key was added since the last wait, even one that was in the set already.
    pub(crate) async fn until_added(&self) {
        self.added.notified().await;
    }
}
