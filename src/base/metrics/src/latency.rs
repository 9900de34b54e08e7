//! A histogram of durations. The one of `prometheus-client` takes a lock for each observation, which
//! all connections of a node would share.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The upper bounds of the buckets in microseconds: from a sync on a fast disk to a long poll.
const BOUNDS: [u64; 16] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000,
    1_000_000, 2_500_000, 10_000_000, 30_000_000,
];

/// Counts how long something took. Clones share the counts.
#[derive(Clone, Default, Debug)]
pub struct Latency(Arc<Counts>);

#[derive(Default, Debug)]
struct Counts {
    /// The last bucket has no upper bound.
    buckets: [AtomicU64; BOUNDS.len() + 1],
    total_micros: AtomicU64,
}

/// The counts at one moment.
#[derive(Clone, Debug)]
pub(crate) struct Distribution {
    pub(crate) total_seconds: f64,
    pub(crate) count: u64,
    /// The upper bound of each bucket in seconds, and the count of that bucket alone.
    pub(crate) buckets: Vec<(f64, u64)>,
}

impl Latency {
    /// Counts one duration.
    pub fn observe(&self, duration: Duration) {
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        let bucket = BOUNDS.partition_point(|bound| *bound < micros);

        self.0.buckets[bucket].fetch_add(1, Ordering::Relaxed);
        self.0.total_micros.fetch_add(micros, Ordering::Relaxed);
    }

    /// Counts all that `other` has counted so far.
    pub fn add_all(&self, other: &Latency) {
        for (sum, bucket) in self.0.buckets.iter().zip(&other.0.buckets) {
            sum.fetch_add(bucket.load(Ordering::Relaxed), Ordering::Relaxed);
        }
        let micros = other.0.total_micros.load(Ordering::Relaxed);
        self.0.total_micros.fetch_add(micros, Ordering::Relaxed);
    }

    /// The number of durations so far.
    pub fn count(&self) -> u64 {
        let buckets = self.0.buckets.iter();
        buckets.map(|bucket| bucket.load(Ordering::Relaxed)).sum()
    }

    /// The sum of the durations so far.
    pub fn total(&self) -> Duration {
        Duration::from_micros(self.0.total_micros.load(Ordering::Relaxed))
    }

    pub(crate) fn distribution(&self) -> Distribution {
        let mut buckets = Vec::new();
        for (index, bucket) in self.0.buckets.iter().enumerate() {
            let bound = match BOUNDS.get(index) {
                Some(micros) => *micros as f64 / 1e6,
                None => f64::INFINITY,
            };
            buckets.push((bound, bucket.load(Ordering::Relaxed)));
        }

        // Others go on observing. The count comes from the copy, so that it equals the last bucket.
        Distribution {
            total_seconds: self.total().as_secs_f64(),
            count: buckets.iter().map(|(_, count)| count).sum(),
            buckets,
        }
    }
}
