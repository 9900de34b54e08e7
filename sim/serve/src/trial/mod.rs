//! `milena-sim test`: runs a program under faults, and compares its results with a quiet run's.
//!
//! Each `round` has a new cluster and new `copies` of the program, which `play` directs from inside
//! the world. The `quiet` runs give the `baseline`: the `results` that are due, and their `origins`
//! in the `input`. Each further round has one `fault`. It may `strike` at a request, `examine` the
//! commits, or be one of the `operations` whose `timing` falls into the program's work. `settle`
//! takes one `look` after the other until the program has come to rest. If the `verdict` is that a
//! promise is broken, `diagnose` finds the cause in the judge's ledger.

mod baseline;
mod copies;
mod diagnose;
mod examine;
mod family;
mod fault;
mod folder;
mod input;
mod junit;
mod look;
mod observe;
mod operations;
mod options;
mod origins;
mod play;
mod process;
mod quiet;
mod results;
mod round;
#[cfg(feature = "registry")]
mod schemas;
mod scripts;
mod settle;
mod strike;
mod summary;
mod timing;
mod verdict;

use std::sync::Arc;
use std::time::{Duration, Instant};

pub use fault::StrikeOption;
pub use input::InputOption;
pub use options::{Promise, SchemaOption, TestOptions};

use crate::judge::{Finding, counted};
use baseline::Baseline;
use fault::{Fault, Strike};
use folder::Folder;
use input::Input;
use quiet::QuietRun;
use round::Tally;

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
    fault: Option<Fault>,
    verdict: Verdict,
    took: Duration,
    tally: Tally,
}

/// Tests a program, and tells of each round through `say`. An error means that no round with a
/// fault could be run, or that the files cannot be written.
pub fn test(mut options: TestOptions, say: fn(&str)) -> Result<TestResult, String> {
    options.check()?;
    if !options.schemas.is_empty() {
        options.extras.registry_port.get_or_insert(0);
    }
    if options.strike.is_some() {
        options.round = None;
        options.rounds = None;
    }

    let input = Input::read(&options)?;
    let folder = Folder::open(&options.folder)?;
    let trial = Arc::new(Trial {
        options,
        input,
        folder,
    });
    let mut test = Test {
        trial: trial.clone(),
        outcomes: Vec::new(),
        say,
    };

    let began = Instant::now();
    let ran = test.run();
    if let Err(problem) = &ran {
        test.outcomes.push(Outcome {
            name: "quiet".to_owned(),
            verdict: Verdict::Unjudged(problem.clone()),
            took: began.elapsed(),
            tally: Tally::default(),
            fault: None,
        });
    }
    let junit = trial.folder.write_junit(&junit::xml(&test.outcomes))?;
    ran?;

    let (result, last_line) =
        summary::conclude(&trial.options, &test.outcomes, began.elapsed(), &junit);
    say(&last_line);
    Ok(result)
}

/// A test that is under way.
struct Test {
    trial: Arc<Trial>,
    outcomes: Vec<Outcome>,
    say: fn(&str),
}

impl Test {
    fn run(&mut self) -> Result<(), String> {
        let trial = self.trial.clone();
        let options = &trial.options;
        let promises = Vec::from_iter(options.promises.iter().map(|promise| promise.name()));
        let input = match options.drive {
            Some(_) => "the calls of --drive".to_owned(),
            None => counted(trial.input.records.len(), "input record"),
        };
        (self.say)(&format!("testing for {} with {input}", promises.join(", ")));
        self.warn(&trial.input.warnings);

        let Some(baseline) = self.run_quietly()? else {
            return Ok(());
        };
        let (strikes, mut left_out) = Strike::choose(options, &baseline, &trial.input)?;
        if strikes.is_empty() {
            return Err(format!(
                "none of the chosen faults can strike this program:\n  {}",
                left_out.join("\n  ")
            ));
        }

        let count = options.rounds.unwrap_or(strikes.len());
        let mut untried: Vec<String> = strikes.iter().map(Strike::name).collect();
        for number in options.round.map_or(1..=count, |number| number..=number) {
            let first = &strikes[(number - 1) % strikes.len()];
            let strike = match (number - 1) / strikes.len() {
                0 => first.clone(),
                time => first.varied(time, &baseline, &trial.input),
            };
            untried.retain(|name| *name != strike.name());

            self.run_round(number, count.max(number), &baseline, strike);
            if self.is_over() {
                return Ok(());
            }
        }

        if !untried.is_empty() {
            left_out.push(format!(
                "{}, since their rounds were not run",
                untried.join(", ")
            ));
        }
        for line in summary::coverage(&baseline, &self.outcomes, &left_out) {
            (self.say)(&line);
        }
        Ok(())
    }

    /// Runs the program twice without faults. Only results that repeat can show what a fault has
    /// done. `None` if a finding ends the test.
    fn run_quietly(&mut self) -> Result<Option<Arc<Baseline>>, String> {
        let began = Instant::now();
        let (baseline, run) = play::run(&self.trial, "quiet-1", 0, async |round| {
            round.first_quiet().await
        })?;
        self.tell_of_quiet(1, began.elapsed(), &baseline.look.results.summary(), run);
        if self.is_over() {
            return Ok(None);
        }

        let began = Instant::now();
        let baseline = Arc::new(baseline);
        let first = baseline.clone();
        let run = play::run(&self.trial, "quiet-2", 0, async move |round| {
            round.second_quiet(&first).await
        })?;
        let repeats = run.finding.is_none();
        self.tell_of_quiet(
            2,
            began.elapsed(),
            if repeats { "the same" } else { "other results" },
            run,
        );
        Ok(repeats.then_some(baseline))
    }

    fn run_round(&mut self, number: usize, count: usize, baseline: &Arc<Baseline>, strike: Strike) {
        let name = format!("round-{number}");
        let fault = strike.fault;
        let title = strike.name();
        let again = strike.to_option(&self.trial.input);

        // The seed chooses the leaders. It follows from the strike, so that `--strike` repeats them.
        let began = Instant::now();
        let baseline = baseline.clone();
        let played = play::run(&self.trial, &name, strike.wave as u64, async move |round| {
            let verdict = round.with_fault(&baseline, &strike).await?;
            Ok((verdict, round.tally.take()))
        });
        let (verdict, tally) =
            played.unwrap_or_else(|why| (Verdict::Unjudged(why), Tally::default()));
        let took = began.elapsed();

        let (word, details) = match &verdict {
            Verdict::Passed(None) => ("passed".to_owned(), None),
            Verdict::Passed(Some(remark)) => (format!("passed, but {remark}"), None),
            Verdict::Missed => ("struck nothing".to_owned(), None),
            Verdict::Unjudged(why) => ("NOT JUDGED".to_owned(), Some(why.clone())),
            Verdict::Found(finding) => ("FOUND".to_owned(), Some(finding.to_string())),
        };
        (self.say)(&line(
            &format!("round {number}/{count}"),
            &title,
            took,
            &word,
        ));
        if let Some(details) = details {
            self.tell_details(&name, &details, Some(again));
        }
        self.outcomes.push(Outcome {
            name: format!("{name} {title}"),
            fault: Some(fault),
            verdict,
            took,
            tally,
        });
    }

    fn tell_of_quiet(&mut self, number: usize, took: Duration, results: &str, run: QuietRun) {
        let mark = if run.finding.is_some() { "; FOUND" } else { "" };
        (self.say)(&line(
            &format!("quiet {number}/2"),
            "no fault",
            took,
            &format!("{results}{mark}"),
        ));
        self.warn(&run.warnings);

        if let Some(finding) = run.finding {
            let name = format!("quiet-{number}");
            self.tell_details(&name, &finding.to_string(), None);
            self.outcomes.push(Outcome {
                name,
                verdict: Verdict::Found(Box::new(finding)),
                took,
                tally: Tally::default(),
                fault: None,
            });
        }
    }

    fn tell_details(&self, round: &str, details: &str, strike: Option<String>) {
        let again = self.trial.options.command_line_of(strike);
        let page = self.trial.folder.page(round);
        (self.say)(&format!(
            "\n{details}\nagain: {again}\npage:  {}\n",
            page.display()
        ));
    }

    fn warn(&self, warnings: &[String]) {
        for warning in warnings {
            (self.say)(&format!("warning: {warning}"));
        }
    }

    fn is_over(&self) -> bool {
        let is_found = |outcome: &Outcome| matches!(outcome.verdict, Verdict::Found(_));
        !self.trial.options.keeps_going && self.outcomes.iter().any(is_found)
    }
}

fn line(title: &str, fault: &str, took: Duration, result: &str) -> String {
    format!(
        "{title:12} {fault:29} {:5.1}s  {result}",
        took.as_secs_f64()
    )
}
