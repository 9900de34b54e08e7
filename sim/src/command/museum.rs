//! `sim museum`: plants each known bug and measures how soon it is found, or only checks that the
//! patches still apply.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use clap::Args;
use serde_json::json;

use super::output::ProgressBar;
use super::{Problem, jobs, root};
use crate::museum::{
    PAGE, PlantedBug, Progress, RANGES, Record, changed_files, check, explore, find, measure,
    measure_families, page, planted_bugs, shrunk_file, simulator, sources,
};

/// `--check` plants only bugs with at most this median, so that it takes about a minute, most of it
/// for building.
const MEDIAN_MAX: u64 = 100;

/// Plant known bugs.
#[derive(Args)]
#[command(after_help = "\
Examples:
  cargo sim museum                      measure all bugs that were not measured at this commit
  cargo sim museum kafka-13194          measure one
  cargo sim museum --ranges 3           measure each in three more ranges; the next call continues
  cargo sim museum --explore 300        how rare each bug is, in other ranges of 300 seeds
  cargo sim museum --families           which fault families are needed to find each bug
  cargo sim museum --check              all patches apply, and three bugs are found: those in \
recently changed crates first
  cargo sim museum --check --at-most 0  all patches apply
  cargo sim museum kafka-13194 --replay --html run.html    show its failure, as `cargo sim \
replay` does
  cargo sim museum --table              write docs/internals/museum.md")]
pub(super) struct Museum {
    /// The bugs by name; all if none is given.
    #[arg(value_name = "ID")]
    ids: Vec<String>,
    /// Check that all patches still apply, and find a few of the bugs.
    #[arg(long)]
    check: bool,
    /// With --check: how many bugs to plant and find.
    #[arg(long, default_value_t = 3, requires = "check")]
    at_most: usize,
    /// Measure at most this many more ranges; the next call continues.
    #[arg(long, conflicts_with = "check")]
    ranges: Option<u64>,
    /// Search for each bug in ranges of this many seeds that no measurement uses.
    #[arg(long, value_name = "SEEDS", conflicts_with_all = ["check", "ranges"])]
    explore: Option<u64>,
    /// Measure which fault families are needed to find each bug that lists some in its `bug.toml`.
    #[arg(long, conflicts_with_all = ["check", "ranges", "explore"])]
    families: bool,
    /// Replay the shrunk failure of one bug; what follows are options of `cargo sim replay`.
    #[arg(long, num_args = 0.., allow_hyphen_values = true, value_name = "HOW", requires = "ids")]
    replay: Option<Vec<String>>,
    /// Measure nothing and write docs/internals/museum.md.
    #[arg(long, conflicts_with = "check")]
    table: bool,
    /// How many seeds run at a time [default: the number of cores]
    #[arg(long)]
    jobs: Option<usize>,
    /// Print a JSON object for each bug.
    #[arg(long)]
    json: bool,
}

pub(super) fn museum(museum: &Museum) -> Result<bool, Problem> {
    let root = root();
    let bugs = planted_bugs(&root, &museum.ids)?;

    if let Some(options) = &museum.replay {
        return replay(&root, &bugs, options);
    }
    if museum.check {
        return check_some(museum, &root, &bugs);
    }

    let mut good = true;
    if let Some(count) = museum.explore {
        for bug in &bugs {
            good &= print_result(museum, bug, || explore_one(museum, &root, bug, count));
        }
        return Ok(good);
    }

    if museum.families {
        for bug in bugs.iter().filter(|bug| !bug.families.is_empty()) {
            good &= print_result(museum, bug, || families_of(museum, &root, bug));
        }
        return Ok(good);
    }

    if !museum.table {
        for bug in &bugs {
            good &= print_result(museum, bug, || measure_one(museum, &root, bug));
        }
    }

    let all = planted_bugs(&root, &[])?;
    fs::write(root.join(PAGE), page(&root, &all)).map_err(|error| format!("{PAGE}: {error}"))?;
    Ok(good)
}

/// Checks that all patches apply, and that a few bugs are found: those in recently changed crates
/// first.
fn check_some(museum: &Museum, root: &Path, bugs: &[PlantedBug]) -> Result<bool, Problem> {
    let mut good = true;
    for bug in bugs {
        good &= print_result(museum, bug, || {
            check(root, bug).map(|()| "applies".to_owned())
        });
    }

    if !good {
        return Ok(false);
    }

    let changed = changed_files(root)?;
    let commit = sources(root)?;
    let is_changed = |bug: &PlantedBug| {
        let folders = bug.patch.folders();
        changed
            .iter()
            .any(|file| folders.iter().any(|folder| file.starts_with(folder)))
    };

    // a bug that is rare or was not measured may be missed in a short search
    let mut order = Vec::new();
    for bug in bugs {
        let record = Record::load(root, bug);
        if let Some(median) = record.median()
            && record.counts()
            && median <= MEDIAN_MAX
        {
            order.push((bug, median));
        }
    }
    order.sort_by_key(|(bug, median)| (!is_changed(bug), *median));

    for (bug, _) in order.into_iter().take(museum.at_most) {
        good &= print_result(museum, bug, || find(root, bug, &commit, jobs(museum.jobs)));
    }

    Ok(good)
}

/// Shows the shrunk failure of one bug, with a simulator that has the bug.
fn replay(root: &Path, bugs: &[PlantedBug], options: &[String]) -> Result<bool, Problem> {
    let [bug] = bugs else {
        return Err("--replay takes one bug".into());
    };

    let plan = shrunk_file(root, bug);
    if !plan.is_file() {
        let id = &bug.id;
        return Err(format!("{id} has no shrunk failure yet: cargo sim museum {id}").into());
    }

    let mut command = Command::new(simulator(root, bug, &sources(root)?)?);
    command
        .arg("replay")
        .arg(plan)
        .args(["--only", &bug.check])
        .args(options);

    // a failure status is expected: the run breaks the check
    command
        .status()
        .map_err(|error| format!("the simulator cannot be run: {error}"))?;
    Ok(true)
}

/// Prints progress on standard error.
fn progress(museum: &Museum, bug: &PlantedBug) -> impl FnMut(Progress<'_>) {
    let id = bug.id.clone();
    let begun = Instant::now();
    let quiet = museum.json;
    let mut bar: Option<ProgressBar> = None;
    move |progress| {
        let seconds = begun.elapsed().as_secs();
        match progress {
            Progress::Begins(what) => {
                bar = None;
                eprintln!("{id}: {seconds:>4} s  {what}");
            }
            Progress::Done(done, of) => {
                bar.get_or_insert_with(|| ProgressBar::new(of, "done", quiet))
                    .at(done, id.clone());
            }
            Progress::Range(record) => {
                let last = match record.found_after.last() {
                    Some(Some(seeds)) => format!("found after {seeds}"),
                    _ => "not found".to_owned(),
                };
                eprintln!(
                    "{id}: {seconds:>4} s  range {} of {RANGES}: {last}",
                    record.found_after.len()
                );
            }
        }
    }
}

/// After how many seeds each search found the bug, with `-` for a miss.
fn list(found: &[Option<u64>]) -> String {
    let each = found
        .iter()
        .map(|seeds| seeds.map_or("-".to_owned(), |seeds| seeds.to_string()));
    each.collect::<Vec<_>>().join(", ")
}

fn explore_one(
    museum: &Museum,
    root: &Path,
    bug: &PlantedBug,
    count: u64,
) -> Result<String, String> {
    let limits = (jobs(museum.jobs), count);
    let found = explore(root, bug, &sources(root)?, limits, progress(museum, bug))?;
    Ok(format!(
        "budget {}; found after {}",
        bug.seeds,
        list(&found)
    ))
}

fn families_of(museum: &Museum, root: &Path, bug: &PlantedBug) -> Result<String, String> {
    let sets = measure_families(
        root,
        bug,
        &sources(root)?,
        jobs(museum.jobs),
        progress(museum, bug),
    )?;

    let mut lines = Vec::new();
    for set in &sets {
        let needed = if set.is_needed() {
            "needed"
        } else {
            "NOT needed"
        };
        let families = set.families.join(" ");
        let found = list(&set.found);
        let mut line = format!("{families} {needed}: {found}");
        for (family, found) in &set.without {
            line += &format!(", without {family} {found}");
        }
        lines.push(line);
    }

    let text = lines.join("; ");
    if sets.iter().all(|set| set.is_needed()) {
        Ok(text)
    } else {
        Err(text)
    }
}

fn measure_one(museum: &Museum, root: &Path, bug: &PlantedBug) -> Result<String, String> {
    let limits = (jobs(museum.jobs), museum.ranges.unwrap_or(RANGES));
    let record = measure(root, bug, &sources(root)?, limits, progress(museum, bug))?;

    let measured = record.found_after.len();
    let median = record
        .median()
        .map_or("never".to_owned(), |median| median.to_string());
    let text = format!("median {median}, {} misses of {measured}", record.misses());

    match record.passes_unit_tests {
        Some(true) if !record.is_complete() && record.misses() < measured => {
            Ok(format!("{text}; not measured in all {RANGES} ranges yet"))
        }
        Some(false) => Err(format!("{text}; unit tests find it, so it does not count")),
        _ if !record.counts() => Err(format!("{text}: it does not count")),
        _ => Ok(text),
    }
}

/// Runs `work` and prints its result. Returns whether it succeeded.
fn print_result(
    museum: &Museum,
    bug: &PlantedBug,
    work: impl FnOnce() -> Result<String, String>,
) -> bool {
    let begun = Instant::now();
    let result = work();
    let (good, text) = match &result {
        Ok(text) => (true, text),
        Err(text) => (false, text),
    };
    let PlantedBug { id, check, .. } = bug;
    let seconds = begun.elapsed().as_secs();

    if museum.json {
        say!(
            "{}",
            json!({ "id": id, "oracle": check, "good": good, "told": text, "seconds": seconds })
        );
    } else {
        let verdict = if good { "good" } else { "BAD " };
        say!("{verdict} {id:<32} {check:<20} {seconds:>4} s  {text}");
    }

    good
}
