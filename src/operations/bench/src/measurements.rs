//! The rate and the latencies of a run. Pure.
//!
//! The rate counts the records that are acknowledged between the warm-up and the end. The latencies
//! also count those that arrive after the end, because they are the slow ones.

use std::time::Duration;

use milena_types::Instant;

use crate::histogram::Histogram;

/// The rate over time has this many steps, unless they would be shorter than [`STEP_MIN`].
const STEPS: u32 = 100;
const STEP_MIN: Duration = Duration::from_millis(100);

#[derive(Clone)]
pub struct Measurements {
    /// The end of the warm-up.
    pub begin: Instant,
    pub end: Instant,
    /// The records that were acknowledged from `begin` to `end`.
    pub records: u64,
    pub acknowledgement: Histogram,
    /// The same by the quarter of the run in which they arrived. Later ones count for the last.
    pub quarters: [Histogram; 4],
    pub delivery: Histogram,
    /// The records that were due, but not stored or in flight at the end.
    pub unsent_records: u64,
    /// The batches whose request failed, and that were to be sent again.
    pub failed_batches: u64,
    /// The last error that did not end the run.
    pub last_error: Option<String>,
    pub step: Duration,
    records_by_step: Vec<u64>,
}

impl Measurements {
    pub fn new(begin: Instant, duration: Duration) -> Measurements {
        Measurements {
            begin,
            end: begin.after(duration),
            records: 0,
            acknowledgement: Histogram::default(),
            quarters: Default::default(),
            delivery: Histogram::default(),
            unsent_records: 0,
            failed_batches: 0,
            last_error: None,
            step: (duration / STEPS).max(STEP_MIN).min(duration),
            records_by_step: Vec::new(),
        }
    }

    pub fn acknowledged(&mut self, due: Instant, now: Instant, records: u64) {
        if now < self.begin {
            return;
        }
        self.acknowledgement.add(now.since(due), records);

        let duration = self.end.since(self.begin);
        let quarter = 4 * now.since(self.begin).as_nanos() / duration.as_nanos().max(1);
        self.quarters[quarter.min(3) as usize].add(now.since(due), records);

        if now < self.end {
            let step = self.steps_until(now);
            if step >= self.records_by_step.len() {
                self.records_by_step.resize(step + 1, 0);
            }
            self.records_by_step[step] += records;
            self.records += records;
        }
    }

    pub fn delivered(&mut self, due: Instant, now: Instant, records: u64) {
        if now >= self.begin {
            self.delivery.add(now.since(due), records);
        }
    }

    /// Records that the run has left unsent count with the time that they have waited. Otherwise a
    /// stall that lasts until the end would not show in the latencies.
    pub fn left_unsent(&mut self, due: Instant, records: u64) {
        let waited = self.end.since(due);
        self.unsent_records += records;
        self.acknowledgement.add(waited, records);
        self.delivery.add(waited, records);
    }

    pub fn seconds(&self) -> f64 {
        self.end.since(self.begin).as_secs_f64()
    }

    /// Records a second.
    pub fn rate(&self) -> f64 {
        match self.records {
            0 => 0.0,
            records => records as f64 / self.seconds().max(f64::EPSILON),
        }
    }

    /// The records a second in each complete step.
    pub fn rates(&self) -> Vec<f64> {
        let mut rates = Vec::new();
        for step in 0..self.steps_until(self.end) {
            let records = self.records_by_step.get(step).copied().unwrap_or(0);
            rates.push(records as f64 / self.step.as_secs_f64());
        }
        rates
    }

    fn steps_until(&self, time: Instant) -> usize {
        (time.since(self.begin).as_nanos() / self.step.as_nanos()) as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Instant {
        Instant(millis * 1_000_000)
    }

    #[test]
    fn the_warm_up_does_not_count_and_late_records_count_only_for_latency() {
        let mut measured = Measurements::new(at(1000), Duration::from_millis(250));
        measured.acknowledged(at(0), at(999), 7);
        measured.acknowledged(at(1100), at(1110), 10);
        measured.acknowledged(at(1200), at(1700), 10);

        assert_eq!(measured.rate(), 40.0);
        assert_eq!(measured.rates(), [0.0, 100.0]);
        assert_eq!(measured.acknowledgement.quantile(1.0).as_millis(), 500);

        measured.left_unsent(at(450), 10);
        assert_eq!(measured.acknowledgement.quantile(1.0).as_millis(), 800);
    }
}
