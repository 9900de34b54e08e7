//! Counts the bytes that the tails of a log directory hold, and how fast they come. Each core collects
//! its appends, and adds them to the total in portions. So tails can exceed their budget by an eighth.

use std::time::Duration;

use milena_runtime::{Padded, PerCore, Runtime, Shared};
use milena_types::Instant;

use super::JournalConfig;

/// A slow writer counts each append, because only that shows that a flood has ended.
const PORTION_TIME_MAX: Duration = Duration::from_millis(10);

pub(super) struct TailMemory {
    config: JournalConfig,
    portion_bytes: u64,
    total: Shared<Total>,
    portions: PerCore<Shared<Padded<Portion>>>,
}

#[derive(Default)]
struct Total {
    /// It is negative if bytes were written before their portion was added.
    unwritten: i64,
    /// The recent bytes beyond [`JournalConfig::flood_rate`], as of `counted_at`.
    excess: u64,
    counted_at: Instant,
}

/// What one core has not added to the total yet.
#[derive(Default)]
struct Portion {
    bytes: u64,
    since: Instant,
    /// While the memory is used up, every append counts at once, so that every append waits.
    was_used_up: bool,
}

impl TailMemory {
    pub fn new(runtime: &Runtime, config: JournalConfig) -> TailMemory {
        let portions = PerCore::new(runtime, || runtime.shared(Padded::default()));
        TailMemory {
            config,
            portion_bytes: config.tail_bytes_max / 8 / portions.iter().count() as u64,
            total: runtime.shared(Total::default()),
            portions,
        }
    }

    /// Counts appended `bytes`, and returns whether the memory is used up.
    pub fn add(&self, bytes: u64, now: Instant) -> bool {
        self.portions.here().with_now(|Padded(portion)| {
            portion.bytes += bytes;
            let is_old = now.since(portion.since) >= PORTION_TIME_MAX;
            if portion.was_used_up || is_old || portion.bytes >= self.portion_bytes {
                portion.since = now;
                portion.was_used_up = self.add_to_total(std::mem::take(&mut portion.bytes), now);
            }
            portion.was_used_up
        })
    }

    fn add_to_total(&self, bytes: u64, now: Instant) -> bool {
        let flood_rate = self.config.flood_rate;
        self.total.with_now(|total| {
            let usual = flood_rate as f64 * now.since(total.counted_at).as_secs_f64();
            total.excess = (total.excess.saturating_sub(usual as u64) + bytes).min(flood_rate);
            total.counted_at = total.counted_at.max(now);

            total.unwritten += bytes as i64;
            total.unwritten.max(0) as u64 > self.config.tail_bytes_max
        })
    }

    /// Counts `bytes` that were written to their file.
    pub fn remove(&self, bytes: u64) {
        self.total.with_now(|total| total.unwritten -= bytes as i64);
    }

    /// The bytes that the files lack.
    pub fn unwritten(&self) -> u64 {
        let portions = self.portions.iter();
        let uncounted: u64 = portions
            .map(|portion| portion.with_now(|portion| portion.0.bytes))
            .sum();
        uncounted.saturating_add_signed(self.total.with_now(|total| total.unwritten))
    }

    /// Whether appends have been faster than [`JournalConfig::flood_rate`] for a while.
    pub fn is_flooded(&self) -> bool {
        self.total.with_now(|total| total.excess) >= self.config.flood_rate / 16
    }
}
