//! The quantiles of recent durations. Dashboards show them as they are, so they need much finer
//! buckets than a histogram that is exported.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use milena_metrics::Window;
use milena_runtime::{Runtime, Shared};

/// Kafka's quantiles: the label, and the rank in thousandths.
const QUANTILES: [(&str, u64); 6] = [
    ("0.50", 500),
    ("0.75", 750),
    ("0.95", 950),
    ("0.98", 980),
    ("0.99", 990),
    ("0.999", 999),
];

/// The middle of a bucket is then within 5 % of each duration in it.
const BUCKETS_PER_DOUBLING: usize = 8;
/// Enough for 2^32 microseconds, or 71 minutes. The last bucket also takes longer durations.
const BUCKETS: usize = 32 * BUCKETS_PER_DOUBLING;

/// Counts durations without a lock.
pub(super) struct Quantiles {
    buckets: [AtomicU64; BUCKETS],
    earlier: Shared<Window<[u64; BUCKETS]>>,
}

impl Quantiles {
    pub(super) fn new(runtime: &Runtime) -> Quantiles {
        Quantiles {
            buckets: [const { AtomicU64::new(0) }; BUCKETS],
            earlier: runtime.shared(Window::new(Duration::ZERO, [0; BUCKETS])),
        }
    }

    pub(super) fn observe(&self, duration: Duration) {
        self.buckets[bucket_of(duration)].fetch_add(1, Ordering::Relaxed);
    }

    /// The number of all durations so far.
    pub(super) fn count(&self) -> u64 {
        self.totals().iter().sum()
    }

    /// The label and the milliseconds of each quantile. Empty if there was no recent duration.
    pub(super) fn recent(&self, uptime: Duration) -> Vec<(&'static str, f64)> {
        // The totals are read under the lock, or another scrape could store later ones first.
        let counts = self.earlier.with_now(|window| {
            let totals = self.totals();
            let (_, earlier) = window.advance(uptime, totals);
            std::array::from_fn(|bucket| totals[bucket] - earlier[bucket])
        });
        quantiles_of(&counts)
    }

    fn totals(&self) -> [u64; BUCKETS] {
        std::array::from_fn(|bucket| self.buckets[bucket].load(Ordering::Relaxed))
    }
}

fn bucket_of(duration: Duration) -> usize {
    let micros = (duration.as_secs_f64() * 1e6).max(1.0);
    let bucket = (micros.log2() * BUCKETS_PER_DOUBLING as f64) as usize;
    bucket.min(BUCKETS - 1)
}

fn middle_in_millis(bucket: usize) -> f64 {
    let doublings = (bucket as f64 + 0.5) / BUCKETS_PER_DOUBLING as f64;
    doublings.exp2().round() / 1e3
}

fn quantiles_of(counts: &[u64; BUCKETS]) -> Vec<(&'static str, f64)> {
    let mut total = 0_u64;
    let up_to_bucket = counts.map(|count| {
        total += count;
        total
    });
    if total == 0 {
        return Vec::new();
    }

    let mut quantiles = Vec::new();
    for (label, thousandths) in QUANTILES {
        let rank = (total * thousandths).div_ceil(1000);
        let bucket = up_to_bucket.partition_point(|count| *count < rank);
        quantiles.push((label, middle_in_millis(bucket)));
    }
    quantiles
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_within_five_percent() {
        let mut counts = [0; BUCKETS];
        assert!(quantiles_of(&counts).is_empty());

        for millis in 2..1000 {
            counts[bucket_of(Duration::from_millis(millis))] += 1;
        }
        counts[bucket_of(Duration::ZERO)] += 1;
        counts[bucket_of(Duration::MAX)] += 1;

        let quantiles = quantiles_of(&counts);
        assert_eq!(quantiles.len(), QUANTILES.len());
        for (label, millis) in quantiles {
            let exact = label.parse::<f64>().unwrap() * 1000.0;
            assert!((millis / exact - 1.0).abs() < 0.05, "{label}: {millis}");
        }
    }
}
