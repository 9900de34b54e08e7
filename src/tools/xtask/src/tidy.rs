//! Checks that the compiler does not make: dependencies between crates, module documentation, locks,
//! and unfinished code. Source files are read as text.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use crate::{docs, module_loops};

/// The files that may use plain locks, atomics or thread-locals, because they implement the replacement for
/// them, or because the order of their accesses changes no answer.
const PLAIN_LOCKS: &[&str] = &[
    "src/base/runtime/src/shared.rs",
    "src/base/probe/src/lib.rs",
    // the result of a pure function
    "src/protocol/schema/src/json/mod.rs",
    "src/base/text/src/pattern/automaton.rs",
    "src/base/text/src/pattern/backtracker.rs",
    // the first failure, which is only reported
    "src/connect/connect/src/topic_pattern.rs",
    // a flag that cancels a computation
    "src/sql/sql-core/src/eval/work.rs",
    // a flag that is written under the lock of the snapshot
    "src/server/broker/src/metadata_view.rs",
    // used by one task only
    "src/net/rpc/src/service.rs",
    // they only write logs
    "src/cli/milena/src/logging.rs",
    "src/rules/security/src/acl/audit.rs",
];
/// The crates that implement the real or the simulated environment, and tools. They may use plain locks.
const ENVIRONMENTS: &[&str] = &["src/base/host/", "src/tools/meter/", "src/tools/xtask/", "sim/", "tests/"];

/// A message for every problem, in the order of the files.
pub fn problems(root: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for path in rust_files(root) {
        let name = path.strip_prefix(root).expect("the path is under the root").display().to_string();
        let text = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{name}: {error}"));
        check_file(&name, &text, &mut found);
    }
    check_edges(root, &mut found);
    found.extend(docs::dead_paths(root));
    found.extend(module_loops::problems(root));
    found
}

fn check_file(name: &str, text: &str, found: &mut Vec<String>) {
    let generated = name.contains("/generated/");
    if !text.starts_with("//!") {
        found.push(format!("{name}:1: a file must begin with `//!` documentation"));
    }
    if generated {
        return;
    }
    let test = name.contains("/tests/") || name.contains("/benches/");
    let world = test || ENVIRONMENTS.iter().any(|world| name.starts_with(world));
    for (number, line) in text.lines().enumerate() {
        let number = number + 1;
        let code = line.split("//").next().unwrap_or_default();
        if !world && !PLAIN_LOCKS.contains(&name) && is_plain_lock(code) {
            found.push(format!("{name}:{number}: a plain lock or atomic; use `runtime::Shared`"));
        }
        if !world && code.contains("tokio::") && !name.starts_with("src/base/runtime/") {
            found.push(format!("{name}:{number}: tokio outside `runtime`, `host` and `sim`"));
        }
        if name != "src/tools/xtask/src/tidy.rs" {
            for leftover in ["todo!(", "unimplemented!(", "FIXME", "XXX", "#[ignore"] {
                if line.contains(leftover) {
                    found.push(format!("{name}:{number}: `{leftover}` is unfinished work"));
                }
            }
        }
    }
}

fn is_plain_lock(code: &str) -> bool {
    ["std::sync::Mutex", "std::sync::RwLock", "sync::atomic", "OnceLock", "LazyLock", "thread_local!"]
        .iter()
        .any(|lock| code.contains(lock))
        && !code.contains("milena_runtime")
        && !code.contains("disallowed")
}

/// Compares the dependencies between the workspace's crates with the table in `docs/architecture.md`.
fn check_edges(root: &Path, found: &mut Vec<String>) {
    let allowed = allowed_edges(&root.join("docs/architecture.md"));
    let mut manifests: Vec<PathBuf> = list(&root.join("src"));
    manifests.push(root.join("sim"));
    for folder in manifests {
        let manifest = folder.join("Cargo.toml");
        let Ok(text) = fs::read_to_string(&manifest) else { continue };
        let name = folder.file_name().expect("a crate's directory has a name").to_string_lossy().into_owned();
        let Some(may) = allowed.get(&name) else {
            found.push(format!("docs/architecture.md: no row for the crate `{name}` in the table of crates"));
            continue;
        };
        for used in own_dependencies(&text) {
            if !may.contains(&used) && !may.contains("everything") {
                found.push(format!(
                    "{}: `{name}` may not use `{used}` (docs/architecture.md)",
                    manifest.display()
                ));
            }
        }
        let linked = text.split("[dev-dependencies]").next().unwrap_or_default();
        if own_dependencies(linked).contains("meter") {
            found.push(format!("{}: `meter` is for tests, under [dev-dependencies]", manifest.display()));
        }
        if text.lines().any(|line| line.starts_with("tokio"))
            && !["runtime", "host", "sim"].contains(&name.as_str())
        {
            found.push(format!("{}: only runtime, host and sim list tokio", manifest.display()));
        }
    }
}

fn own_dependencies(manifest: &str) -> BTreeSet<String> {
    manifest
        .lines()
        .filter_map(|line| line.strip_prefix("milena"))
        .filter_map(|rest| {
            let end = rest.find(['.', ' ', '='])?;
            Some(rest[..end].strip_prefix('-').unwrap_or("milena").to_owned())
        })
        .collect()
}

/// Parses the rows `| layer | crate | job | may use |`. "words" stands for all crates of the layer words
/// except `runtime`, "rules" for those of the layer rules.
fn allowed_edges(document: &Path) -> BTreeMap<String, BTreeSet<String>> {
    let text = fs::read_to_string(document).unwrap_or_default();
    let rows: Vec<Vec<String>> = text
        .lines()
        .filter(|line| line.starts_with("| ") && line.contains('`'))
        .map(|line| line.trim_matches('|').split('|').map(|cell| cell.trim().replace('`', "")).collect())
        .filter(|row: &Vec<String>| row.len() == 4)
        .collect();
    let of_layer = |layer: &str| -> BTreeSet<String> {
        rows.iter().filter(|row| row[0] == layer).map(|row| row[1].clone()).collect()
    };
    let (mut words, rules) = (of_layer("words"), of_layer("rules"));
    words.remove("runtime");
    rows.iter()
        .map(|row| {
            let mut may = BTreeSet::new();
            for word in row[3].split([' ', ',']).filter(|word| !word.is_empty()) {
                match word {
                    "words" => may.extend(words.iter().cloned()),
                    "rules" => may.extend(rules.iter().cloned()),
                    one => drop(may.insert(one.to_owned())),
                }
            }
            (row[1].clone(), may)
        })
        .collect()
}

fn rust_files(root: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut folders = vec![root.join("src"), root.join("sim"), root.join("tests")];
    while let Some(folder) = folders.pop() {
        for path in list(&folder) {
            if path.is_dir() && !path.ends_with("target") {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                files.push(path);
            }
        }
    }
    files.sort();
    files
}

fn list(folder: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(folder) else { return Vec::new() };
    let mut paths: Vec<PathBuf> = entries.filter_map(|entry| entry.ok().map(|entry| entry.path())).collect();
    paths.sort();
    paths
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found_in(name: &str, text: &str) -> Vec<String> {
        let mut found = Vec::new();
        check_file(name, text, &mut found);
        found
    }

    #[test]
    fn a_correct_file_has_no_problems() {
        assert_eq!(
            found_in("src/storage/log/src/a.rs", "//! A file.\nfn short() {\n    work();\n}\n"),
            [""; 0]
        );
    }

    #[test]
    fn every_check_reports_its_problem() {
        assert!(found_in("src/a.rs", "fn a() {}\n")[0].contains("must begin with `//!`"));
        assert!(found_in("src/a.rs", "//! x\nuse std::sync::Mutex;\n")[0].contains("plain lock"));
        assert!(found_in("src/a.rs", "//! x\ntokio::spawn(x);\n")[0].contains("tokio outside"));
        assert!(found_in("src/a.rs", "//! x\nfn a() { todo!() }\n")[0].contains("unfinished"));
    }

    #[test]
    fn dependencies_are_found_in_manifests() {
        let manifest =
            "[dependencies]\nmilena-types.workspace = true\nmilena = { path = \"x\" }\nbytes = \"1\"\n";
        assert_eq!(own_dependencies(manifest), BTreeSet::from(["types".to_owned(), "milena".to_owned()]));
    }
}
