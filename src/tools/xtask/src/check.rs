//! `cargo xtask check`: the checks that every change must pass.

use std::path::Path;
use std::time::Instant;

use crate::test::{self, Job, Programs, Queue};
use crate::{cargo, codegen, sweeps, tidy};

/// The sizes of the simulated clusters of a check, each with its number of seeds. The first seed
/// depends on the number of commits and is printed.
const SEEDS: [(u16, u64); 2] = [(1, 12), (3, 3)];

/// How much of the check runs.
#[derive(Clone, Copy, PartialEq)]
pub enum Extent {
    /// The steps up to the build.
    BuildOnly,
    /// All but the tests and the sweeps.
    NoTests,
    /// All but the test programs that a plain `cargo test` runs.
    Rest,
    Everything,
}

/// Runs the steps up to the build, and stops at their first failure. Then runs the rest side by
/// side.
pub fn run(root: &Path, extent: Extent) -> Result<(), String> {
    let started = Instant::now();
    step("format", || run_cargo(root, "fmt --all --check"))?;
    step("tidy", || tidy_step(root))?;
    step("codegen", || codegen::run(root, true))?;

    if lints_while_building() {
        // The other targets are among the tests.
        let rest = "build --workspace --bench=* --test=beside_kafka --test=queue";
        step("build of benchmarks and proofs", || run_cargo(root, rest))?;
    } else {
        let clippy = "clippy --workspace --all-targets -- -Dwarnings";
        step("clippy", || run_cargo(root, clippy))?;
    }

    let programs = step("build", || test::build(root))?;
    let long_programs = step("build of the sweeps", || {
        let arguments = ["test", "--no-run", "--workspace", "--test=sweeps"];
        Programs::build(cargo::plain(root).args(arguments))
    })?;
    if extent == Extent::BuildOnly {
        return Ok(());
    }

    let commits = test::commit_count(root)?;
    let mut jobs = Vec::new();
    if extent != Extent::NoTests {
        jobs.push(sweeps::part(root, &long_programs, commits)?);
        jobs.extend(test::jobs(root, &programs)?);
    }
    if extent == Extent::Rest {
        let plain = Programs::build(cargo::plain(root).args(["test", "--no-run"]))?;
        jobs.retain(|job| plain.tests.iter().all(|test| test.name != job.name));
    }

    jobs.extend(simulator_jobs(root, programs.binary("sim")?, commits));
    step("tests and seeds", || test::run_jobs(jobs))?;

    println!("== all passed in {} s", started.elapsed().as_secs());
    Ok(())
}

/// Runs only the tidy checks.
pub fn tidy_step(root: &Path) -> Result<(), String> {
    let problems = tidy::problems(root);
    for problem in &problems {
        eprintln!("{problem}");
    }

    if problems.is_empty() {
        Ok(())
    } else {
        Err(format!("{} problems", problems.len()))
    }
}

/// Whether Clippy is the compiler, as in `.ci/run`. A pass of its own shares nothing with the build.
fn lints_while_building() -> bool {
    std::env::var_os("RUSTC_WORKSPACE_WRAPPER").is_some_and(|wrapper| wrapper == "clippy-driver")
}

fn step<T>(name: &str, work: impl FnOnce() -> Result<T, String>) -> Result<T, String> {
    let started = Instant::now();
    println!("== {name}");

    let value = work().map_err(|problem| format!("== {name}: FAILED\n{problem}"))?;
    println!(
        "== {name}: passed in {:.1} s",
        started.elapsed().as_secs_f64()
    );
    Ok(value)
}

fn run_cargo(root: &Path, arguments: &str) -> Result<(), String> {
    match cargo::plain(root).args(arguments.split(' ')).status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(format!("cargo {arguments} ended with {status}")),
        Err(error) => Err(format!("cargo: {error}")),
    }
}

/// Runs the simulator on new seeds for every commit, and checks that the patches of the planted
/// bugs still apply. It does not build them, since that takes long; `cargo sim museum` does.
fn simulator_jobs(root: &Path, sim: &Path, commits: u64) -> Vec<Job> {
    let job = |arguments: &str| {
        let mut command = cargo::command(root, sim);
        command.args(arguments.split(' '));
        Job::new(&format!("sim {arguments}"), Queue::Computing, command)
    };

    let mut jobs = Vec::new();
    for (nodes, seeds) in SEEDS {
        let from = commits * seeds;
        jobs.push(job(&format!(
            "run --nodes {nodes} --from {from} --seeds {seeds}"
        )));
    }
    jobs.push(job("oracles --check"));
    jobs.push(job("museum --check --at-most 0"));
    jobs
}
