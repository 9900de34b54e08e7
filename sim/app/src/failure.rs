//! The failure of a test: what it prints, and the plan and the page that it saves.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::{env, fmt, fs, thread};

use milena_world::Difference;

use super::choice::PLAN_VARIABLE;
use super::run::Outcome;
use milena_sim_cluster::plan::{Machine, Plan};
use milena_sim_cluster::run::DOUBLE_RUN;
use milena_sim_cluster::view::{
    About, LINE_HEADER, Layer, Moment, Telling, View, page_with_story, short_line,
};

/// The rule that a run breaks if its virtual time stands still.
const BLOCKED: &str = "blocked";
/// The most ends of processes among the events of a failure.
const ENDS_MAX: usize = 3;
/// The most notes of the application among them.
const NOTES_MAX: usize = 6;

/// How a [`Simulation`](super::Simulation) has failed. As text, it says all that is needed to
/// examine and replay it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Failure {
    /// The seed.
    pub seed: u64,
    /// The kind: `check`, `input`, `topics`, `panic`, `hang`, `spin`, `blocked`, `escape` or
    /// `double-run`.
    pub rule: &'static str,
    /// What has happened, and when.
    pub message: String,
    /// The text of the smallest plan that was found to fail.
    pub plan: String,
    /// The hash of all events of its run, unless that is blocked.
    pub hash: Option<u64>,
    /// The file with the plan, if it could be written.
    pub plan_file: Option<PathBuf>,
    /// The page that shows the run, if that has ended and the page could be written.
    pub page: Option<PathBuf>,
    /// The events that explain it, as lines.
    events: Vec<String>,
    /// The number of faults before and after shrinking.
    faults: (usize, usize),
    /// The name of the test.
    test: Option<String>,
    /// Why a file could not be written.
    unsaved: Option<String>,
}

/// Where a plan comes from.
#[derive(Clone, Copy)]
pub(super) enum Origin {
    Drawn,
    Given,
}

impl Failure {
    /// The failure of a recorded run, whose plan had `drawn_faults` before it was shrunk.
    pub(super) fn of_run(outcome: &Outcome, origin: Origin, drawn_faults: usize) -> Failure {
        let rule = outcome.rule().expect("the run has failed");
        let message = outcome.result.failure.as_ref().map(ToString::to_string);

        let mut failure = Failure::new(&outcome.plan, rule, message.unwrap_or_default());
        failure.faults.0 = drawn_faults;
        failure.saved(Some(outcome), origin)
    }

    /// The failure of a run that does not end.
    pub(super) fn of_blocked(plan: &Plan, origin: Origin, message: String) -> Failure {
        Failure::new(plan, BLOCKED, message).saved(None, origin)
    }

    /// The failure of a plan whose second run was not like the `first`.
    pub(super) fn of_difference(
        first: &Outcome,
        recorded: &Outcome,
        origin: Origin,
        difference: Option<Difference>,
    ) -> Failure {
        let mut message = "two runs of one plan differ, so the code depends on something outside \
                           the simulation, such as a static variable, a file or another thread"
            .to_owned();
        if let Some(difference) = difference {
            message.push_str(&format!("\n{difference}"));
        }
        if let Some(failure) = &first.result.failure {
            message.push_str(&format!("\nthe first run has failed: {failure}"));
        }
        Failure::new(&first.plan, DOUBLE_RUN, message).saved(Some(recorded), origin)
    }

    fn new(plan: &Plan, rule: &'static str, message: String) -> Failure {
        // `cargo test` gives each thread the name of its test.
        let thread = thread::current();
        let test = thread.name().filter(|name| *name != "main");

        Failure {
            seed: plan.seed,
            rule,
            message,
            plan: plan.to_string(),
            hash: None,
            plan_file: None,
            page: None,
            events: Vec::new(),
            faults: (plan.faults.len(), plan.faults.len()),
            test: test.map(str::to_owned),
            unsaved: None,
        }
    }

    /// Writes the plan, and the page of the `recorded` run.
    fn saved(mut self, recorded: Option<&Outcome>, origin: Origin) -> Failure {
        let test = self.test.as_deref().unwrap_or("test");
        let test = test.replace(|letter: char| !letter.is_alphanumeric(), "_");

        // A replay leaves the files of the failure as they are.
        let name = match origin {
            Origin::Drawn => format!("{test}-{}", self.seed),
            Origin::Given => format!("{test}-replay"),
        };

        let plan = format!("# {}\n{}", self.message.replace('\n', "\n# "), self.plan);
        self.plan_file = self.write(&format!("{name}.plan"), &plan);

        if let Some(Outcome { result, .. }) = recorded {
            let view = View::of(&result.trace);
            let title = format!("{test}, seed {}", self.seed);
            let version = env!("CARGO_PKG_VERSION").to_owned();
            let mut about = About::of(result, &view, title, self.plan.clone(), version);

            if let Some(broken) = &mut about.broken {
                broken.events = of_application(&view, &broken.events, &self.message);
                let line = |index: &usize| short_line(&view.moments[*index]);
                self.events = broken.events.iter().map(line).collect();
            }
            self.hash = Some(result.hash);

            let telling = Telling::of(&result.trace, result.failure.as_ref());
            let page = page_with_story(&view, &about, &telling);
            self.page = self.write(&format!("{name}.html"), &page);
        }
        self
    }

    fn write(&mut self, name: &str, text: &str) -> Option<PathBuf> {
        let folder = folder();
        let file = folder.join(name);
        let written = fs::create_dir_all(folder).and_then(|()| fs::write(&file, text));

        if let Err(error) = written {
            self.unsaved = Some(format!("{}: {error}", file.display()));
            return None;
        }
        Some(file)
    }
}

/// The events of `evidence` that are not of brokers, with the last ends of the application's
/// processes and the notes that the `message` of its check is about.
fn of_application(view: &View, evidence: &[usize], message: &str) -> Vec<usize> {
    let machine = |name: &str| name.parse::<Machine>().ok();
    let is_outside_brokers =
        |index: &usize| !matches!(machine(&view.moments[*index].node), Some(Machine::Node(_)));

    // Such an event reads `app1: REASON`.
    let is_end = |index: &usize| {
        let Moment { kind, detail, .. } = &view.moments[*index];
        let name = detail.split(':').next().unwrap_or_default();
        kind == "ended" && matches!(machine(name), Some(Machine::Instance(..)))
    };

    let ends = (0..view.moments.len()).rev().filter(is_end).take(ENDS_MAX);
    let others = evidence.iter().copied().filter(is_outside_brokers);
    let events: BTreeSet<usize> = others
        .chain(ends)
        .chain(notes_about(view, message))
        .collect();
    events.into_iter().collect()
}

/// The last notes of the application that share a name such as `p4` with `message`. Both are the
/// user's own text, so only their words can connect them.
fn notes_about(view: &View, message: &str) -> Vec<usize> {
    fn names(text: &str) -> BTreeSet<&str> {
        let words = text.split(|letter: char| !letter.is_alphanumeric() && !"#-_".contains(letter));
        let is_name =
            |word: &&str| word.contains(char::is_numeric) && word.starts_with(char::is_alphabetic);
        words.filter(is_name).collect()
    }

    let wanted = names(message);
    let is_about = |index: &usize| {
        let moment = &view.moments[*index];
        let is_note = moment.layer == Layer::Story
            && matches!(
                moment.node.parse(),
                Ok(Machine::Instance(..) | Machine::Client(_))
            );
        is_note && !names(&moment.detail).is_disjoint(&wanted)
    };
    (0..view.moments.len())
        .rev()
        .filter(is_about)
        .take(NOTES_MAX)
        .collect()
}

/// `sim/failures` in the target directory of the running test, which cargo marks as a cache.
fn folder() -> PathBuf {
    let program = env::current_exe().unwrap_or_default();
    let mut folders = program.ancestors();
    match folders.find(|folder| folder.join("CACHEDIR.TAG").exists()) {
        Some(target) => target.join("sim/failures"),
        None => env::current_dir()
            .unwrap_or_default()
            .join("target/sim/failures"),
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "seed {}: {}", self.seed, self.message)?;
        if !self.events.is_empty() {
            writeln!(f, "\n{LINE_HEADER}\n{}", self.events.join("\n"))?;
        }

        match self.faults {
            (drawn, left) if left < drawn => {
                writeln!(f, "\nthe plan, shrunk to {left} of {drawn} faults:")?;
            }
            _ => writeln!(f, "\nthe plan:")?,
        }
        writeln!(f, "{}", self.plan)?;

        if let Some(file) = &self.plan_file {
            let file = file.display();
            let filter = self.test.as_ref().map(|test| format!(" -- --exact {test}"));
            let filter = filter.unwrap_or_default();
            writeln!(f, "replay: {PLAN_VARIABLE}='{file}' cargo test{filter}")?;
        }
        if let Some(page) = &self.page {
            writeln!(f, "page:   {}", page.display())?;
        }
        if let Some(hash) = self.hash {
            writeln!(f, "hash:   {hash:016x}")?;
        }
        if let Some(problem) = &self.unsaved {
            writeln!(f, "not saved: {problem}")?;
        }
        Ok(())
    }
}

impl std::error::Error for Failure {}
