//! `sim replay`: runs a plan again and shows it as a story, as a table of events, step by step, or
//! as a page, with the nodes' logs and the cause of each event.

use std::io::{BufWriter, Write, stdin, stdout};
use std::path::{Path, PathBuf};

use clap::Args;
use milena_world::{Failure, RunResult};
use tracing::Level;

use super::drawing::Drawing;
use super::input::{Input, read_text};
use super::pages::{refuse_overwriting, write_page};
use super::{Problem, commit, program};
use crate::campaign::{self, Report};
use crate::oracle::Acknowledged;
use crate::plan::drills::COMPARED;
use crate::plan_file::SavedPlan;
use crate::run::{How, Outcome, examine};
use crate::scenario::{self, Scenario};
use crate::view::{
    About, Explanation, Filter, LINE_HEADER, Layer, LogLevels, MESSAGE_CHARS_MAX, Story, Telling,
    View, brief, line, page_with_story, step,
};

const EXAMPLES: &str = "\
Examples:
  cargo sim replay 42                                 what happened, in about twenty sentences
  cargo sim replay 42 --step                          one sentence at a time
  cargo sim replay 42 --events                        the main events as a table
  cargo sim replay 42 --kind story                    all operations of clients, and faults
  cargo sim replay 42 --kind wire --node n1 --topic t0-1
  cargo sim replay 42 --kind all --since 3.2s --until 3.3s
  cargo sim replay 42 --why 104233                    what led to this event
  cargo sim replay 42 --step --events                 one event at a time
  cargo sim replay 42 --log n1=debug                  with the node's log
  cargo sim replay 42 --nodes 3                       in a cluster of three nodes
  cargo sim replay 42 --focus groups                  as in `run --focus groups`
  cargo sim replay 42 --html run.html                 a page for a browser
  cargo sim replay 42 --svg run.svg                   the story as a sequence drawing";

/// The most events in the outline of a run.
const OUTLINE_EVENTS_MAX: usize = 30;

/// Run one plan again
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct Replay {
    /// A plan, a scenario, or the number of a seed.
    #[arg(required_unless_present = "seed", conflicts_with = "seed")]
    file: Option<PathBuf>,
    /// Draw the plan of this seed instead.
    #[arg(long)]
    seed: Option<u64>,
    #[command(flatten)]
    drawing: Drawing,
    /// Show a table of events instead of the story. Each option that selects events does so too.
    #[arg(long, conflicts_with = "html")]
    events: bool,
    /// Only events on these nodes: n1, c0, world.
    #[arg(long, value_delimiter = ',')]
    node: Vec<String>,
    /// Only these kinds or layers of events: story (the default), wire, disk, replica, log, engine,
    /// all.
    #[arg(long, value_delimiter = ',')]
    kind: Vec<String>,
    /// Only events about this topic or partition: t0, t0-1.
    #[arg(long)]
    topic: Option<String>,
    /// Only lines that contain this text.
    #[arg(long)]
    grep: Option<String>,
    /// Only events from this time on: 3.5s, 20ms.
    #[arg(long, value_name = "TIME", value_parser = time)]
    since: Option<u64>,
    /// Only events up to this step or time: 104233, 3.5s.
    #[arg(long, value_name = "STEP|TIME")]
    until: Option<Until>,
    /// Log levels of nodes: debug, or n1=debug,warn [default: warn]
    #[arg(long, value_name = "LEVELS")]
    log: Option<LogLevels>,
    /// Show one sentence or event at a time: n, p, a number, w for why.
    #[arg(long, conflicts_with = "html")]
    step: bool,
    /// Show only what led to the event of this step.
    #[arg(long, value_name = "STEP", conflicts_with_all = ["step", "html"])]
    why: Option<u64>,
    /// Write a page that shows the run in a browser.
    #[arg(long, value_name = "OUT")]
    html: Option<PathBuf>,
    /// Write a picture of that page as PNG; needs Chromium in the path.
    #[arg(long, value_name = "OUT", requires = "html")]
    picture: Option<PathBuf>,
    /// Which part of the page the picture shows: the text after `#` in the page's address.
    #[arg(long, value_name = "PLACE", requires = "picture", default_value = "")]
    look: String,
    /// Write the story as a sequence drawing.
    #[arg(long, value_name = "OUT", conflicts_with_all = ["step", "why", "events"])]
    svg: Option<PathBuf>,
    /// Check this rule only.
    #[arg(long, value_name = "ORACLE")]
    only: Option<String>,
    /// Print the plan without running it.
    #[arg(long)]
    plan: bool,
}

impl Replay {
    /// Whether an option asks for certain events.
    fn selects_events(&self) -> bool {
        !self.node.is_empty()
            || !self.kind.is_empty()
            || self.topic.is_some()
            || self.grep.is_some()
            || self.since.is_some()
            || self.until.is_some()
            || self.log.is_some()
    }

    /// A file whose name is a number comes before the seed with that number.
    fn source(&self) -> Source<'_> {
        let Some(file) = &self.file else {
            return Source::Seed(self.seed.unwrap_or_default());
        };
        match file.to_string_lossy().parse() {
            Ok(seed) if !file.is_file() => Source::Seed(seed),
            _ => Source::File(file),
        }
    }

    /// The command that runs the same plan with the same checks.
    fn command(&self) -> String {
        let sim = program();
        let mut command = match self.source() {
            Source::File(file) => format!("{sim} replay {}", file.display()),
            Source::Seed(seed) => {
                format!("{sim} replay {seed} --nodes {}", self.drawing.nodes(seed))
            }
        };
        if let Some(focus) = self.drawing.focus {
            command.push_str(&format!(" --focus {}", focus.name()));
        }
        if let Some(rule) = &self.only {
            command.push_str(&format!(" --only {rule}"));
        }
        command
    }
}

enum Source<'a> {
    Seed(u64),
    File(&'a Path),
}

/// The run of a plan or a scenario.
struct Replayed<'a> {
    /// The plan or the scenario.
    text: String,
    result: &'a RunResult,
    further_failures: &'a [Failure],
    /// Lines about the whole run.
    totals: Vec<String>,
    has_passed: bool,
}

impl Replayed<'_> {
    fn story(&self) -> Story {
        Story::of(&self.result.trace, self.result.failure.as_ref())
    }

    /// The failure with the events that its story tells.
    fn explanation(&self, failure: &Failure) -> Explanation {
        Explanation {
            events: self.story().events(),
            ..Explanation::without_events(failure)
        }
    }
}

/// Where the output stops.
#[derive(Clone, Copy, Debug)]
enum Until {
    Step(u64),
    Time(u64),
}

impl std::str::FromStr for Until {
    type Err = String;
    fn from_str(text: &str) -> Result<Until, String> {
        if let Ok(step) = text.parse() {
            return Ok(Until::Step(step));
        }
        match time(text) {
            Ok(ns) => Ok(Until::Time(ns)),
            Err(_) => Err(format!(
                "`{text}` is not a step (104233) or a time (3.5s, 20ms)"
            )),
        }
    }
}

/// Parses a time to nanoseconds.
fn time(text: &str) -> Result<u64, String> {
    // Seconds come last, because the other units also end in `s`.
    for (unit, unit_ns) in [("ms", 1e6), ("us", 1e3), ("ns", 1.0), ("s", 1e9)] {
        let Some(number) = text.strip_suffix(unit) else {
            continue;
        };
        match number.trim().parse::<f64>() {
            Ok(number) if number >= 0.0 => return Ok((number * unit_ns) as u64),
            _ => break,
        }
    }

    Err(format!("`{text}` is not a time; write 3.5s, 20ms or 700us"))
}

pub(super) fn replay(replay: &Replay) -> Result<bool, Problem> {
    super::run::check_rule(replay.only.as_deref())?;

    let file = match replay.source() {
        Source::File(file) => file,
        Source::Seed(seed) => {
            let plan = replay.drawing.request(seed).to_plan()?;
            return replay_plan(replay, SavedPlan { plan, broke: None });
        }
    };
    if !replay.drawing.is_plain() {
        let message = "--nodes and --focus go with a seed, not with a file\n";
        clap::Error::raw(clap::error::ErrorKind::ArgumentConflict, message).exit();
    }

    for output in [&replay.html, &replay.svg, &replay.picture]
        .into_iter()
        .flatten()
    {
        refuse_overwriting(file, output)?;
    }

    let text = read_text(file)?;
    match Input::parse(file, &text)? {
        Input::Plan(saved) => replay_plan(replay, *saved),
        Input::Scenario(scenario) => replay_scenario(replay, file, text, &scenario),
    }
}

fn replay_plan(replay: &Replay, saved: SavedPlan) -> Result<bool, Problem> {
    if replay.plan {
        check_written(write!(stdout(), "{}", saved.plan))?;
        return Ok(true);
    }

    // partitions log what they are told at this level, and most views need it
    let how = How {
        only: replay.only.clone(),
        record: true,
        log: Some(Level::TRACE),
    };
    let examined = examine(saved.plan, &how);
    let outcome = examined.outcome;
    let replayed = Replayed {
        text: outcome.plan.to_string(),
        result: &outcome.result,
        further_failures: &examined.further_failures,
        totals: totals(&outcome, &examined.extent.records),
        has_passed: outcome.result.failure.is_none(),
    };
    present(replay, &replayed, || page_of(&outcome))?;

    if let Some(broke) = saved.broke {
        if let Some(differs) = super::differs(&broke.commit) {
            say!("# {differs}");
        }
        let verdict = campaign::verdict(&broke, &Report::of(&outcome, true));
        say!("# {verdict}");
    }
    Ok(replayed.has_passed)
}

fn replay_scenario(
    replay: &Replay,
    file: &Path,
    text: String,
    scenario: &Scenario,
) -> Result<bool, Problem> {
    if scenario.blocks.is_empty() {
        return Err(format!("{} has no plan and no command", file.display()).into());
    }
    if replay.plan || replay.only.is_some() {
        return Err("--plan and --only do not go with a scenario".into());
    }

    let played = scenario::play(scenario);
    let differences = scenario::differences(file, scenario, &played);
    let replayed = Replayed {
        text: text.clone(),
        result: &played.result,
        further_failures: &[],
        totals: vec![format!("{} commands", played.said.len())],
        has_passed: differences.is_empty(),
    };
    let page = || super::scenario::page_of(file, text, scenario, &played);
    present(replay, &replayed, page)?;

    for difference in differences {
        say!("{difference}");
    }
    Ok(replayed.has_passed)
}

/// Shows the run as a page or as text, and writes its drawing if requested.
fn present(replay: &Replay, run: &Replayed, page: impl FnOnce() -> String) -> Result<(), Problem> {
    if let Some(file) = &replay.svg {
        let written = std::fs::write(file, run.story().drawing());
        written.map_err(|error| format!("{}: {error}", file.display()))?;
        say!("{} shows the story as a drawing\n", file.display());
    }

    let Some(file) = &replay.html else {
        // Standard output is buffered by lines, which is what stepping needs.
        if replay.step {
            return check_written(show(replay, run, &mut stdout().lock()));
        }

        let mut out = BufWriter::new(stdout().lock());
        check_written(show(replay, run, &mut out))?;
        return check_written(out.flush());
    };

    write_page(&page(), file, replay.picture.as_deref(), &replay.look)
}

fn page_of(outcome: &Outcome) -> String {
    let result = &outcome.result;
    let view = View::of(&result.trace);
    let title = format!("seed {}", outcome.plan.seed);
    let about = About {
        stall: outcome.counts.longest_stall,
        ..About::of(result, &view, title, outcome.plan.to_string(), commit())
    };

    let telling = Telling::of(&result.trace, result.failure.as_ref());
    page_with_story(&view, &about, &telling)
}

/// A closed pipe is ignored; any other error is returned.
fn check_written(written: std::io::Result<()>) -> Result<(), Problem> {
    match written {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => {
            Err(format!("standard output cannot be written: {error}").into())
        }
        _ => Ok(()),
    }
}

fn show(replay: &Replay, run: &Replayed, out: &mut impl Write) -> std::io::Result<()> {
    let wants_story = !replay.events && !replay.selects_events() && replay.why.is_none();
    if wants_story && !replay.step {
        return tell(replay, run, out);
    }

    let view = &View::of(&run.result.trace);
    if wants_story {
        return run.story().step(view, stdin().lock(), out);
    }
    if let Some(wanted) = replay.why {
        return why(view, wanted, out);
    }

    let (until_step, until_ns) = match replay.until {
        None => (None, None),
        Some(Until::Step(step)) => (Some(step), None),
        Some(Until::Time(ns)) => (None, Some(ns)),
    };

    let filter = Filter {
        nodes: replay.node.clone(),
        kinds: replay.kind.clone(),
        topic: replay.topic.clone(),
        grep: replay.grep.clone(),
        logs: replay.log.clone().unwrap_or_default(),
        since_ns: replay.since.unwrap_or(0),
        until_ns,
        until_step,
    };
    if replay.step {
        return step(view, &filter, stdin().lock(), out);
    }

    if !replay.selects_events() {
        return one_screen(replay, run, view, out);
    }

    write!(out, "{}", comment(&run.text))?;
    writeln!(out, "{LINE_HEADER}")?;
    for moment in view.moments.iter().filter(|moment| filter.takes(moment)) {
        writeln!(out, "{}", line(moment))?;
    }

    for (what, there_are) in filter.misses(view) {
        writeln!(out, "# this run has no {what}; there are {there_are}")?;
    }

    write!(out, "{}", comment(&run.totals.join("\n")))?;
    match &run.result.failure {
        Some(failure) => write!(out, "{}", comment(&run.explanation(failure).text(view))),
        None if run.has_passed => writeln!(out, "# nothing was broken"),
        None => Ok(()),
    }
}

/// Prints the story of the run, and the promise that it has broken.
fn tell(replay: &Replay, run: &Replayed, out: &mut impl Write) -> std::io::Result<()> {
    writeln!(out, "{}", run.story())?;
    if let Some(failure) = &run.result.failure {
        writeln!(out, "{}", Explanation::without_events(failure).summary())?;
    }
    footer(
        replay,
        run,
        "--step to walk through it, --html OUT for a page, --events for a table",
        out,
    )
}

/// Prints the events of the run's failure, or an outline if there is none.
fn one_screen(
    replay: &Replay,
    run: &Replayed,
    view: &View,
    out: &mut impl Write,
) -> std::io::Result<()> {
    match &run.result.failure {
        Some(failure) => writeln!(out, "{}", run.explanation(failure).text(view))?,
        None => writeln!(out, "{}", view.outline(OUTLINE_EVENTS_MAX))?,
    }

    let options = "--kind story for all operations and faults, --why STEP for the causes of one, --html OUT for a page";
    footer(replay, run, options, out)
}

fn footer(
    replay: &Replay,
    run: &Replayed,
    options: &str,
    out: &mut impl Write,
) -> std::io::Result<()> {
    for failure in run.further_failures {
        let message = brief(&failure.to_string(), MESSAGE_CHARS_MAX);
        writeln!(out, "and then {message}")?;
    }
    writeln!(out, "# {}", replay.command())?;
    writeln!(out, "# add {options}")?;
    if run.has_passed {
        write!(out, "{}", comment(&run.totals.join("\n")))?;
        writeln!(out, "# nothing was broken")?;
    }
    Ok(())
}

fn comment(text: &str) -> String {
    text.lines().map(|line| format!("# {line}\n")).collect()
}

/// Prints what led to the last event of step `wanted`. An event of the engine is chosen only if the
/// step has no other.
fn why(view: &View, wanted: u64, out: &mut impl Write) -> std::io::Result<()> {
    let moments = &view.moments;
    let first = view.at_step(wanted).unwrap_or(moments.len());
    let of_step: Vec<usize> = (first..moments.len())
        .take_while(|index| moments[*index].step == wanted)
        .collect();

    let outside_engine = of_step
        .iter()
        .rfind(|index| moments[**index].layer != Layer::Engine);
    let Some(&event) = outside_engine.or(of_step.last()) else {
        let last = last_step(view);
        return writeln!(out, "the run has no step {wanted}; it ended after {last}");
    };

    writeln!(out, "{LINE_HEADER}")?;
    for index in view.follow(event) {
        writeln!(out, "{}", line(&moments[index]))?;
    }
    Ok(())
}

fn last_step(view: &View) -> u64 {
    view.moments.last().map_or(0, |last| last.step)
}

fn totals(outcome: &Outcome, records: &Acknowledged) -> Vec<String> {
    let result = &outcome.result;
    let counts = &outcome.counts;
    let mut lines = vec![format!(
        "{:?} simulated, {} events, hash {:016x}; {} records acknowledged, {} read",
        result.simulated, result.events, result.hash, counts.acknowledged, counts.read
    )];

    if records.all > 0 {
        lines.push(format!(
            "with those of other clients than producers, {} records were acknowledged, and {} judged",
            records.all,
            records.judged()
        ));
    }
    for (reason, count) in &records.unjudged {
        lines.push(format!("not judged: {count} {}", reason.name()));
    }
    if outcome.plan.drill().is_some() {
        lines.push("a drill checks its own records, which are not counted here".to_owned());
    }
    if outcome.plan.is_copied() {
        let compared = counts.did.get(COMPARED).copied().unwrap_or(0);
        lines.push(format!(
            "{compared} partitions with records were compared with a copy"
        ));
    }
    if let Some(stall) = counts.longest_stall {
        lines.push(format!("longest stall: {stall}"));
    }
    if let Some(stall) = counts.least_explained {
        lines.push(format!("least explained: {stall}"));
    }
    for (rule, count) in &counts.passed_over {
        lines.push(format!("ignored: {rule}, {count} times"));
    }
    lines
}
