//! The durations of a disk's recent probes. Pure.

use std::collections::VecDeque;
use std::time::Duration;

use milena_metadata::DiskSymptoms;

/// The pause between two probes.
pub(super) const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// Its clock is the sum of all probes and pauses, so it stands still while the process does.
#[derive(Default)]
pub(super) struct ProbeTimes {
    clock: Duration,
    /// When each recent probe ended, and how long it took.
    ended: VecDeque<(Duration, Duration)>,
    running: Duration,
    is_full: bool,
}

impl ProbeTimes {
    /// The running probe has taken `span` more. Probes that ended before `window` are forgotten.
    pub(super) fn advance(&mut self, span: Duration, window: Duration) {
        self.clock += span;
        self.running += span;

        let now = self.clock;
        self.ended.retain(|(at, _)| now < *at + window);
    }

    /// The running probe has ended.
    pub(super) fn finish(&mut self, is_full: bool) {
        let took = std::mem::take(&mut self.running);
        self.ended.push_back((self.clock, took));
        self.clock += PROBE_INTERVAL;
        self.is_full = is_full;
    }

    pub(super) fn symptoms(&self, directory: [u8; 16], window: Duration) -> DiskSymptoms {
        let times = || self.ended.iter().map(|(_, took)| *took);
        let fastest = times().min().unwrap_or(self.running);
        let slowest = times().fold(self.running, Duration::max);

        // A start keeps the disk busy, and one slow probe is no sickness.
        let has_lasted = self.clock >= window;
        DiskSymptoms {
            directory,
            is_full: self.is_full,
            is_hung: has_lasted && self.ended.is_empty(),
            fastest_ms: if has_lasted {
                fastest.as_millis() as u64
            } else {
                0
            },
            slowest_ms: slowest.as_millis() as u64,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOW: Duration = Duration::from_secs(4);

    /// Whether the disk hangs, and its fastest and slowest time.
    fn after(ended_ms: &[u64], running_ms: u64) -> (bool, u64, u64) {
        let mut times = ProbeTimes::default();
        for &took in ended_ms {
            times.advance(Duration::from_millis(took), WINDOW);
            times.finish(false);
        }
        times.advance(Duration::from_millis(running_ms), WINDOW);

        let symptoms = times.symptoms([0; 16], WINDOW);
        (symptoms.is_hung, symptoms.fastest_ms, symptoms.slowest_ms)
    }

    #[test]
    fn only_a_symptom_that_lasts_raises_the_fastest_time() {
        assert_eq!(after(&[900], 0), (false, 0, 900));
        assert_eq!(after(&[2, 2, 2, 900], 0), (false, 2, 900));
        assert_eq!(after(&[2, 2, 900, 800], 500), (false, 800, 900));
        assert_eq!(after(&[2, 2, 2], 2_900), (false, 2, 2_900));
        assert_eq!(after(&[2, 2, 2], 3_000), (true, 3_000, 3_000));
        assert_eq!(after(&[2, 60_000, 2], 0), (false, 2, 60_000));
    }
}
