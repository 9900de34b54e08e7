//! `cargo xtask test`: builds all test programs, and runs them side by side.

mod job;
mod outcome;
mod programs;
mod runner;

use std::fs;
use std::path::Path;
use std::process::Command;

pub use job::{Job, Queue};
pub use outcome::Outcome;
pub use programs::{Programs, TestProgram};
pub use runner::{requires_programs, run_jobs};

use crate::cargo;

/// The programs that start first, longest first, so that none of them runs alone at the end.
const LONGEST: [&str; 8] = [
    "milena --test binary",
    "milena-log --test log",
    "milena-sim --test suite",
    "milena-group --lib",
    "milena-wire --test wire",
    "milena-sql-core --test language",
    "milena-metalog --test metalog",
    "milena-quorum --lib",
];

/// Builds and runs all tests. The error names the programs that failed.
pub fn run(root: &Path) -> Result<(), String> {
    let programs = build(root)?;
    run_jobs(jobs(root, &programs)?)
}

/// Builds what `cargo test --workspace` would run, and the tests of the binary.
pub fn build(root: &Path) -> Result<Programs, String> {
    let all = ["test", "--workspace", "--no-run"];
    let mut programs = Programs::build(cargo::plain(root).args(all))?;

    let named = ["--bin=milena", "--test=binary"];
    let of_binary = Programs::build(cargo::plain(root).args(all).args(named))?;

    programs.tests.extend(of_binary.tests);
    programs.binaries.extend(of_binary.binaries);
    Ok(programs)
}

/// The doc tests, the tests in Python, and each test program.
pub fn jobs(root: &Path, programs: &Programs) -> Result<Vec<Job>, String> {
    let mut jobs = vec![doc_tests(root), python_tests(root, programs)?];

    let mut tests: Vec<&TestProgram> = programs.tests.iter().collect();
    tests.sort_by_key(|test| {
        let rank = LONGEST.iter().position(|name| *name == test.name);
        (rank.unwrap_or(LONGEST.len()), test.name.clone())
    });

    // All saved plans together take minutes. `qualify found-plans` runs them.
    let eighth = commit_count(root).unwrap_or(0) % 8;
    println!("FOUND_PLANS_EIGHTH={eighth}");
    for test in tests {
        jobs.push(test_program(root, test, eighth)?);

        if ["milena-host --lib", "milena-host --test host"].contains(&test.name.as_str()) {
            jobs.push(without_calls_of_linux(root, test));
        }
    }

    jobs.extend(serializer_tests(root, programs)?);
    Ok(jobs)
}

/// The number of commits, or 0 outside a repository.
pub fn commit_count(root: &Path) -> Result<u64, String> {
    let output = Command::new("git")
        .args(["rev-list", "--count", "HEAD"])
        .current_dir(root)
        .output()
        .map_err(|error| format!("git: {error}"))?;
    let count = String::from_utf8_lossy(&output.stdout);
    Ok(count.trim().parse().unwrap_or(0))
}

fn doc_tests(root: &Path) -> Job {
    // Only the name of a doc test matches this filter: "src/lib.rs - (line 6)". `--doc` would
    // ignore `doctest = false`.
    let mut command = cargo::plain(root);
    command.args(["test", "--workspace", "--no-fail-fast", "--", "(line"]);
    Job::new("doc tests", Queue::Computing, command).filtered()
}

/// The tests behind the client's feature `registry`, which the shared build leaves out.
fn serializer_tests(root: &Path, programs: &Programs) -> Result<Vec<Job>, String> {
    let selections = [
        "-p milena-schema --features avro-serde --lib serde_values",
        "-p milena-client --features registry --test serializers",
        "-p milena-client --features registry --doc registry",
    ];

    let mut jobs = Vec::new();
    for selection in selections {
        let mut command = cargo::plain(root);
        command.arg("test").args(selection.split(' '));
        command.env("MILENA", programs.binary("milena")?);
        jobs.push(Job::new(selection, Queue::Computing, command).filtered());
    }
    Ok(jobs)
}

fn python_tests(root: &Path, programs: &Programs) -> Result<Job, String> {
    let mut command = cargo::command(root, root.join("tests/run-pytest"));
    command
        .env("MILENA", programs.binary("milena")?)
        .env("MILENA_SIM", programs.binary("sim")?);
    Ok(Job::new("tests/run-pytest", Queue::Python, command))
}

/// Runs `test` on the code that a Mac uses.
fn without_calls_of_linux(root: &Path, test: &TestProgram) -> Job {
    let mut command = test.command(root);
    // This one is slow, and runs the same code on every system.
    command
        .env("MILENA_PORTABLE", "1")
        .arg("--skip=connects_to_itself");

    let name = format!("{} with MILENA_PORTABLE=1", test.name);
    Job::new(&name, Queue::RealTime, command)
}

fn test_program(root: &Path, test: &TestProgram, eighth: u64) -> Result<Job, String> {
    let mut command = test.command(root);
    command.env("FOUND_PLANS_EIGHTH", eighth.to_string());

    // A crate reaches the real clock only through `milena-host`.
    let path = test.folder.join("Cargo.toml");
    let manifest =
        fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    if !manifest.contains("milena-host") {
        return Ok(Job::new(&test.name, Queue::Computing, command));
    }

    // These tests often wait, so more of them run at a time than there are cores.
    if std::env::var_os("RUST_TEST_THREADS").is_none() {
        command.env("RUST_TEST_THREADS", (job::cores() + 2).to_string());
    }
    Ok(Job::new(&test.name, Queue::RealTime, command))
}
