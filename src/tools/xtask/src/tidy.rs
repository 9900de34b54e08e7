//! Checks that the compiler does not make: dependencies between crates, module documentation,
//! locks, tests that never run, and unfinished code. Source files are read as text.

use std::fs;
use std::path::{Path, PathBuf};

use crate::{
    docs, first_builds, layers, module_loops, request_fields, shared_build, test_targets, yields,
};

/// The files that may use plain locks, atomics or thread-locals, because they implement the
/// replacement for them, or because the order of their accesses changes no answer.
const PLAIN_LOCKS: &[&str] = &[
    "src/base/runtime/src/shared.rs",
    "src/base/runtime/src/per_core.rs",
    "src/base/probe/src/lib.rs",
    // the result of a pure function
    "src/protocol/schema/src/json/mod.rs",
    "src/base/text/src/pattern/automaton.rs",
    "src/base/text/src/pattern/backtracker.rs",
    "src/sql/sql-formats/src/layout.rs",
    "src/storage/tier/src/index.rs",
    // a result that is written once, before the signal that its readers wait for
    "src/storage/tier/src/cache.rs",
    "src/server/broker/src/log_directories/log_directory.rs",
    // the first failure, which is only reported
    "src/connect/connect/src/topic_pattern.rs",
    // a flag that is written under the lock of the file, and may be outdated as soon as it is read
    "src/storage/log/src/directory/reserve.rs",
    // numbers that only rise; an outdated one only keeps a folder longer
    "src/storage/log/src/directory/journal_progress.rs",
    // a flag that is set under the lock of the state, which has the same fact
    "src/server/broker/src/partition/mod.rs",
    // a flag that cancels a computation
    "src/sql/sql-core/src/eval/work.rs",
    // a flag that is written under the lock of the snapshot
    "src/server/broker/src/metadata_view.rs",
    // written only with the writer of the partition locked
    "src/server/broker/src/partition/place.rs",
    // a count that only limits a cache
    "src/server/broker/src/partition/follower_cache.rs",
    // a sum over all replicas, for a limit that need not be exact
    "src/server/broker/src/partition/producer_memory.rs",
    // finds or creates the semaphore of a user, with the same result in any order
    "src/net/rpc/src/limits.rs",
    // a time that one task writes, and that may be outdated as soon as it is read
    "src/net/rpc/src/open_connections.rs",
    // counts that are only reported
    "src/base/metrics/src/latency.rs",
    "src/server/broker/src/partition/traffic.rs",
    "src/server/node/src/monitor/confluent/quantiles.rs",
    "src/storage/tier/src/reader.rs",
    // the allocator works before there is a runtime, and is never simulated
    "src/cli/milena/src/allocator.rs",
    // used by one task only
    "src/net/rpc/src/service.rs",
    // they only write logs
    "src/cli/terminal/src/logging/mod.rs",
    "src/cli/terminal/src/logging/outlet.rs",
    "src/rules/security/src/acl/audit.rs",
];
/// The crates that implement the real or the simulated environment, and tools. They may use plain
/// locks.
const ENVIRONMENTS: &[&str] = &[
    "src/base/cloud/",
    "src/base/host/",
    "src/tools/meter/",
    "src/tools/xtask/",
    "sim/",
    "tests/",
];

/// The error has a line for every problem.
pub fn run(root: &Path) -> Result<(), String> {
    let found = problems(root);
    if found.is_empty() {
        Ok(())
    } else {
        Err(found.join("\n"))
    }
}

/// A message for every problem, in the order of the files.
fn problems(root: &Path) -> Vec<String> {
    let mut found = Vec::new();
    let files = rust_files(root);
    for path in &files {
        let name = path
            .strip_prefix(root)
            .expect("the path is under the root")
            .display()
            .to_string();
        let text = fs::read_to_string(path).unwrap_or_else(|error| panic!("{name}: {error}"));
        check_file(&name, &text, &mut found);
    }

    let crates = layers::crates(root);
    found.extend(layers::problems(&crates));
    for member in &crates {
        found.extend(module_loops::problems(root, &member.folder));
        found.extend(test_targets::problems(root, &member.folder, &files));
    }

    found.extend(request_fields::problems(root, &files));
    found.extend(shared_build::problems(root, &crates));
    found.extend(first_builds::problems(root, &crates));
    found.extend(docs::dead_paths(root));
    found.extend(docs::unlisted_pages(root));
    found
}

fn check_file(name: &str, text: &str, found: &mut Vec<String>) {
    if !text.starts_with("//!") {
        found.push(format!(
            "{name}:1: a file must begin with `//!` documentation"
        ));
    }

    if name.contains("/generated/") {
        return;
    }

    let is_test = name.contains("/tests/") || name.contains("/benches/");
    let is_environment = ENVIRONMENTS.iter().any(|folder| name.starts_with(folder));
    let is_simulated = !is_test && !is_environment;

    if is_simulated && !name.ends_with("tests.rs") && !name.starts_with("src/base/runtime/") {
        found.extend(yields::problems(name, text));
    }

    for (number, line) in text.lines().enumerate() {
        let number = number + 1;
        let code = line.split("//").next().unwrap_or_default();
        if is_simulated && !PLAIN_LOCKS.contains(&name) && is_plain_lock(code) {
            found.push(format!(
                "{name}:{number}: a plain lock or atomic; use `runtime::Shared`"
            ));
        }

        if is_simulated && code.contains("tokio::") && !name.starts_with("src/base/runtime/") {
            found.push(format!(
                "{name}:{number}: tokio outside `runtime`, `host` and `sim`"
            ));
        }

        if includes_another_crate(name, code) {
            found.push(format!(
                "{name}:{number}: `#[path]` leads into another crate; depend on it instead"
            ));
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

/// Whether `code`, a line of the file `name`, is a `#[path]` attribute that leads out of the file's
/// crate.
fn includes_another_crate(name: &str, code: &str) -> bool {
    let Some(path) = code.trim_start().strip_prefix("#[path = \"") else {
        return false;
    };

    // `src/LAYER/CRATE`, `sim/CRATE`, or one folder at the top.
    let is_of_milena_sim = name.starts_with("sim/src/") || name.starts_with("sim/tests/");
    let crate_depth = if name.starts_with("src/") {
        3
    } else if name.starts_with("sim/") && !is_of_milena_sim {
        2
    } else {
        1
    };
    let file_depth = name.matches('/').count();
    let steps_up = path.matches("../").count();
    file_depth < crate_depth + steps_up
}

fn is_plain_lock(code: &str) -> bool {
    let locks = [
        "std::sync::Mutex",
        "std::sync::RwLock",
        "sync::atomic",
        "OnceLock",
        "LazyLock",
        "thread_local!",
    ];
    let is_exempt = code.contains("milena_runtime") || code.contains("disallowed");
    !is_exempt && locks.iter().any(|lock| code.contains(lock))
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
    let Ok(entries) = fs::read_dir(folder) else {
        return Vec::new();
    };

    let mut paths: Vec<PathBuf> = entries
        .filter_map(|entry| entry.ok().map(|entry| entry.path()))
        .collect();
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
            found_in(
                "src/storage/log/src/a.rs",
                "//! A file.\nfn short() {\n    work();\n}\n"
            ),
            [""; 0]
        );
    }

    #[test]
    fn a_path_attribute_must_stay_in_its_crate() {
        let file = "src/storage/log/tests/a.rs";
        assert_eq!(
            found_in(file, "//! x\n#[path = \"../src/b.rs\"]\n"),
            [""; 0]
        );
        assert!(
            found_in(file, "//! x\n#[path = \"../../tier/b.rs\"]\n")[0].contains("another crate")
        );
    }

    #[test]
    fn every_check_reports_its_problem() {
        assert!(found_in("src/a.rs", "fn a() {}\n")[0].contains("must begin with `//!`"));
        assert!(found_in("src/a.rs", "//! x\nuse std::sync::Mutex;\n")[0].contains("plain lock"));
        assert!(found_in("src/a.rs", "//! x\ntokio::spawn(x);\n")[0].contains("tokio outside"));
        assert!(found_in("src/a.rs", "//! x\nfn a() { todo!() }\n")[0].contains("unfinished"));
    }
}
