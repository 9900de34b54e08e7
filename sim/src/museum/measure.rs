//! Measures after how many seeds a planted bug is found, over fixed ranges of seeds, and whether
//! the same seeds pass without the bug. This is slow, so the record is saved after every range.

use std::fs;
use std::path::Path;

use super::baseline::check_without_bug;
use super::record::{range_from, shrunk_file};
use super::{PlantedBug, RANGES, Record, plant, remove, simulator};
use crate::campaign::{Pool, Report, Request};
use crate::shrink::{Limits, shrink};

/// The most runs for shrinking a failure.
const SHRINK_RUNS: u64 = 1_500;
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

/// The first of `count` seeds from `from` on with which the bug's check fails, by its number from 1.
/// `families` limits the faults to these families.
pub(super) fn search(
    pool: &mut Pool,
    bug: &PlantedBug,
    (from, count): (u64, u64),
    families: Option<&[String]>,
) -> Result<Option<(u64, Report)>, String> {
    let requests = (from..from + count).map(|seed| Request {
        only: Some(bug.check.clone()),
        families: families.map(<[String]>::to_vec),
        ..bug.request(seed)
    });
    let found = pool.first(requests, |report| bug.is_found_by(report));
    let found = found.map_err(|error| error.to_string())?;
    Ok(found.map(|(number, report)| (number as u64 + 1, report)))
}

/// Plants the bug and searches for it in one range. Returns the message of the check.
pub fn find(root: &Path, bug: &PlantedBug, commit: &str, jobs: usize) -> Result<String, String> {
    let mut pool = Pool::of(&simulator(root, bug, commit)?, jobs);
    let from = range_from(0);
    let Some((seeds, report)) = search(&mut pool, bug, (from, bug.seeds), None)? else {
        return Err(format!("not found within {} seeds", bug.seeds));
    };

    let mut pool = Pool::new(jobs).map_err(|error| error.to_string())?;
    let searched = from..from + seeds;
    if let Some(seed) = check_without_bug((root, commit), bug, searched, &mut pool, |_, _| {})? {
        return Err(fails_without_bug(bug, seed));
    }

    let message = report
        .broken
        .map(|broken| broken.message)
        .unwrap_or_default();
    Ok(format!("found after {seeds} seeds: {message}"))
}

fn fails_without_bug(bug: &PlantedBug, seed: u64) -> String {
    format!("without the bug seed {seed} fails {} too", bug.check)
}

/// Searches for `bug` in ranges of `count` seeds that the measurement does not use. Returns after
/// how many seeds it was found in each, which helps to choose `seeds` in `bug.toml`.
pub fn explore(
    root: &Path,
    bug: &PlantedBug,
    commit: &str,
    (jobs, count): (usize, u64),
    mut report: impl FnMut(Progress<'_>),
) -> Result<Vec<Option<u64>>, String> {
    report(Progress::Begins("building"));
    let mut pool = Pool::of(&simulator(root, bug, commit)?, jobs);
    report(Progress::Begins("exploring"));

    let mut all = Vec::new();
    for number in 0..EXPLORED {
        let found = search(&mut pool, bug, (range_from(RANGES + number), count), None)?;
        all.push(found.map(|(seeds, _)| seeds));
        report(Progress::Done(number + 1, EXPLORED));
    }
    Ok(all)
}

/// Measures `bug` at `commit` in at most `most` more ranges, and continues an interrupted
/// measurement.
pub fn measure(
    root: &Path,
    bug: &PlantedBug,
    commit: &str,
    (jobs, most): (usize, u64),
    mut report: impl FnMut(Progress<'_>),
) -> Result<Record, String> {
    let mut record = Record::resume(root, bug, commit);
    if record.is_complete() {
        return Ok(record);
    }

    report(Progress::Begins("building"));
    let mut pool = Pool::of(&simulator(root, bug, commit)?, jobs);
    search_ranges(root, bug, &mut pool, most, &mut record, &mut report)?;
    drop(pool);

    if record.passes_unit_tests.is_none() {
        report(Progress::Begins("unit tests"));
        let tested = plant(root, bug).map(|copy| copy.passes_unit_tests(bug).is_ok());
        remove(root)?;
        record.passes_unit_tests = Some(tested?);
        record.save(root, bug)?;
    }

    if (record.found_after.len() as u64) < RANGES {
        return Ok(record);
    }

    report(Progress::Begins("the same seeds without the bug"));
    let mut seeds = Vec::new();
    for (number, found) in (0..).zip(&record.found_after) {
        let from = range_from(number);
        seeds.extend(from..from + found.unwrap_or(bug.seeds));
    }

    let mut pool = Pool::new(jobs).map_err(|error| error.to_string())?;
    let failing_seed = check_without_bug(
        (root, commit),
        bug,
        seeds.into_iter(),
        &mut pool,
        |done, of| report(Progress::Done(done, of)),
    )?;
    record.clean = Some(failing_seed.is_none());
    record.save(root, bug)?;

    match failing_seed {
        Some(seed) => Err(fails_without_bug(bug, seed)),
        None => Ok(record),
    }
}

/// Searches at most `most` ranges that `record` lacks, and shrinks the first failure.
fn search_ranges(
    root: &Path,
    bug: &PlantedBug,
    pool: &mut Pool,
    most: u64,
    record: &mut Record,
    report: &mut impl FnMut(Progress<'_>),
) -> Result<(), String> {
    let known = record.found_after.len() as u64;
    for number in known..RANGES.min(known.saturating_add(most)) {
        let found = search(pool, bug, (range_from(number), bug.seeds), None)?;
        record
            .found_after
            .push(found.as_ref().map(|(seeds, _)| *seeds));
        record.save(root, bug)?;
        report(Progress::Range(record));

        if let Some((_, failure)) = found
            && !record.shrunk
        {
            report(Progress::Begins("shrinking"));
            record.shrunk = save_shrunk(root, bug, pool, &failure, &record.commit)?;
            record.save(root, bug)?;
        }
    }

    Ok(())
}

/// Shrinks a failure and saves its plan beside the patch. False if the failure cannot be repeated.
fn save_shrunk(
    root: &Path,
    bug: &PlantedBug,
    pool: &mut Pool,
    failure: &Report,
    commit: &str,
) -> Result<bool, String> {
    let Some(kept) = failure.kept(commit) else {
        return Ok(false);
    };

    let limits = Limits {
        runs: SHRINK_RUNS,
        only: Some(bug.check.clone()),
        twice: false,
    };
    let shrunk = shrink(pool, &kept.plan, failure.broken.as_ref(), &limits, |_| {});
    let Some(shrunk) = shrunk.map_err(|error| error.to_string())? else {
        return Ok(false);
    };
    let Some(plan) = shrunk.report.kept(commit) else {
        return Ok(false);
    };

    let file = shrunk_file(root, bug);
    let text = format!("# cargo sim museum {} --replay\n{plan}", bug.id);
    fs::write(&file, text).map_err(|error| format!("{}: {error}", file.display()))?;
    Ok(true)
}
