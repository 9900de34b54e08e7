//! Chooses the series that matter most, where a broker has more than a report takes. Labels are
//! formatted only for those.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use milena_metrics::{Metric, Report};

/// The rows with the highest ranks. Of equal ones the first stay, so that the choice does not change
/// from one scrape to the next.
pub(super) struct Top<T> {
    max: usize,
    offered: usize,
    rows: BTreeMap<(Reverse<u64>, usize), T>,
}

impl<T> Top<T> {
    /// Room for as many rows as a metric of `report` has series.
    pub(super) fn new(report: &Report) -> Top<T> {
        Top {
            max: report.max_series(),
            offered: 0,
            rows: BTreeMap::new(),
        }
    }

    /// Keeps `row` if its rank is among the highest so far.
    pub(super) fn offer(&mut self, rank: u64, row: T) {
        let key = (Reverse(rank), self.offered);
        self.offered += 1;

        if self.rows.len() >= self.max {
            match self.rows.last_entry() {
                Some(lowest) if key < *lowest.key() => drop(lowest.remove()),
                _ => return,
            }
        }
        self.rows.insert(key, row);
    }

    /// The rows, the highest rank first. The others count as omitted series of each of `metrics`.
    pub(super) fn finish(self, report: &mut Report, metrics: &[Metric]) -> Vec<T> {
        for metric in metrics {
            report.omit(metric, self.offered - self.rows.len());
        }
        self.rows.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_highest_ranks_stay_and_the_rest_is_counted() {
        let mut report = Report::new(3);
        let mut top = Top::new(&report);
        for (rank, row) in [(0, 'a'), (0, 'b'), (0, 'c'), (7, 'd'), (0, 'e'), (9, 'f')] {
            top.offer(rank, row);
        }

        let rows = top.finish(&mut report, &[Metric::gauge("lag", "Lag.")]);
        assert_eq!(rows, ['f', 'd', 'a']);
        assert!(report.into_text().contains("{metric=\"lag\"} 3\n"));
    }
}
