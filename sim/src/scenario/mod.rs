//! Scenarios: text files that drive a cluster with commands and have their expected output.
//! `file.rs` reads and writes the text, `words.rs` parses a command, `verbs.rs` has the table of
//! commands, and `cluster.rs` the cluster. A scenario has its own seed and depends on nothing but
//! its text.

mod clients;
mod cluster;
mod faults;
mod file;
mod inspect;
mod nodes;
mod trail;
mod verbs;
mod words;

use std::path::Path;
use std::time::Duration;

use milena_world::{Options, Ratio, RunResult, run_with};

pub use file::{Block, Scenario, docs};
pub use verbs::usage;
pub use words::SyntaxError;
pub(crate) use words::nearest;

/// The time limit of a scenario in virtual time.
const LIMIT: Duration = Duration::from_secs(3_600);
/// The default seed.
const SEED: u64 = 1;

/// The result of a scenario.
#[derive(Clone, Debug)]
pub struct Played {
    /// The output of each command, in order. It is shorter than the list of commands if the run
    /// ended early.
    pub said: Vec<String>,
    /// The expectations that failed, by the index of the command.
    pub broken: Vec<(usize, String)>,
    /// Why the run ended early.
    pub failure: Option<String>,
    /// The run.
    pub result: RunResult,
}

/// Runs a scenario.
pub fn play(scenario: &Scenario) -> Played {
    let seed = scenario.seed.unwrap_or(SEED);
    let options = Options {
        buggify: false,
        interleave: Ratio::ZERO,
        ..Options::new(seed, LIMIT).recorded()
    };

    let commands = scenario.commands();
    let reported = std::sync::Arc::new(std::sync::Mutex::new((Vec::new(), Vec::new())));
    let report = reported.clone();
    let result = run_with(options, move |world| async move {
        let _kept = crate::logs::keep_logs(&world, tracing::Level::TRACE);
        let mut cluster = cluster::ScenarioCluster::new(&world);
        for (index, command) in commands.into_iter().enumerate() {
            world.note("scenario", command.to_string());
            let said = verbs::act(&mut cluster, &command).await;
            let mut reported = report.lock().expect("no holder of this lock panics");
            match said {
                Ok(text) => reported.0.push(text),
                Err(cluster::Failed(what)) => {
                    reported.0.push(String::new());
                    reported.1.push((index, what));
                }
            }
        }
    });

    let (said, broken) = reported
        .lock()
        .expect("no holder of this lock panics")
        .clone();
    Played {
        said,
        broken,
        failure: result.failure.as_ref().map(ToString::to_string),
        result,
    }
}

/// The differences between the output and the expected output in the file.
pub fn differences(path: &Path, scenario: &Scenario, played: &Played) -> Vec<String> {
    let at = |line: usize| format!("{}:{line}", path.display());
    let mut found = Vec::new();
    for (number, block) in scenario.blocks.iter().enumerate() {
        if let Some((_, what)) = played.broken.iter().find(|(index, _)| *index == number) {
            found.push(format!("{}: `{}`: {what}", at(block.line), block.command));
            continue;
        }

        match played.said.get(number) {
            None => {
                let why = played.failure.as_deref().unwrap_or("the run ended");
                found.push(format!(
                    "{}: `{}` was not run: {why}",
                    at(block.line),
                    block.command
                ));
                break;
            }
            Some(said) if *said != block.expected => {
                found.push(format!(
                    "{}: `{}` has another output (--rewrite updates the file)\n{}",
                    at(block.line),
                    block.command,
                    file::difference(&block.expected, said)
                ));
            }
            Some(_) => {}
        }
    }

    if let (Some(failure), true) = (&played.failure, found.is_empty()) {
        found.push(format!("{}: the run failed: {failure}", path.display()));
    }

    found
}
