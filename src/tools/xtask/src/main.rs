//! The project's own tools: `cargo xtask TOOL`. No released binary depends on this crate.

mod cargo;
mod check;
mod codegen;
mod criterion;
mod dist;
mod docs;
mod first_builds;
mod layers;
mod module_loops;
mod qualify;
mod request_fields;
mod shared_build;
mod sweeps;
mod test;
mod test_targets;
mod tidy;
mod yields;

use std::path::Path;
use std::process::ExitCode;

use check::Extent;

const USAGE: &str = "\
usage: cargo xtask <tool>

  test                 runs the tests side by side, and names those that it skips
  check                the checks that every change must pass: format, tidy, codegen, clippy, tests, seeds
    --rest             leaves out what a plain `cargo test` runs
    --no-tests         leaves out the tests
    --build-only       stops after the build
  tidy                 checks the layers of crates, loops between modules, unread fields of requests, and paths in docs
  codegen [--check]    generates src/protocol/wire/src/generated and docs/reference/protocol.md from src/protocol/wire/schema, or compares them
  dist [PLATFORM…]     builds the packages into target/dist, for this machine or for platforms such as aarch64-linux
    PLATFORM=DIRECTORY packs the programs in that directory, and compiles nothing
    --only KIND,…      builds only these kinds of packages, such as archive,deb
  qualify [SECTION…]   longer tests and benchmarks; --help lists them, results are in target/qualify";

fn main() -> ExitCode {
    // Checkouts that share a target directory can share this program, so the folder that
    // `cargo run` names comes first.
    let folder =
        std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
    let root = Path::new(&folder)
        .ancestors()
        .nth(3)
        .expect("this crate is three directories below the root");

    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match words.as_slice() {
        ["test"] => done(test::run(root)),
        ["check"] => done(check::run(root, Extent::Everything)),
        ["check", "--rest"] => done(check::run(root, Extent::Rest)),
        ["check", "--no-tests"] => done(check::run(root, Extent::NoTests)),
        ["check", "--build-only"] => done(check::run(root, Extent::BuildOnly)),
        ["tidy"] => done(check::tidy_step(root)),
        ["codegen"] => done(codegen::run(root, false)),
        ["codegen", "--check"] => done(codegen::run(root, true)),
        ["dist", options @ ..] => done(dist::run(root, options)),
        ["qualify", ..] => qualify::run(root, &arguments[1..]),
        _ => {
            eprintln!("{USAGE}");
            ExitCode::from(2)
        }
    }
}

fn done(result: Result<(), String>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}
