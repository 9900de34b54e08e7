//! The buckets of the object store, as plain data. They belong to no node, and survive every crash.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;

use crate::entropy::Ratio;

/// What goes wrong with the calls to a bucket. The default is nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StoreFaults {
    /// The store does not answer: every call fails after its timeout, without effect.
    pub is_away: bool,
    /// The store refuses every call, as it does once the keys have expired.
    pub refuses_keys: bool,
    /// Calls reach another place, which is empty at first, as when a volume is not mounted. Its keys
    /// begin with [`StoreFaults::MOUNT_POINT`].
    pub is_unmounted: bool,
    /// How often a call fails without effect, as with status 503.
    pub errors: Ratio,
    /// How often a write or a deletion times out, and yet takes effect, before or after that.
    pub late_writes: Ratio,
    /// How often the body of an answer is cut short.
    pub cut_bodies: Ratio,
    /// The longest time that is added to a call.
    pub slowdown: Duration,
}

impl StoreFaults {
    /// The beginning of the keys that are written while a store is not mounted.
    pub const MOUNT_POINT: &str = "mount-point/";
}

impl Default for StoreFaults {
    fn default() -> StoreFaults {
        StoreFaults {
            is_away: false,
            refuses_keys: false,
            is_unmounted: false,
            errors: Ratio::ZERO,
            late_writes: Ratio::ZERO,
            cut_bodies: Ratio::ZERO,
            slowdown: Duration::ZERO,
        }
    }
}

/// What happened to a bucket so far.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct StoreStats {
    /// Requests of all kinds.
    pub calls: u64,
    /// Reads that returned bytes.
    pub reads: u64,
    /// The bytes that they returned.
    pub bytes_read: u64,
    /// The most bytes that were on their way to one node at the same time.
    pub peak_download_bytes: u64,
    /// Calls that failed without effect.
    pub errors: u64,
    /// Writes and deletions that failed and took effect.
    pub late_writes: u64,
    /// Answers that were cut short.
    pub cut_bodies: u64,
}

/// A write or a deletion that a node asked for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoreChange {
    /// The key in the bucket, with the prefix of the store's location.
    pub key: String,
    /// What was written. A deletion has none.
    pub content: Option<Bytes>,
    /// The name of the node.
    pub node: String,
    /// When the node sent the request.
    pub sent_at: Duration,
    /// When the change takes effect.
    pub at: Duration,
    /// Whether the node was told that the call had failed.
    pub is_late: bool,
}

pub(crate) struct Object {
    pub(crate) content: Bytes,
    pub(crate) written_at: Duration,
}

#[derive(Default)]
pub(crate) struct BucketState {
    pub(crate) objects: BTreeMap<String, Object>,
    /// The changes that are on their way, in the order in which they arrive. They arrive even if
    /// their sender dies.
    pub(crate) in_flight: Vec<StoreChange>,
    /// The changes that have arrived and that nobody has taken, if somebody asked for them.
    pub(crate) history: Option<Vec<StoreChange>>,
    pub(crate) faults: StoreFaults,
    /// By node. They replace the faults of the bucket.
    pub(crate) node_faults: BTreeMap<usize, StoreFaults>,
    pub(crate) stats: StoreStats,
    /// Until when a fault lets a call wait for its timeout.
    pub(crate) hangs_until: Duration,
    /// The size of the largest object that a node has written.
    pub(crate) largest_write: u64,
    downloads: Vec<Download>,
}

/// The body of an object on its way to a node.
struct Download {
    node: usize,
    bytes: u64,
    arrives_at: Duration,
}

impl BucketState {
    pub(crate) fn faults_of(&self, node: usize) -> StoreFaults {
        self.node_faults.get(&node).copied().unwrap_or(self.faults)
    }

    pub(crate) fn send(&mut self, change: StoreChange) {
        let place = self.in_flight.partition_point(|sent| sent.at <= change.at);
        self.in_flight.insert(place, change);
    }

    /// Notes that `bytes` travel to `node` during `time`.
    pub(crate) fn download(&mut self, node: usize, bytes: u64, time: Range<Duration>) {
        self.downloads.retain(|other| other.arrives_at > time.start);
        self.downloads.push(Download {
            node,
            bytes,
            arrives_at: time.end,
        });

        let of_node = self.downloads.iter().filter(|other| other.node == node);
        let at_once = of_node.map(|download| download.bytes).sum();
        self.stats.peak_download_bytes = self.stats.peak_download_bytes.max(at_once);
    }

    /// Applies the changes that have arrived by `now`.
    pub(crate) fn advance(&mut self, now: Duration) {
        let arrived = self.in_flight.partition_point(|change| change.at <= now);
        for change in self.in_flight.drain(..arrived) {
            match &change.content {
                Some(content) => {
                    let object = Object {
                        content: content.clone(),
                        written_at: change.at,
                    };
                    self.objects.insert(change.key.clone(), object);
                }
                None => {
                    self.objects.remove(&change.key);
                }
            }

            if let Some(history) = &mut self.history {
                history.push(change);
            }
        }
    }
}
