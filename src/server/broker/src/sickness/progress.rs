//! What the recent readings of a meter say about one kind of call. Pure.

use std::collections::VecDeque;
use std::time::Duration;

use milena_runtime::Reading;
use milena_types::Instant;

/// Waits and load are remembered for so many windows. A system writes its cache back within 30 s.
const REMEMBERED: u32 = 8;
/// Fewer slow calls in a window may be chance.
const CALLS_MIN: u64 = 3;

/// Its clock nearly stands still while the process does, so that a pause is no sickness.
pub(super) struct Progress {
    /// How long a symptom must last.
    window: Duration,
    clock: Duration,
    read_at: Option<Instant>,
    stalled: Duration,
    entries: VecDeque<Entry>,
}

struct Entry {
    at: Duration,
    reading: Reading,
    /// The bytes per second in the two windows before.
    load: u64,
}

impl Progress {
    pub(super) fn new(window: Duration) -> Progress {
        Progress {
            window,
            clock: Duration::ZERO,
            read_at: None,
            stalled: Duration::ZERO,
            entries: VecDeque::new(),
        }
    }

    pub(super) fn add(&mut self, mut reading: Reading, now: Instant) {
        let previous = self.read_at.replace(now).unwrap_or(now);
        let step = now.since(previous).min(self.window / 2);
        self.clock += step;
        reading.waited = reading.waited.min(self.stalled + step);
        self.stalled = reading.stalled.min(self.stalled + step);

        let span = self.window * 2;
        let earlier: u64 = self.within(span).map(|earlier| earlier.bytes).sum();
        let load = (earlier + reading.bytes) / span.as_secs();

        let at = self.clock;
        self.entries
            .retain(|entry| at < entry.at + self.window * REMEMBERED);
        self.entries.push_back(Entry { at, reading, load });
    }

    pub(super) fn is_hung(&self) -> bool {
        self.stalled >= self.window
    }

    /// How long calls keep taking: a stall that has lasted, the longest recent one of many stalls,
    /// or else the fastest recent call.
    pub(super) fn delay(&self) -> Duration {
        let recent = || self.within(self.window);
        let calls: u64 = recent().map(|reading| reading.calls).sum();
        let has_lasted = calls >= CALLS_MIN && self.clock >= self.window;
        let fastest = recent().filter_map(|reading| reading.fastest).min();
        let fastest = fastest.filter(|_| has_lasted).unwrap_or_default();

        let stutters = self.waited() >= self.window * 3 / 2;
        if !stutters && !self.is_hung() {
            return fastest;
        }
        let stalls = recent().map(|reading| reading.waited);
        stalls.fold(self.stalled.max(fastest), Duration::max)
    }

    /// The remembered time without progress.
    pub(super) fn waited(&self) -> Duration {
        let waits = self.entries.iter().map(|entry| entry.reading.waited);
        waits.sum::<Duration>() + self.stalled
    }

    /// The longest remembered wait that has ended.
    pub(super) fn longest_wait(&self) -> Duration {
        let waits = self.entries.iter().map(|entry| entry.reading.longest_wait);
        waits.max().unwrap_or_default()
    }

    /// The highest remembered load, in bytes per second.
    pub(super) fn load(&self) -> u64 {
        self.entries
            .iter()
            .map(|entry| entry.load)
            .fold(0, u64::max)
    }

    /// The rate of calls in the last two windows.
    pub(super) fn recent_calls_per_second(&self) -> u64 {
        let span = self.window * 2;
        let calls: u64 = self.within(span).map(|reading| reading.calls).sum();
        calls / span.as_secs()
    }

    fn within(&self, span: Duration) -> impl Iterator<Item = &Reading> {
        let newest_first = self.entries.iter().rev();
        newest_first
            .take_while(move |entry| self.clock < entry.at + span)
            .map(|entry| &entry.reading)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The delay in milliseconds after calls that took so long, with a reading after each.
    fn delay_after(calls_ms: &[u64]) -> u128 {
        let mut progress = Progress::new(Duration::from_secs(4));
        let mut now = Instant(0);
        progress.add(Reading::default(), now);

        for &ms in calls_ms {
            let took = Duration::from_millis(ms);
            let reading = Reading {
                calls: 1,
                fastest: Some(took),
                waited: took,
                ..Reading::default()
            };
            now = now.after(took.max(Duration::from_secs(1)));
            progress.add(reading, now);
        }
        progress.delay().as_millis()
    }

    #[test]
    fn the_bytes_of_a_burst_are_remembered_longer_than_its_calls() {
        let mut progress = Progress::new(Duration::from_secs(4));
        let burst = Reading {
            calls: 800,
            bytes: 8_000,
            ..Reading::default()
        };
        let mut now = Instant(0);
        progress.add(burst, now);
        assert_eq!(progress.recent_calls_per_second(), 100);

        for _ in 0..10 {
            now = now.after(Duration::from_secs(1));
            progress.add(Reading::default(), now);
        }
        assert_eq!(progress.recent_calls_per_second(), 0);
        assert_eq!(progress.load(), 1_000);
    }

    #[test]
    fn only_a_symptom_that_lasts_or_returns_raises_the_delay() {
        assert_eq!(delay_after(&[900]), 0);
        assert_eq!(delay_after(&[2, 2, 2, 900]), 2);
        assert_eq!(delay_after(&[2, 900, 800, 900, 900]), 800);
        assert_eq!(delay_after(&[2_000, 2, 2_000, 2, 2_000, 2]), 2_000);
        assert_eq!(delay_after(&[2_000, 2_000, 2_000, 2, 2, 2, 2]), 2);
    }

    #[test]
    fn a_pause_of_the_process_is_no_symptom() {
        assert_eq!(delay_after(&[2, 2, 2, 60_000, 2]), 2);
    }
}
