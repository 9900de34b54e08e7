//! `sim run`: runs seeds, prints failures with the command that replays each, the table of sums,
//! and the floors.

use std::collections::BTreeMap;
use std::fs;

use clap::Args;
use serde_json::{Value, json};

use super::drawing::{Drawing, Subject};
use super::failures::Failures;
use super::output::ProgressBar;
use super::{Problem, commit, jobs, overview, program, root};
use crate::campaign::{FurtherFailure, Pool, Report, Request, Settings, Tally, floors, marks};
use crate::checkout;
use crate::draw::{Focus, is_large};
use crate::plan::nearest;

/// The fields of the last line of `--control`, each with the sum that it shows.
const CONTROL_COUNTS: [(&str, &str); 10] = [
    ("made", "did: admin-requests"),
    ("deleted", "did: admin-requests: deleted a topic"),
    ("producer_ids", "did: admin-requests: got a producer id"),
    ("unanswered", "did: admin-requests: got no response"),
    ("terms", "metadata: terms of controllers"),
    ("compared", "metadata: batches compared"),
    ("snapshots", "metadata: snapshots compared"),
    ("faults", "faults in the plan"),
    ("aimed", "did: quorum-timing"),
    ("voter_changes", "did: voters: one more"),
];

/// The sums for each number of nodes and each focus.
type BySize = BTreeMap<u16, BTreeMap<Focus, Tally>>;

/// Run seeds
#[derive(Args)]
#[command(after_help = "\
Examples:
  cargo sim run --seeds 1000                  a thousand seeds on all cores
  cargo sim run --seeds 1 --from 42           one seed
  cargo sim run --nodes 3 --seeds 300         clusters of three nodes
  cargo sim run --focus groups                seeds about one subject
  cargo sim run --seeds 1000 --floors --json  fail if they saw too little; one JSON value")]
pub(super) struct Run {
    /// The number of seeds.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    from: u64,
    #[command(flatten)]
    drawing: Drawing,
    /// Leave out the small seeds. A tenth of all seeds is large.
    #[arg(long)]
    large: bool,
    /// Short for --focus metadata, with a last line of counts about the control plane.
    #[arg(long, conflicts_with = "focus")]
    control: bool,
    /// How many seeds run at a time [default: the number of cores]
    #[arg(long)]
    jobs: Option<usize>,
    /// Fail if the campaign is below a floor of sim/floors.toml.
    #[arg(long)]
    floors: bool,
    /// Check this rule only; others are counted and ignored.
    #[arg(long, value_name = "ORACLE")]
    only: Option<String>,
    /// Stop at the first failure.
    #[arg(long)]
    first: bool,
    /// Run each seed twice, and fail if the second run differs.
    #[arg(long)]
    twice: bool,
    /// Print one JSON object with the results of all seeds.
    #[arg(long)]
    json: bool,
    /// Print all sums, including marks.
    #[arg(long)]
    all: bool,
}

pub(super) fn run(run: &Run) -> Result<bool, Problem> {
    run_and_watch(run, &mut |_| {})
}

/// Shows the report of every seed to `watch`.
pub(super) fn run_and_watch(run: &Run, watch: &mut dyn FnMut(&Report)) -> Result<bool, Problem> {
    check_rule(run.only.as_deref())?;
    let mut drawing = run.drawing;
    if run.control {
        drawing.focus = Some(Subject::Focus(Focus::Metadata));
    }
    drawing.check()?;
    if run.floors && run.seeds == 0 {
        return Err("a campaign without seeds reaches no floor".into());
    }

    let has_floors = run.floors || (run.json && checkout::is_present());
    let floor_settings = has_floors.then(read_floors).transpose()?;
    if run.seeds >= 100 {
        super::output::mention_optimised_build();
    }

    let mut failures = Failures::new(&root(), commit());
    let mut pool = Pool::new(jobs(run.jobs))?;
    let mut tally = Tally::default();
    let mut by_size = BySize::new();
    let mut results = Vec::new();
    let progress = ProgressBar::new(run.seeds, "seeds", run.json);

    let seeds = (0..).map(|number| run.from.wrapping_add(number));
    let chosen = seeds.filter(|seed| !run.large || is_large(*seed));
    let work = chosen.zip(0..run.seeds).map(|(seed, _)| Request {
        only: run.only.clone(),
        twice: run.twice,
        ..drawing.request(seed)
    });
    pool.run_past_failures(work, |report, further| {
        watch(&report);
        tally.take_in(&report);
        let by_focus = by_size.entry(drawing.nodes(report.seed)).or_default();
        by_focus.entry(report.focus).or_default().take_in(&report);
        if run.json {
            results.push(result(&report, further, drawing));
        }

        let can_go_on = failures.take_in(&report, further, &progress);
        progress.at(tally.runs, format!("{} failed", failures.len()));
        can_go_on && !(run.first && report.broken.is_some())
    })?;

    progress.clear();
    failures.check_saved()?;

    let floors = match floor_settings {
        Some(settings) => floors_of(&settings, &tally, &by_size, drawing),
        None => Vec::new(),
    };
    let floors_hold = floors.iter().all(floors::Floor::holds);

    if run.json {
        results.sort_by_key(|result| result["seed"].as_u64());
        let mut summary = summary(&tally, &failures, &floors, results);
        summary["marks"] = json!(marks::unreached(&root(), &tally)?);
        say!("{summary}");
    } else {
        if (run.all || run.floors)
            && let Some(marks) = marks::unreached(&root(), &tally)?
        {
            say!("{marks}");
        }
        print(run, &tally, &failures, &floors, &progress, pool.jobs());
        if run.control {
            print_control_counts(&tally, drawing.nodes(run.from), failures.len());
        }
    }

    Ok(failures.is_empty() && (floors_hold || !run.floors))
}

/// Rejects a rule that no oracle has, since it could never fail.
pub(super) fn check_rule(only: Option<&str>) -> Result<(), Problem> {
    let Some(only) = only else { return Ok(()) };
    let known: Vec<&str> = crate::oracle::promises().map(|(id, _)| id).collect();
    if known.contains(&crate::oracle::current_id(only)) {
        return Ok(());
    }

    let meant = match nearest(only, &known) {
        Some(rule) => format!("did you mean `{rule}`? "),
        None => String::new(),
    };
    let sim = program();
    Err(format!("no oracle is called `{only}`; {meant}`{sim} oracles` lists them").into())
}

fn read_floors() -> Result<Settings, String> {
    let path = root().join(checkout::FLOORS);
    let text = fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    Settings::read(&text).map_err(|error| format!("{}: {error}", path.display()))
}

fn floors_of(
    settings: &Settings,
    all: &Tally,
    by_size: &BySize,
    drawing: Drawing,
) -> Vec<floors::Floor> {
    if let Some(subject @ (Subject::Drill(_) | Subject::Lifetime)) = drawing.focus {
        return floors::check_sections(settings, all, &format!("{}.", subject.name()));
    }

    let mut checked = Vec::new();
    for (&nodes, by_focus) in by_size {
        for mut floor in floors::check(settings, by_focus, nodes) {
            if drawing.is_plain() && nodes > 1 {
                floor.name += &format!(" with {nodes} nodes");
            }
            checked.push(floor);
        }
    }
    checked
}

fn result(report: &Report, further: &[FurtherFailure], drawing: Drawing) -> Value {
    json!({
        "seed": report.seed,
        "nodes": drawing.nodes(report.seed),
        "focus": drawing.focus.map_or(report.focus.name(), Subject::name),
        "hash": format!("{:016x}", report.hash),
        "events": report.events,
        "turns": report.polls,
        "simulated_ms": report.simulated_ms,
        "acknowledged": report.acknowledged,
        "longest_stall_ms": report.longest_stall_ms,
        "unexplained_stall_ms": report.least_explained.as_ref().map_or(0, |(ms, _)| *ms),
        "rule": report.broken.as_ref().map(|broken| &broken.rule),
        "further_rules": Vec::from_iter(further.iter().map(|further| &further.rule)),
    })
}

fn summary(
    tally: &Tally,
    failures: &Failures,
    floors: &[floors::Floor],
    results: Vec<Value>,
) -> Value {
    let floors = floors.iter().map(|floor| {
        json!({
            "name": floor.name,
            "least": floor.least,
            "reached": floor.reached,
            "holds": floor.holds(),
        })
    });

    json!({
        "runs": tally.runs,
        "failures": failures.json(),
        "floors": floors.collect::<Vec<_>>(),
        "sums": sums_json(tally),
        "results": results,
    })
}

pub(super) fn sums_json(tally: &Tally) -> Value {
    let entry = |(name, sum, runs)| (name, json!({ "sum": sum, "runs": runs }));
    tally.iter().map(entry).collect()
}

fn print(
    run: &Run,
    tally: &Tally,
    failures: &Failures,
    floors: &[floors::Floor],
    progress: &ProgressBar,
    jobs: usize,
) {
    if run.all {
        for (name, sum, runs) in tally.iter() {
            say!("{name:<60} {sum:>12} in {runs} runs");
        }
    }

    if !floors.is_empty() {
        say!("{}", floors::table(floors).trim_end());
    }

    if (run.all || run.floors)
        && let Some((ms, longest)) = tally.longest_stall
        && let Some(((_, stall), seed)) = &tally.least_explained
    {
        say!("longest stall: {:.3} s in seed {longest}", ms as f64 / 1e3);
        say!("least explained: in seed {seed} {stall}");
    }

    if run.all || run.floors {
        overview::print_node_calls(tally);
    }
    overview::print(tally);
    failures.print();
    let seconds = progress.elapsed().as_secs_f64();
    let failed = failures.len();
    say!(
        "{} {} from {}, {failed} failed; {seconds:.1} s, {:.0} a minute, {jobs} at a time",
        tally.runs,
        if run.large { "large seeds" } else { "seeds" },
        run.from,
        tally.runs as f64 * 60.0 / seconds.max(0.001)
    );
    if !floors.iter().all(floors::Floor::holds) {
        say!("below a floor of sim/floors.toml");
    }
}

fn print_control_counts(tally: &Tally, controllers: u16, failed: usize) {
    let fields = CONTROL_COUNTS.map(|(field, sum)| format!("{field}: {}", tally.get(sum).0));
    say!(
        "{} seeds of {controllers} controllers, {failed} failed: Counts {{ {} }}",
        tally.runs,
        fields.join(", ")
    );
}
