//! Sets `MILENA_LONG_VERSION` to the version and the commit, for `milena --version`. No crate
//! depends on this one, so a new commit rebuilds nothing else.

#![allow(clippy::disallowed_macros, reason = "cargo reads what a script prints")]
#![allow(clippy::disallowed_methods, reason = "a script reads the source tree")]

use std::path::Path;
use std::process::Command;

/// The root of the workspace. Cargo runs this script in the directory of the crate.
const ROOT: &str = "../../..";

fn main() {
    println!("cargo::rerun-if-changed=build.rs");

    let mut version = env!("CARGO_PKG_VERSION").to_owned();
    if let Some(commit) = commit() {
        version += &format!(" ({commit:.12})");
        watch_head();
    }
    println!("cargo::rustc-env=MILENA_LONG_VERSION={version}");
}

fn commit() -> Option<String> {
    // An unpacked archive may lie in another project's repository, whose commit git would report.
    if !Path::new(ROOT).join(".git").exists() {
        return None;
    }
    git(&["rev-parse", "HEAD"])
}

/// Makes cargo run this script again after a commit or a checkout.
fn watch_head() {
    watch("HEAD");

    if git(&["config", "extensions.refStorage"]).as_deref() == Some("reftable") {
        watch("reftable");
    } else if let Some(branch) = git(&["symbolic-ref", "HEAD"]) {
        watch(&branch);
    }
}

/// Watches the file `name` of the git directory.
fn watch(name: &str) {
    let Some(path) = git(&["rev-parse", "--git-path", name]) else {
        return;
    };

    // A packed branch has no file until its next commit, and cargo takes a missing file as changed
    // in every build. So watch the directory in which the file will appear.
    let path = Path::new(ROOT).join(path);
    if let Some(existing) = path.ancestors().find(|ancestor| ancestor.exists()) {
        println!("cargo::rerun-if-changed={}", existing.display());
    }
}

/// The output of git, or `None` if git is missing or fails.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git")
        .args(arguments)
        .current_dir(ROOT)
        .output()
        .ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
