//! `cargo xtask qualify [SECTION…]`: has pytest run the proofs and benchmarks of `tests/proofs`.

use std::path::Path;

use crate::cargo;

/// The options whose value may be the next word. `tests/proofs/conftest.py` defines the long ones.
const WITH_VALUE: [&str; 5] = ["--from", "--part", "--binaries", "-k", "-m"];

/// Runs the sections that `arguments` name, or all.
pub fn run(root: &Path, arguments: &[&str]) -> Result<(), String> {
    let mut pytest = cargo::command(root, root.join("tests/run-pytest"));
    pytest.args(["tests/proofs", "--optimised", "--capture=no", "-vv"]);
    // It could leave tests out.
    pytest.env_remove("PYTEST_ADDOPTS");

    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        if WITH_VALUE.contains(word) {
            let value = words.next().ok_or(format!("{word} needs a value"))?;
            pytest.arg(format!("{word}={value}"));
        } else if *word == "--help" {
            pytest.arg("--list");
        } else if word.starts_with('-') {
            pytest.arg(word);
        } else {
            pytest.arg(format!("--section={word}"));
        }
    }
    cargo::run(&mut pytest)
}
