//! Checks that `cargo milena` and `cargo sim` share their build. Cargo compiles a crate once for each
//! set of its features, and with it all that depends on the crate. So a single feature of `serde`
//! that only the simulator asks for would compile the whole broker twice.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

/// What the two aliases in `.cargo/config.toml` select.
const MILENA: &[&str] = &["-pmilena", "--no-default-features", "--features=console"];
const SIMULATOR: &[&str] = &["-pmilena-sim"];

/// No part of the node depends on this crate.
const MAY_DIFFER: &str = "tracing-subscriber ";

/// One sentence for each crate whose features differ between the two builds.
pub fn problems(root: &Path) -> Vec<String> {
    let of_milena = features(root, MILENA);
    let of_simulator = features(root, SIMULATOR);

    let mut found = Vec::new();
    for (package, features) in &of_milena {
        let Some(other_features) = of_simulator.get(package) else {
            continue;
        };

        if !features.is_subset(other_features) && !package.starts_with(MAY_DIFFER) {
            found.push(format!(
                "Cargo.toml: `cargo milena` builds {package} with {features:?}, and `cargo sim` with \
                 {other_features:?}; give both the same features"
            ));
        }
    }
    found
}

/// The lists of features of each package in a build. A package that macros also use can have two.
fn features(root: &Path, selection: &[&str]) -> BTreeMap<String, BTreeSet<String>> {
    let tree = Command::new(env!("CARGO"))
        .args([
            "tree",
            "--edges=no-dev",
            "--prefix=none",
            "--format={p}|{f}",
        ])
        .args(["--color=never"])
        .args(selection)
        .current_dir(root)
        .output()
        .expect("cargo can be started");
    let complaint = String::from_utf8_lossy(&tree.stderr);
    assert!(tree.status.success(), "cargo tree failed: {complaint}");

    let mut packages: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for line in String::from_utf8_lossy(&tree.stdout).lines() {
        // The star marks a package that was listed before.
        if let Some((package, features)) = line.trim_end_matches(" (*)").rsplit_once('|') {
            let known = packages.entry(package.to_owned()).or_default();
            known.insert(features.to_owned());
        }
    }
    packages
}
