//! Checks that `cargo milena`, `cargo sim` and the tests of each crate share one build. Cargo
//! compiles a crate once for each set of its features, and with it all that depends on the crate. So
//! a single feature of `serde` that only one test asks for would compile the whole broker twice.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use crate::layers::Crate;

/// What the aliases in `.cargo/config.toml` select.
pub const ALIASES: [&str; 3] = [
    "-p milena --no-default-features --features console,shared-build",
    "-p milena-sim --features shared-build",
    "-p milena-xtask",
];

/// `cargo milena` leaves the companions out of these two, and no other crate depends on them.
const MAY_DIFFER: [&str; 2] = ["milena v", "milena-services v"];

/// The lists of features of each package in a build. A package that macros also use can have two.
type Features = BTreeMap<String, BTreeSet<String>>;

/// One sentence for each package that some command builds otherwise than the whole workspace does.
pub fn problems(root: &Path, crates: &[Crate]) -> Vec<String> {
    let of_workspace = features(root, "--workspace");
    let aliases = ALIASES.map(|alias| format!("{alias} --edges no-dev"));
    let tests = crates
        .iter()
        .map(|member| format!("-p {}", member.package()));

    // A library that only the cloud clients or a connector use is not below the broker.
    let shared = features(root, "-p milena-sim");

    let mut found = BTreeMap::new();
    for selection in aliases.into_iter().chain(tests) {
        for (package, selected) in features(root, &selection) {
            let wanted = &of_workspace[&package];
            let may_differ = if package.starts_with("milena") {
                MAY_DIFFER.iter().any(|name| package.starts_with(name))
            } else {
                !shared.contains_key(&package)
            };
            if may_differ || selected.is_subset(wanted) {
                continue;
            }

            let place = if package.starts_with("milena") {
                "that crate's [dev-dependencies]"
            } else {
                "src/base/features/Cargo.toml"
            };
            let problem = format!(
                "`{selection}` builds {package} with {selected:?}, and the workspace with \
                 {wanted:?}; add the missing features in {place}"
            );
            found.entry(package).or_insert(problem);
        }
    }

    let mut problems = Vec::from_iter(found.into_values());
    let config = std::fs::read_to_string(root.join(".cargo/config.toml")).unwrap_or_default();
    for alias in ALIASES {
        if !config.contains(&format!("{alias} --")) {
            problems.push(format!(
                "no alias in .cargo/config.toml selects `{alias}`; change {} too",
                file!()
            ));
        }
        problems.extend(linked_only_elsewhere(root, alias));
    }
    problems
}

/// Cargo compiles a library of macros in another way if a program of the same build links it too,
/// even with equal features. All code that uses those macros is then compiled again.
fn linked_only_elsewhere(root: &Path, alias: &str) -> Vec<String> {
    let built = features(root, &format!("{alias} --edges no-dev"));
    let linked = features(root, &format!("{alias} --edges normal,no-proc-macro"));

    let mut problems = Vec::new();
    for (package, wanted) in features(root, "--workspace --edges normal,dev,no-proc-macro") {
        let is_built_alike = built
            .get(&package)
            .is_some_and(|own| !own.is_disjoint(&wanted));
        if is_built_alike && !linked.contains_key(&package) {
            problems.push(format!(
                "`{alias}` builds {package} only for macros, and the workspace links it; add it to \
                 src/base/features/Cargo.toml"
            ));
        }
    }
    problems
}

/// The packages that `cargo tree` lists for `selection`, each as "NAME vVERSION".
pub fn features(root: &Path, selection: &str) -> Features {
    let tree = Command::new(env!("CARGO"))
        .args(["tree", "--prefix=none", "--format={p}|{f}", "--color=never"])
        .args(selection.split(' '))
        .current_dir(root)
        .output()
        .expect("cargo can be started");
    let complaint = String::from_utf8_lossy(&tree.stderr);
    assert!(tree.status.success(), "cargo tree failed: {complaint}");

    let mut packages = Features::new();
    for line in String::from_utf8_lossy(&tree.stdout).lines() {
        // The star marks a package that was listed before.
        if let Some((package, features)) = line.trim_end_matches(" (*)").rsplit_once('|') {
            let known = packages.entry(package.to_owned()).or_default();
            known.insert(features.to_owned());
        }
    }
    packages
}
