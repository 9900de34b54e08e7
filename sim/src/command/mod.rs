//! The command line: `run`, `hunt`, `replay`, `shrink`, `scenario`, `gallery`, `museum`, `mutants`,
//! `oracles`, `test`, `serve`, `ctl`, `bench`. It only parses and prints.

/// `println!` for commands. A closed pipe is no error; a full disk is.
macro_rules! say {
    ($($text:tt)*) => { $crate::command::output::print_line(format_args!($($text)*)) };
}

mod bench;
mod ctl;
mod drawing;
mod failures;
mod gallery;
mod hunt;
mod input;
mod museum;
mod mutants;
mod oracles;
mod output;
mod overview;
mod pages;
mod replay;
mod run;
mod scenario;
mod serve;
mod short_form;
mod shrink;
mod test;

use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};

use crate::checkout::{program, root};
use crate::draw::Focus;

const EXAMPLES: &str = "\
Examples:
  cargo sim test --input orders -- ./app  find what your application loses under faults
  cargo sim run --seeds 1000              a thousand seeds, on all cores
  cargo sim run --seeds 1000 --floors     the same, and fail if they reached too little
  cargo sim hunt --for 10m                new seeds, for ten minutes
  cargo sim replay 42                     one seed on one screen
  cargo sim replay target/sim/failures/acknowledged-lost-42.plan --until 3.5s
  cargo sim shrink target/sim/failures/acknowledged-lost-42.plan
                                          a smaller plan with the same failure
  cargo sim scenario scenarios/tour       text files that drive a cluster
  cargo sim museum                        plant known bugs and check that each is found
  cargo sim serve --topic orders:6        a cluster on real ports, for your application";

/// Run Milena in a simulated world with faults, and check the results
#[derive(Parser)]
#[command(name = "sim", version, after_help = EXAMPLES)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Test(Box<test::Test>),
    /// Run seeds: each draws a plan, which is run and checked
    Run(run::Run),
    /// Run seeds of Schema Registry instances on failing brokers
    Registry(short_form::Seeds),
    /// Run seeds of Connect workers on failing brokers
    Connect(short_form::Seeds),
    /// Run seeds of a Streams application whose instances and brokers fail
    Streams(short_form::Seeds),
    /// Run seeds of failing brokers whose users, ACLs and quotas change
    Security(short_form::Seeds),
    /// Run new seeds for a given time
    Hunt(hunt::Hunt),
    /// Run one plan again and show what happened
    Replay(Box<replay::Replay>),
    /// Reduce a failing plan to a small one that fails in the same way
    Shrink(shrink::Shrink),
    /// Plant known bugs and check that each is found
    Museum(museum::Museum),
    Mutants(mutants::Mutants),
    Scenario(scenario::Play),
    Gallery(gallery::Gallery),
    /// List the checks of every run, or write the pages generated from them
    Oracles(oracles::Oracles),
    Serve(serve::Serve),
    Ctl(ctl::Ctl),
    Bench(Box<bench::Bench>),
    /// Run the requests on standard input, for the other commands
    #[command(hide = true)]
    Worker,
}

/// The most runs at a time.
const JOBS_MAX: usize = 1024;

/// Why a command failed.
type Problem = Box<dyn std::error::Error>;

/// Runs the command line.
pub fn main() -> ExitCode {
    let matches = with_own_name(Cli::command()).get_matches();
    let cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    match execute(cli.command) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(problem) => {
            eprintln!("error: {problem}");
            ExitCode::FAILURE
        }
    }
}

/// Lets the examples in the help call the program as the user does.
fn with_own_name(mut command: clap::Command) -> clap::Command {
    if let Some(examples) = command.get_after_help().map(ToString::to_string) {
        command = command.after_help(examples.replace("cargo sim", &program()));
    }
    command.mut_subcommands(with_own_name)
}

/// Returns whether everything that the command ran has passed.
fn execute(command: Command) -> Result<bool, Problem> {
    crate::museum::switched_on()?;

    match command {
        Command::Run(run) => run::run(&run),
        Command::Registry(seeds) => expand(&seeds, Focus::Registry),
        Command::Connect(seeds) => expand(&seeds, Focus::Connect),
        Command::Streams(seeds) => expand(&seeds, Focus::Streams),
        Command::Security(seeds) => expand(&seeds, Focus::Security),
        Command::Hunt(hunt) => hunt::hunt(&hunt),
        Command::Shrink(shrink) => shrink::shrink(&shrink),
        Command::Worker => crate::campaign::serve()
            .map(|()| true)
            .map_err(Problem::from),
        Command::Replay(replay) => replay::replay(&replay),
        Command::Museum(museum) => museum::museum(&museum),
        Command::Mutants(options) => mutants::mutants(&options),
        Command::Scenario(play) => scenario::play(&play),
        Command::Gallery(options) => gallery::gallery(&options),
        Command::Oracles(oracles) => oracles::oracles(&oracles),
        Command::Test(options) => Ok(test::test(*options)),
        Command::Serve(serve) => serve::serve(serve),
        Command::Ctl(ctl) => ctl::ctl(ctl),
        Command::Bench(bench) => bench::bench(&bench),
    }
}

/// Runs the commands that a short form stands for.
fn expand(seeds: &short_form::Seeds, focus: Focus) -> Result<bool, Problem> {
    let mut summary = short_form::Summary::new(focus);
    let mut passed = true;
    for line in seeds.long_forms(focus) {
        passed &= match Cli::try_parse_from(line.split(' '))?.command {
            Command::Run(run) => run::run_and_watch(&run, &mut |report| summary.take_in(report))?,
            command => execute(command)?,
        };
    }

    summary.print();
    Ok(passed)
}

/// The number of jobs: as requested, at least one, or the number of cores.
fn jobs(requested: Option<usize>) -> usize {
    match requested {
        Some(jobs) => jobs.clamp(1, JOBS_MAX),
        None => std::thread::available_parallelism().map_or(1, Into::into),
    }
}

/// The output of git in the repository; `None` if it fails.
fn git(arguments: &[&str]) -> Option<String> {
    let output = crate::museum::git(&root(), arguments).ok()?;
    Some(output.trim().to_owned())
}

/// The current commit, with `+` if there are changes; `unknown` outside a repository.
fn commit() -> String {
    let Some(commit) = git(&["rev-parse", "--short=12", "HEAD"]) else {
        return "unknown".to_owned();
    };

    let changed = git(&["status", "--porcelain"]).is_some_and(|changes| !changes.is_empty());
    if changed {
        format!("{commit}+")
    } else {
        commit
    }
}

/// How this build differs from the commit that a plan was saved on; `None` if it does not.
fn differs(saved_on: &str) -> Option<String> {
    let now = commit();
    if saved_on == now && !now.ends_with('+') {
        return None;
    }

    let base = saved_on.trim_end_matches('+');
    let files = git(&[
        "diff",
        "--name-only",
        base,
        "--",
        "src",
        "sim",
        "Cargo.lock",
    ]);
    let what = match files.map(|files| files.lines().count()) {
        None => "and the commit is not in this repository".to_owned(),
        Some(0) => "with the same sources".to_owned(),
        Some(files) => format!("and {files} source files differ"),
    };
    Some(format!("saved on commit {saved_on}; this is {now}, {what}"))
}
