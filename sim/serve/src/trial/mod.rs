//! `milena-sim test`: runs a program under faults, and compares its results with a quiet run's.
//!
//! Each `round` has a new cluster and new `copies` of the program, which `play` directs from inside
//! the world. It feeds the `input`, and one `fault` will `strike`. `settle` takes one `look` after
//! the other until the program has come to rest. If its `results` break the promise, `diagnose`
//! finds the cause.

mod copies;
mod diagnose;
mod fault;
mod folder;
mod input;
mod junit;
mod look;
mod options;
mod play;
mod process;
mod results;
mod round;
mod settle;
mod strike;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

pub use input::InputOption;
pub use options::{Promise, TestOptions};

use crate::judge::{Finding, Risk, counted};
use fault::Fault;
use folder::Folder;
use input::Input;
use results::Results;

/// How a test has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum TestResult {
    /// The program has kept its promise under each fault that has struck.
    Passed,
    /// It has broken the promise.
    Found,
    /// There is no finding, but a round could not be judged, or no fault has struck.
    Unjudged,
}

/// What all rounds share.
struct Trial {
    options: TestOptions,
    input: Input,
    folder: Folder,
}

/// What the first quiet run has shown of the program.
struct Baseline {
    results: Results,
    /// The topics whose records are results.
    outputs: Vec<String>,
    /// All topics that have records.
    used_topics: BTreeSet<String>,
    /// Each group with each topic that it commits for.
    subscriptions: BTreeSet<(String, String)>,
    reads: bool,
    writes: bool,
    /// Whether it shows that its work is done: it commits all that it reads, or it exits.
    shows_its_end: bool,
    /// The longest silence after which a result still came.
    longest_pause: Duration,
    risks: BTreeSet<Risk>,
    warnings: Vec<String>,
}

enum Verdict {
    /// With what the user should know all the same.
    Passed(Option<String>),
    /// The fault has struck nothing.
    Missed,
    Unjudged(String),
    Found(Box<Finding>),
}

/// A round that is over.
struct Outcome {
    name: String,
    verdict: Verdict,
    took: Duration,
}

/// Tests a program, and tells of each round through `say`. An error means that no round with a
/// fault could be run, or that the files cannot be written.
pub fn test(options: TestOptions, say: fn(&str)) -> Result<TestResult, String> {
    options.check()?;
    let input = Input::read(&options.inputs)?;
    let folder = Folder::open(&options.folder)?;
    let trial = Arc::new(Trial {
        options,
        input,
        folder,
    });

    let began = Instant::now();
    let outcomes = match run_rounds(&trial, say) {
        Ok(outcomes) => outcomes,
        Err(problem) => {
            let verdict = Verdict::Unjudged(problem.clone());
            let quiet = Outcome {
                name: "quiet".to_owned(),
                verdict,
                took: began.elapsed(),
            };
            trial.folder.write_junit(&junit::xml(&[quiet]))?;
            return Err(problem);
        }
    };
    let junit = trial.folder.write_junit(&junit::xml(&outcomes))?;
    Ok(conclude(&outcomes, began.elapsed(), junit, say))
}

fn run_rounds(trial: &Arc<Trial>, say: fn(&str)) -> Result<Vec<Outcome>, String> {
    let options = &trial.options;
    let baseline = run_quietly(trial, say)?;
    let (faults, left_out) = Fault::choose(options, &baseline);
    for sentence in left_out {
        say(&format!("not tried: {sentence}"));
    }
    if faults.is_empty() {
        return Err("none of the chosen faults can strike this program".to_owned());
    }

    let count = options.rounds.unwrap_or(faults.len());
    let numbers = options.round.map_or(1..=count, |number| number..=number);
    let mut outcomes = Vec::new();
    for number in numbers {
        let fault = faults[(number - 1) % faults.len()];
        let variation = (number - 1) / faults.len();

        let began = Instant::now();
        let name = format!("round-{number}");
        let judged = play::with_fault(trial, &name, &baseline, fault, variation);
        let verdict = judged.unwrap_or_else(Verdict::Unjudged);
        let took = began.elapsed();

        let (word, details) = match &verdict {
            Verdict::Passed(None) => ("passed".to_owned(), None),
            Verdict::Passed(Some(remark)) => (format!("passed, but {remark}"), None),
            Verdict::Missed => ("struck nothing".to_owned(), None),
            Verdict::Unjudged(why) => ("NOT JUDGED".to_owned(), Some(why.clone())),
            Verdict::Found(finding) => ("FOUND".to_owned(), Some(finding.to_string())),
        };
        let title = format!("round {number}/{}", count.max(number));
        say(&line(&title, fault.name(), took, &word));
        if let Some(details) = &details {
            say(&format!(
                "\n{details}\nagain: {}",
                options.command_line_of(number)
            ));
            say(&format!("page:  {}\n", trial.folder.page(&name).display()));
        }

        let is_last = matches!(verdict, Verdict::Found(_)) && !options.keeps_going;
        outcomes.push(Outcome {
            name: format!("{name} {}", fault.name()),
            verdict,
            took,
        });
        if is_last {
            break;
        }
    }
    Ok(outcomes)
}

/// Runs the program twice without faults. Only results that repeat can show what a fault has done.
fn run_quietly(trial: &Arc<Trial>, say: fn(&str)) -> Result<Arc<Baseline>, String> {
    let promises: Vec<&str> = trial
        .options
        .promises
        .iter()
        .map(|promise| promise.name())
        .collect();
    let records = counted(trial.input.count(), "input record");
    say(&format!(
        "testing for {} with {records}",
        promises.join(", ")
    ));

    let began = Instant::now();
    let baseline = Arc::new(play::first_quiet(trial)?);
    say(&line(
        "quiet 1/2",
        "no fault",
        began.elapsed(),
        &baseline.results.summary(),
    ));

    let began = Instant::now();
    let of_check = play::second_quiet(trial, &baseline)?;
    say(&line("quiet 2/2", "no fault", began.elapsed(), "the same"));

    for warning in baseline.warnings.iter().chain(&of_check) {
        say(&format!("warning: {warning}"));
    }
    Ok(baseline)
}

fn line(title: &str, fault: &str, took: Duration, result: &str) -> String {
    format!("{title:12} {fault:21}{:5.1}s  {result}", took.as_secs_f64())
}

fn conclude(outcomes: &[Outcome], took: Duration, junit: PathBuf, say: fn(&str)) -> TestResult {
    let count = |is_meant: fn(&Verdict) -> bool| {
        outcomes
            .iter()
            .filter(|outcome| is_meant(&outcome.verdict))
            .count()
    };
    let passed = count(|verdict| matches!(verdict, Verdict::Passed(_)));
    let found = count(|verdict| matches!(verdict, Verdict::Found(_)));
    let unjudged = count(|verdict| matches!(verdict, Verdict::Unjudged(_)));
    let missed = count(|verdict| matches!(verdict, Verdict::Missed));

    let mut summary = format!(
        "{}, {} passed",
        counted(found, "finding"),
        counted(passed, "round")
    );
    for (rounds, what) in [(unjudged, "not judged"), (missed, "struck nothing")] {
        if rounds > 0 {
            summary.push_str(&format!(", {rounds} {what}"));
        }
    }
    say(&format!(
        "{summary}, in {}s; see {}",
        took.as_secs(),
        junit.display()
    ));

    if found > 0 {
        TestResult::Found
    } else if unjudged > 0 || passed == 0 {
        TestResult::Unjudged
    } else {
        TestResult::Passed
    }
}
