//! `cargo xtask check` and `cargo xtask test`: what every change must pass, in parts that can also
//! run alone. Cargo and pytest run the tests, and their exit codes decide.

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use crate::cargo::{self, Workspace, run};
use crate::{codegen, sweeps, tidy};

/// The sizes of the simulated clusters of a check, each with its number of seeds.
const SEEDS: [(u16, u64); 2] = [(1, 4), (3, 1)];

/// The tests behind the client's feature `registry`, which the shared build leaves out.
const SERIALIZER_TESTS: [&str; 3] = [
    "test -p milena-schema --features avro-serde --lib serde_values",
    "test -p milena-client --features registry --test serializers",
    "test -p milena-client --features registry --doc registry",
];

/// With `--workspace`, all parts turn on the same features, and so share one build.
const TEST: &str = "test --workspace --no-fail-fast";

/// Runs all tests, and the `further` parts.
pub fn with_all_tests(root: &Path, further: &[&str]) -> Result<(), String> {
    parts(root, &["programs"])?;

    // The tests in Python mostly wait.
    let others = [further, &["crates", "variants", "binary"]].concat();
    std::thread::scope(|scope| {
        let python = scope.spawn(|| parts(root, &["python"]));
        all([parts(root, &others), python.join().expect("no part panics")])
    })
}

/// Runs the named parts in order, also after a failure.
pub fn parts(root: &Path, names: &[&str]) -> Result<(), String> {
    let workspace = Workspace::read(root)?;
    all(names.iter().map(|name| {
        println!("== {name}");
        let started = Instant::now();
        let result = part(root, &workspace, name);

        let verdict = if result.is_ok() { "passed" } else { "FAILED" };
        println!("== {name}: {verdict} in {} s", started.elapsed().as_secs());
        result
    }))
}

fn part(root: &Path, workspace: &Workspace, name: &str) -> Result<(), String> {
    let commits = commit_count(root);
    let cargo = |arguments: &str| {
        let mut command = cargo::plain(root);
        command.args(arguments.split_whitespace());
        // All saved plans together take minutes. `qualify found-plans` runs them.
        command.env("FOUND_PLANS_PART", commits.to_string());
        command
    };
    let test = |arguments: &str| cargo(&format!("{TEST} {arguments}"));
    let milena = workspace.target.join("debug/milena");
    let simulator = workspace.target.join("debug/sim");

    match name {
        "sources" => all([
            run(&mut cargo("fmt --all --check")),
            tidy::run(root),
            codegen::run(root, true),
        ]),
        "clippy" => run(&mut cargo("clippy --workspace --all-targets -- -Dwarnings")),
        // Cargo builds `milena` and `sim` for these tests.
        "programs" => run(&mut test("--no-run --test=binary --test=sweeps")),
        "build" => {
            let unnamed = "build --workspace --bench=* --test=beside_kafka --test=queue";
            all([run(&mut test("--no-run")), run(&mut cargo(unnamed))])
        }
        "crates" if cargo::output(&mut cargo("nextest --version")).is_ok() => all([
            run(&mut cargo("nextest run --workspace --no-fail-fast")),
            // Nextest runs no doc tests. Only their names match this filter: "src/lib.rs - (line
            // 6)". `--doc` would ignore `doctest = false`.
            run_some(|| test("--quiet (line")),
        ]),
        "crates" => run(&mut test("-- --quiet")),
        "other-crates" => {
            let mut command = test("");
            // The binary has no test that runs twice, and it turns on the features of the others.
            for member in workspace.defaults.iter().filter(|name| *name != "milena") {
                command.args(["--exclude", member]);
            }
            run(command.args(["--", "--quiet"]))
        }
        "variants" => {
            // The skipped test is slow, and runs the same code on every system.
            let mut as_on_a_mac =
                cargo("test -p milena-host --no-fail-fast -- --quiet --skip=connects_to_itself");
            let mut results = vec![
                run(as_on_a_mac.env("MILENA_PORTABLE", "1")),
                run(&mut test("--bin=milena -- --quiet")),
            ];

            for arguments in SERIALIZER_TESTS {
                results.push(run_some(|| {
                    let mut command = cargo(arguments);
                    command.env("MILENA", &milena);
                    command
                }));
            }
            all(results)
        }
        "binary" => {
            // These tests often wait, so more of them run at a time than there are cores.
            let threads = std::thread::available_parallelism().map_or(1, usize::from) + 2;
            let threads = std::env::var("RUST_TEST_THREADS").unwrap_or(threads.to_string());
            run(test("--test=binary -- --quiet").env("RUST_TEST_THREADS", threads))
        }
        "python" => run(cargo::command(root, root.join("tests/run-pytest"))
            .arg("--durations=20")
            .env("MILENA", milena)
            .env("MILENA_SIM", simulator)),
        "sweeps" => sweeps::run_part(|| test("--test=sweeps"), commits),
        "seeds" => seeds(root, &simulator, commits),
        _ => Err(format!(
            "there is no part `{name}`; `cargo xtask` lists them"
        )),
    }
}

/// Runs the simulator on new seeds for every commit, and checks that the patches of the planted
/// bugs still apply. It does not build them, since that takes long; `cargo sim museum` does.
fn seeds(root: &Path, simulator: &Path, commits: u64) -> Result<(), String> {
    let simulate =
        |arguments: &str| run(cargo::command(root, simulator).args(arguments.split(' ')));

    let mut results = vec![
        simulate("oracles --check"),
        simulate("museum --check --at-most 0"),
    ];
    for (nodes, seeds) in SEEDS {
        let from = commits * seeds;
        results.push(simulate(&format!(
            "run --nodes {nodes} --from {from} --seeds {seeds}"
        )));
    }
    all(results)
}

/// Runs a `cargo test` with a filter, which alone would succeed after its tests were renamed.
fn run_some(command: impl Fn() -> Command) -> Result<(), String> {
    if cargo::test_names(command())?.is_empty() {
        return Err(format!("{:?} selects no test", command()));
    }
    run(&mut command())
}

/// Takes all results, and joins their errors.
fn all(results: impl IntoIterator<Item = Result<(), String>>) -> Result<(), String> {
    let errors: Vec<String> = results.into_iter().filter_map(Result::err).collect();
    if errors.is_empty() {
        Ok(())
    } else {
        Err(errors.join("\n"))
    }
}

/// The number of commits, or 0 outside a repository.
fn commit_count(root: &Path) -> u64 {
    let count = cargo::output(cargo::command(root, "git").args(["rev-list", "--count", "HEAD"]));
    count.unwrap_or_default().trim().parse().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(text: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", text]);
        command
    }

    #[test]
    fn each_kind_of_failure_is_reported_and_the_other_programs_go_on() {
        let commands = [
            script("exit 1"),
            script("kill -9 $$"),
            Command::new("/absent"),
            script("true"),
        ];
        let errors = all(commands.into_iter().map(|mut command| run(&mut command)));
        assert_eq!(errors.unwrap_err().lines().count(), 3);
    }

    #[test]
    fn a_filter_must_select_a_test() {
        assert_eq!(run_some(|| script("echo reads: test")), Ok(()));
        assert!(run_some(|| script("true")).is_err());
    }
}
