//! Sums over a campaign by name, for the table of `sim run` and for floors.

use std::collections::BTreeMap;

use super::Report;

/// Sums by name, and in how many runs each was above zero.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Tally {
    /// The number of runs.
    pub runs: u64,
    /// The longest wait of a client in milliseconds, and its seed.
    pub longest_stall: Option<(u64, u64)>,
    /// The wait with the longest part that no fault explains: that part in milliseconds, the wait,
    /// and its seed.
    pub least_explained: Option<((u64, String), u64)>,
    sums: BTreeMap<String, (u64, u64)>,
}

impl Tally {
    fn add(&mut self, name: &str, count: u64) {
        let (sum, runs) = self.sums.entry(name.to_owned()).or_default();
        *sum += count;
        *runs += u64::from(count > 0);
    }

    /// The sum called `name`, and in how many runs it was above zero.
    pub fn get(&self, name: &str) -> (u64, u64) {
        self.sums.get(name).copied().unwrap_or_default()
    }

    /// All sums.
    pub fn iter(&self) -> impl Iterator<Item = (&str, u64, u64)> {
        self.sums
            .iter()
            .map(|(name, (sum, runs))| (name.as_str(), *sum, *runs))
    }

    /// Adds a run.
    pub fn take_in(&mut self, report: &Report) {
        self.runs += 1;

        let stall = (report.longest_stall_ms, report.seed);
        self.longest_stall = self.longest_stall.max(Some(stall));
        if let Some(stall) = &report.least_explained {
            let stall = (stall.clone(), report.seed);
            self.least_explained = self.least_explained.take().max(Some(stall));
        }

        for (name, count) in &report.sums {
            self.add(name, *count);
        }
    }
}
