//! Counts latencies finely enough for percentiles. The buckets of `milena_metrics::Latency` are a
//! hundred times as wide. Pure.

use std::time::Duration;

/// Each doubling of the latency has 2^7 buckets, so a percentile is less than 1 % too high.
const PRECISION_BITS: u32 = 7;

/// Latencies, counted in buckets.
#[derive(Clone, Default)]
pub struct Histogram {
    buckets: Vec<u64>,
    count: u64,
    max: Duration,
}

impl Histogram {
    /// Counts `latency` `count` times.
    pub fn add(&mut self, latency: Duration, count: u64) {
        let nanos = u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX);
        let bucket = bucket_of(nanos);
        if bucket >= self.buckets.len() {
            self.buckets.resize(bucket + 1, 0);
        }

        self.buckets[bucket] += count;
        self.count += count;
        self.max = self.max.max(latency);
    }

    /// Whether nothing was counted.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The latency that `share` of all do not exceed; zero if there is none.
    pub fn quantile(&self, share: f64) -> Duration {
        let rank = ((self.count as f64 * share).ceil() as u64).max(1);

        let mut seen = 0;
        for (bucket, count) in self.buckets.iter().enumerate() {
            seen += count;
            if seen >= rank {
                return Duration::from_nanos(highest_in(bucket)).min(self.max);
            }
        }
        self.max
    }
}

/// Keeps the highest bits of `nanos`, like a floating-point number.
fn bucket_of(nanos: u64) -> usize {
    let dropped_bits = nanos.max(1).ilog2().saturating_sub(PRECISION_BITS);
    ((dropped_bits as usize) << PRECISION_BITS) + (nanos >> dropped_bits) as usize
}

fn highest_in(bucket: usize) -> u64 {
    let dropped_bits = (bucket >> PRECISION_BITS).saturating_sub(1);
    let kept = (bucket - (dropped_bits << PRECISION_BITS)) as u64;
    (kept << dropped_bits) | ((1 << dropped_bits) - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_ends_less_than_one_percent_above_its_values() {
        let large = (0..50).flat_map(|shift| [(4097 << shift) - 1, 4097 << shift, 4096 << shift]);
        for nanos in (0..5000).chain(large).chain([u64::MAX]) {
            let highest = highest_in(bucket_of(nanos));
            assert!(
                highest >= nanos && highest - nanos <= nanos / 128,
                "{nanos}"
            );
        }
    }

    #[test]
    fn a_quantile_weighs_latencies_by_their_counts() {
        let mut histogram = Histogram::default();
        histogram.add(Duration::from_nanos(100), 990);
        histogram.add(Duration::from_nanos(200), 9);
        histogram.add(Duration::from_secs(3), 1);

        assert_eq!(histogram.quantile(0.99), Duration::from_nanos(100));
        assert_eq!(histogram.quantile(0.995), Duration::from_nanos(200));
        assert_eq!(histogram.quantile(1.0), Duration::from_secs(3));
    }
}
