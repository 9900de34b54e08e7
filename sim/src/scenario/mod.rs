//! Scenarios: text files that drive a cluster with commands and have their expected output.
//! `file.rs` reads and writes the text, `words.rs` parses a command, `verbs.rs` has the table of
//! commands, and `cluster.rs` the names of the machines. The oracles judge the run, as far as
//! `premises.rs` allows, and `checks.rs` has the guarantees that a scenario can ask for beyond that.
//! A scenario has its own seed and depends on nothing but its text.

mod applications;
mod checks;
mod clients;
mod cluster;
mod faults;
mod file;
mod groups;
mod history;
mod inspect;
mod nodes;
mod orders;
mod premises;
mod records;
mod replicas;
mod stored;
mod trail;
mod transactions;
mod verbs;
mod words;

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use milena_world::{Options, Ratio, RunResult, World, run_with};

pub(crate) use checks::Check;
pub use file::{Block, Scenario, docs};
pub use verbs::usage;
pub use words::SyntaxError;
pub use words::span;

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

impl Played {
    /// The index of the event at which each command begins, as far as the run has come.
    pub fn command_events(&self) -> Vec<usize> {
        let events = &self.result.trace;
        Vec::from_iter((0..events.len()).filter(|index| events[*index].kind == "scenario"))
    }
}

/// Runs a scenario.
pub fn play(scenario: &Scenario) -> Played {
    play_with(scenario, |_| {})
}

/// As [`play`], in a world that `prepare` has changed without the knowledge of the oracles.
pub fn play_with(scenario: &Scenario, prepare: fn(&World)) -> Played {
    let seed = scenario.seed.unwrap_or(SEED);
    let options = Options {
        buggify: false,
        interleave: Ratio::ZERO,
        ..Options::new(seed, LIMIT).recorded()
    };

    let commands = scenario.commands();

    // The outputs are kept outside the run, which may end before the last command.
    let outputs = Arc::new(Mutex::new(Vec::new()));
    let outputs_of_run = outputs.clone();
    let result = run_with(options, move |world| async move {
        let _kept = crate::logs::keep_logs(&world, tracing::Level::TRACE);
        let mut cluster = cluster::ScenarioCluster::new(&world, &commands);
        prepare(&world);

        for command in commands {
            world.note("scenario", command.to_string());
            let output = verbs::act(&mut cluster, &command).await;
            if let Err(cluster::Failed(what)) = &output {
                crate::facts::note_untrue(&world, &format!("The line `{command}` fails: {what}."));
            }
            outputs_of_run
                .lock()
                .expect("no holder of this lock panics")
                .push(output);
            cluster.check_records();
        }
    });

    let outputs = outputs
        .lock()
        .expect("no holder of this lock panics")
        .clone();
    let mut said = Vec::new();
    let mut broken = Vec::new();
    for (index, output) in outputs.into_iter().enumerate() {
        match output {
            Ok(text) => said.push(text),
            Err(cluster::Failed(what)) => {
                said.push(String::new());
                broken.push((index, what));
            }
        }
    }

    Played {
        said,
        broken,
        failure: result.failure.as_ref().map(ToString::to_string),
        result,
    }
}

/// The differences between the output and the expected output in the file.
pub fn differences(path: &Path, scenario: &Scenario, played: &Played) -> Vec<String> {
    let mut found = Vec::new();
    for (number, block) in scenario.blocks.iter().enumerate() {
        let command = format!("{}:{}: `{}`", path.display(), block.line, block.command);
        if let Some((_, what)) = played.broken.iter().find(|(index, _)| *index == number) {
            found.push(format!("{command}: {what}"));
            continue;
        }

        let Some(output) = played.said.get(number) else {
            let why = played.failure.as_deref().unwrap_or("the run ended");
            found.push(format!("{command} was not run: {why}"));
            return found;
        };
        if *output != block.expected {
            let difference = file::difference(&block.expected, output);
            found.push(format!(
                "{command} has another output (--rewrite updates the file)\n{difference}"
            ));
        }
    }

    if let Some(failure) = &played.failure {
        found.push(format!("{}: the run failed: {failure}", path.display()));
    }

    found
}
