//! Measures after how many seeds a planted bug is found, over fixed ranges of seeds. This is slow,
//! so the record is saved after every range.

use std::path::Path;

use super::record::range;
use super::search::Searcher;
use super::{Build, PlantedBug, RANGES, Record};

/// How many ranges are explored. They follow those of the measurement, so that the length of a
/// range is chosen by other seeds than it is measured with.
pub const EXPLORED: u64 = 5;

/// The progress of a measurement.
pub enum Progress<'a> {
    /// A step begins.
    Begins(&'static str),
    /// So much of the step is done, of so much.
    Done(u64, u64),
    /// A range is done.
    Range(&'a Record),
}

/// [`Build::find`] with the sources at `root`.
pub fn find(root: &Path, bug: &PlantedBug, commit: &str, jobs: usize) -> Result<String, String> {
    Build::with(root, bug, commit).find(bug, jobs)
}

/// [`Build::explore`] with the sources at `root`.
pub fn explore(
    root: &Path,
    bug: &PlantedBug,
    commit: &str,
    (jobs, count): (usize, u64),
    report: impl FnMut(Progress<'_>),
) -> Result<Vec<Option<u64>>, String> {
    Build::with(root, bug, commit).explore(bug, count, jobs, report)
}

/// [`Build::measure`] with the sources at `root`.
pub fn measure(
    root: &Path,
    bug: &PlantedBug,
    commit: &str,
    (jobs, most): (usize, u64),
    report: impl FnMut(Progress<'_>),
) -> Result<Record, String> {
    Build::with(root, bug, commit).measure(bug, most, jobs, report)
}

impl Build {
    /// Searches for the bug in one range. Returns the message of the check.
    pub fn find(&self, bug: &PlantedBug, jobs: usize) -> Result<String, String> {
        let mut searcher = self.searcher(bug, jobs)?;
        let found = searcher.first(range(0, bug.seeds), None)?;
        check_needs_bug(&searcher, bug)?;
        let Some((seeds, report)) = found else {
            return Err(format!("not found within {} seeds", bug.seeds));
        };

        let message = report
            .broken
            .map(|broken| broken.message)
            .unwrap_or_default();
        Ok(format!("found after {seeds} seeds: {message}"))
    }

    /// Searches for `bug` in ranges of `count` seeds that the measurement does not use. Returns
    /// after how many seeds it was found in each, which helps to choose `seeds` in `bug.toml`.
    pub fn explore(
        &self,
        bug: &PlantedBug,
        count: u64,
        jobs: usize,
        mut report: impl FnMut(Progress<'_>),
    ) -> Result<Vec<Option<u64>>, String> {
        let mut searcher = self.searcher(bug, jobs)?;
        report(Progress::Begins("exploring"));

        let mut all = Vec::new();
        for number in 0..EXPLORED {
            let found = searcher.first(range(RANGES + number, count), None)?;
            all.push(found.map(|(seeds, _)| seeds));
            report(Progress::Done(number + 1, EXPLORED));
        }
        Ok(all)
    }

    /// Measures `bug` in at most `most` more ranges, and shrinks its first failure. It continues an
    /// interrupted measurement.
    pub fn measure(
        &self,
        bug: &PlantedBug,
        most: u64,
        jobs: usize,
        mut report: impl FnMut(Progress<'_>),
    ) -> Result<Record, String> {
        let root = &self.root;
        let mut record = Record::resume(root, bug, &self.commit);
        if record.is_complete() {
            return Ok(record);
        }

        let mut searcher = self.searcher(bug, jobs)?;
        let known = record.found_after.len() as u64;
        for number in known..RANGES.min(known.saturating_add(most)) {
            let found = searcher.first(range(number, bug.seeds), None)?;
            let seeds = found.as_ref().map(|(seeds, _)| *seeds);
            let was_clean = record.clean != Some(false);
            record.found_after.push(seeds);
            record.clean = Some(was_clean && check_needs_bug(&searcher, bug).is_ok());
            record.save(root, bug)?;
            report(Progress::Range(&record));

            if let Some((_, failure)) = found
                && !record.shrunk
            {
                report(Progress::Begins("shrinking"));
                // If this failure cannot be shrunk, that of the next range is tried.
                record.shrunk = self.shrink(bug, &failure, Some(&bug.check), jobs).is_ok();
                record.save(root, bug)?;
            }
        }

        if record.passes_unit_tests.is_none() {
            report(Progress::Begins("unit tests"));
            record.passes_unit_tests = Some(self.unit_tests(bug)?.is_ok());
            record.save(root, bug)?;
        }

        check_needs_bug(&searcher, bug)?;
        Ok(record)
    }
}

/// An error if a seed has failed the bug's check without the bug: then that check proves nothing.
fn check_needs_bug(searcher: &Searcher<'_>, bug: &PlantedBug) -> Result<(), String> {
    let mut failures = searcher.failing_anyway.iter();
    match failures.find(|(_, rule)| *rule == bug.check) {
        Some((seed, rule)) => Err(format!("without the bug seed {seed} fails {rule} too")),
        None => Ok(()),
    }
}
