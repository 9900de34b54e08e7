//! The project's own tools: `cargo xtask TOOL`. No released binary depends on this crate.

mod cargo;
mod check;
mod codegen;
mod dist;
mod docs;
mod first_builds;
mod layers;
mod module_loops;
mod qualify;
mod request_fields;
mod shared_build;
mod sweeps;
mod test_targets;
mod tidy;
mod yields;

use std::path::Path;
use std::process::ExitCode;

// It gives the libraries the features of the shared build.
use milena_features as _;

const USAGE: &str = "\
usage: cargo xtask <tool>

  test                 all tests: the parts programs, crates, variants, binary and python
  check                what every change must pass: all tests, and sources, clippy, seeds and sweeps
  check PART…          only these parts, in this order:
    sources              format, tidy and codegen
    clippy               lints all targets
    programs             builds `milena` and `sim`, which variants, python and seeds need
    build                builds the tests of all crates, the benchmarks and the proofs
    crates               the tests of all crates, with cargo-nextest if it is installed
    other-crates         those that a plain `cargo test` leaves out
    variants             the host as on a Mac, the unit tests of the binary, and the serialisers
    binary, python       the tests of the binary as a process, in Rust and in Python
    seeds, sweeps        a few of each, chosen by the number of commits
  tidy                 checks the layers of crates, loops between modules, unread fields of requests, and paths in docs
  codegen [--check]    generates src/protocol/wire/src/generated and docs/reference/protocol.md from src/protocol/wire/schema, or compares them
  dist [PLATFORM…]     builds the packages into target/dist, for this machine or for platforms such as aarch64-linux
    PLATFORM=DIRECTORY packs the programs in that directory, and compiles nothing
    --only KIND,…      builds only these kinds of packages, such as archive,deb
  qualify [SECTION…]   longer tests and benchmarks; --help lists them, and other options go to pytest
    --resume           runs only the proofs that have not passed yet; give the other options again
    --status           shows for each section what has passed and what is left, and runs nothing
    --from SEED        sets the first seed of the campaigns
    --part K/N         runs every Nth proof of correctness, beginning with number K, from 0
    --binaries FOLDER  tests the `milena` and the `sim` in that folder, instead of optimised builds;
                       tests in Rust then use the unoptimised build of the checkout";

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
        ["test"] => done(check::with_all_tests(root, &[])),
        ["check"] => done(check::with_all_tests(
            root,
            &["sources", "clippy", "seeds", "sweeps"],
        )),
        ["check", parts @ ..] => done(check::parts(root, parts)),
        ["tidy"] => done(tidy::run(root)),
        ["codegen"] => done(codegen::run(root, false)),
        ["codegen", "--check"] => done(codegen::run(root, true)),
        ["dist", options @ ..] => done(dist::run(root, options)),
        ["qualify", options @ ..] => done(qualify::run(root, options)),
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
