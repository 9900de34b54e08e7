//! `sim museum`: builds one simulator with all known bugs and measures how soon each is found, or
//! only checks that the patches still apply.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use clap::{ArgGroup, Args};
use serde_json::{Value, json};

use super::hunt::span;
use super::output::ProgressBar;
use super::{Problem, jobs, root};
use crate::museum::scores::Scores;
use crate::museum::shrunk::{only_option, read_plan};
use crate::museum::{
    Build, FIRST_SEED, PAGE, PlantedBug, Progress, RANGES, Record, SWITCH, TimedSearch,
    changed_files, check, page, planted_bugs, shrunk_file, sources, switched_on,
};
use crate::shrink::Size;

/// `--check` searches only for bugs with at most this median, so that each search is short.
const MEDIAN_MAX: u64 = 100;

/// Plant known bugs.
#[derive(Args)]
#[command(group = ArgGroup::new("unrecorded").multiple(true).args(["check", "explore", "families", "cpu", "replay"]))]
#[command(after_help = "\
Examples:
  cargo sim museum                      measure all bugs that were not measured at this commit
  cargo sim museum kafka-13194          measure one
  cargo sim museum --ranges 3           measure each in three more ranges; the next call continues
  cargo sim museum --cpu 90s --shrink   the first seed that finds each bug, and its small plan
  cargo sim museum --build              print the path of the simulator that has all bugs
  cargo sim museum --explore 300        how rare each bug is, in other ranges of 300 seeds
  cargo sim museum --families           which fault families are needed to find each bug
  cargo sim museum --check              all patches apply, and three bugs are found: those in \
recently changed crates first
  cargo sim museum --check --at-most 0  all patches apply
  cargo sim museum kafka-13194 --replay --html run.html    show its failure, as `cargo sim \
replay` does
  cargo sim museum --cpu 90s --table    search for each bug, and write docs/internals/museum.md")]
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
    /// Search for each bug with all checks for this much CPU time, and print the first seed that
    /// finds it.
    #[arg(long, value_name = "TIME", value_parser = span, conflicts_with_all = ["check", "ranges", "explore", "families", "replay"])]
    cpu: Option<Duration>,
    /// With --cpu: the first seed.
    #[arg(long, value_name = "SEED", default_value_t = FIRST_SEED, requires = "cpu")]
    from: u64,
    /// With --cpu: shrink the failure, and save it as the bug's `shrunk.plan`.
    #[arg(long, requires = "cpu")]
    shrink: bool,
    /// Only build the simulator, and print its path. MILENA_BUG=ID switches one of its bugs on.
    #[arg(long, conflicts_with_all = ["unrecorded", "ranges", "table"])]
    build: bool,
    /// With --build: only write the patched copy, and print the command that compiles it.
    #[arg(long, requires = "build")]
    dry_run: bool,
    /// Use the simulator as it was last built, whatever has changed since.
    #[arg(long, requires = "unrecorded", conflicts_with = "build")]
    no_build: bool,
    /// Replay the shrunk failure of one bug; what follows are options of `cargo sim replay`.
    #[arg(long, num_args = 0.., allow_hyphen_values = true, value_name = "HOW", requires = "ids")]
    replay: Option<Vec<String>>,
    /// Write docs/internals/museum.md: with the results of --cpu, or else with the saved ones.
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
    // The workers that run without a bug would inherit it.
    if switched_on()?.is_some() {
        return Err(format!("`museum` switches the bugs on itself; unset {SWITCH}").into());
    }

    let root = root();
    let bugs = planted_bugs(&root, &museum.ids)?;
    let commit = sources(&root)?;
    let build = if museum.no_build {
        Build::existing(&root, &commit)
    } else {
        Build::new(&root, &commit)
    };

    if let Some(options) = &museum.replay {
        return replay(&root, &build, &bugs, options);
    }
    if museum.check {
        return check_some(museum, &root, &build, &bugs);
    }
    if museum.build {
        return only_build(museum, &root, &build, &bugs);
    }

    if let Some(budget) = museum.cpu {
        return search_all(museum, &root, &build, &bugs, budget);
    }

    let mut good = true;
    if let Some(count) = museum.explore {
        for bug in &bugs {
            good &= print_result(museum, bug, || explore_one(museum, &build, bug, count));
        }
        return Ok(good);
    }

    if museum.families {
        for bug in bugs.iter().filter(|bug| !bug.families.is_empty()) {
            good &= print_result(museum, bug, || families_of(museum, &build, bug));
        }
        return Ok(good);
    }

    if museum.table {
        write_page(&root)?;
        return Ok(true);
    }

    for bug in &bugs {
        good &= print_result(museum, bug, || measure_one(museum, &build, bug));
    }
    Ok(good)
}

fn write_page(root: &Path) -> Result<(), String> {
    // The page would take damaged scores for none.
    Scores::load(root)?;

    let all = planted_bugs(root, &[])?;
    fs::write(root.join(PAGE), page(root, &all)).map_err(|error| format!("{PAGE}: {error}"))
}

/// Builds the simulator, provided that it can hold all of `bugs`.
fn only_build(
    museum: &Museum,
    root: &Path,
    build: &Build,
    bugs: &[PlantedBug],
) -> Result<bool, Problem> {
    for bug in bugs {
        check(root, bug).map_err(|reason| format!("planted bug {}: {reason}", bug.id))?;
    }

    let (key, text) = if museum.dry_run {
        ("command", format!("{:?}", build.prepare()?))
    } else {
        ("program", build.program()?.display().to_string())
    };
    if museum.json {
        say!("{}", json!({ key: text }));
    } else {
        say!("{text}");
    }
    Ok(true)
}

/// Checks that all patches apply, and that a few bugs are found: those in recently changed crates
/// first.
fn check_some(
    museum: &Museum,
    root: &Path,
    build: &Build,
    bugs: &[PlantedBug],
) -> Result<bool, Problem> {
    let mut good = true;
    for bug in bugs {
        good &= print_result(museum, bug, || {
            check(root, bug).map(|()| "applies".to_owned())
        });
    }

    if !good || museum.at_most == 0 {
        return Ok(good);
    }

    let compared = build.compare_with_sources(jobs(museum.jobs))?;
    eprintln!("With no bug on, {compared} seeds run as they do in this simulator.");

    let changed = changed_files(root)?;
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
        good &= print_result(museum, bug, || build.find(bug, jobs(museum.jobs)));
    }

    Ok(good)
}

/// Shows the shrunk failure of one bug, with a simulator that has the bug.
fn replay(
    root: &Path,
    build: &Build,
    bugs: &[PlantedBug],
    options: &[String],
) -> Result<bool, Problem> {
    let [bug] = bugs else {
        return Err("--replay takes one bug".into());
    };

    let plan = shrunk_file(root, bug);
    if !plan.is_file() {
        let id = &bug.id;
        return Err(format!("{id} has no shrunk failure yet: cargo sim museum {id}").into());
    }

    // With --cpu, another check than the bug's own may have found it.
    let broke = read_plan(&plan)?.broke;
    let rule = broke.as_ref().map_or(&bug.check, |broke| &broke.rule);

    let mut command = Command::new(build.simulator(bug)?);
    command
        .arg("replay")
        .arg(plan)
        .args(only_option(rule))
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

/// Searches for each of `bugs` for `budget` of CPU time. Returns whether all were found.
fn search_all(
    museum: &Museum,
    root: &Path,
    build: &Build,
    bugs: &[PlantedBug],
    budget: Duration,
) -> Result<bool, Problem> {
    let mut scores = if museum.table {
        Scores::load(root)?.with_budget(budget)?
    } else {
        Scores::default()
    };
    build.program()?;

    let mut good = true;
    for bug in bugs {
        good &= search_one(museum, build, bug, budget, &mut scores);

        // All searches together can take hours, and may be interrupted.
        if museum.table {
            scores.save(root)?;
            write_page(root)?;
        }
    }
    Ok(good)
}

/// Searches for `bug`, prints the result and adds it to `scores`. Returns whether all went well.
fn search_one(
    museum: &Museum,
    build: &Build,
    bug: &PlantedBug,
    budget: Duration,
    scores: &mut Scores,
) -> bool {
    let begun = Instant::now();
    let jobs = jobs(museum.jobs);
    let search = match build.search_for(bug, museum.from, budget, jobs) {
        Ok(search) => search,
        Err(problem) => return print_line(museum, bug, begun, Err(problem), json!({})),
    };
    scores.add(&bug.id, &search);

    let mut result = describe(bug, &search);
    let broken = search
        .found
        .as_ref()
        .and_then(|found| found.broken.as_ref());
    let mut details = json!({
        "seed": search.found.as_ref().map(|found| found.seed),
        "rule": broken.map(|broken| &broken.rule),
        "nodes": bug.nodes,
        "focus": bug.subject(),
        "seeds": search.seeds,
        "cpu_seconds": search.cpu.as_secs_f64(),
        "failing_anyway": search.failing_anyway,
    });

    if let (Some(failure), Ok(found)) = (&search.found, &result)
        && museum.shrink
    {
        result = match build.shrink(bug, failure, None, jobs) {
            Ok(shrunk) => {
                let size = Size::of(&shrunk.plan);
                details["faults"] = size.faults.into();
                details["operations"] = size.operations.into();
                Ok(format!("{found}; shrunk to {size}"))
            }
            Err(problem) => Err(format!("{found}; {problem}")),
        };
    }

    print_line(museum, bug, begun, result, details)
}

/// What `search` found; an error if it missed the bug.
fn describe(bug: &PlantedBug, search: &TimedSearch) -> Result<String, String> {
    let cpu = search.cpu.as_secs_f64();
    let mut effort = format!("{} seeds and {cpu:.1} CPU seconds", search.seeds);
    for (seed, rule) in &search.failing_anyway {
        effort += &format!("; seed {seed} fails {rule} without the bug");
    }

    if let Some(found) = &search.found
        && let Some(broken) = &found.broken
    {
        return Ok(format!(
            "seed {} --nodes {} --focus {} fails {}, after {effort}",
            found.seed,
            bug.nodes,
            bug.subject(),
            broken.rule
        ));
    }
    Err(format!("not found in {effort}"))
}

fn explore_one(
    museum: &Museum,
    build: &Build,
    bug: &PlantedBug,
    count: u64,
) -> Result<String, String> {
    let found = build.explore(bug, count, jobs(museum.jobs), progress(museum, bug))?;
    Ok(format!(
        "budget {}; found after {}",
        bug.seeds,
        list(&found)
    ))
}

fn families_of(museum: &Museum, build: &Build, bug: &PlantedBug) -> Result<String, String> {
    let sets = build.measure_families(bug, jobs(museum.jobs), progress(museum, bug))?;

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

fn measure_one(museum: &Museum, build: &Build, bug: &PlantedBug) -> Result<String, String> {
    let most = museum.ranges.unwrap_or(RANGES);
    let record = build.measure(bug, most, jobs(museum.jobs), progress(museum, bug))?;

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
    print_line(museum, bug, begun, work(), json!({}))
}

/// Prints the result of the work since `begun`; as JSON, with the fields of `details`. Returns
/// whether the work succeeded.
fn print_line(
    museum: &Museum,
    bug: &PlantedBug,
    begun: Instant,
    result: Result<String, String>,
    details: Value,
) -> bool {
    let (good, text) = match &result {
        Ok(text) => (true, text),
        Err(text) => (false, text),
    };
    let PlantedBug { id, check, .. } = bug;
    let seconds = begun.elapsed().as_secs();

    if museum.json {
        let mut object =
            json!({ "id": id, "oracle": check, "good": good, "told": text, "seconds": seconds });
        for (key, value) in details.as_object().into_iter().flatten() {
            object[key] = value.clone();
        }
        say!("{object}");
    } else {
        let verdict = if good { "good" } else { "BAD " };
        say!("{verdict} {id:<32} {check:<20} {seconds:>4} s  {text}");
    }

    good
}
