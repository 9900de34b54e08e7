//! Sets `MILENA_LONG_VERSION` to the version and the commit, for `milena --version`. No crate
//! depends on this one, so a new commit rebuilds nothing else. It also lists the definitions of
//! stored records, for Kafka's tools that print them.

#![allow(clippy::disallowed_macros, reason = "cargo reads what a script prints")]
#![allow(clippy::disallowed_methods, reason = "a script reads the source tree")]

use std::path::Path;
use std::process::Command;
use std::{env, fs, io};

/// The root of the workspace. Cargo runs this script in the directory of the crate.
const ROOT: &str = "../../..";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");

    let mut version = env!("CARGO_PKG_VERSION").to_owned();
    if let Some(commit) = commit() {
        version += &format!(" ({commit:.12})");
        watch_head();
    }
    println!("cargo::rustc-env=MILENA_LONG_VERSION={version}");

    let out = env::var_os("OUT_DIR").expect("cargo sets it");
    fs::write(Path::new(&out).join("definitions.rs"), definitions()?)
}

/// A slice in Rust, with the folder and the text of each definition that is not of an API.
fn definitions() -> io::Result<String> {
    let schema = Path::new(ROOT).join("src/protocol/wire/schema");
    println!("cargo::rerun-if-changed={}", schema.display());

    let mut entries = Vec::new();
    for folder in fs::read_dir(schema)? {
        let folder = folder?;
        if !folder.path().is_dir() {
            continue;
        }

        for file in fs::read_dir(folder.path())? {
            let path = file?.path();
            if let Some(name) = path.to_string_lossy().strip_suffix(".json")
                && !name.ends_with("Request")
                && !name.ends_with("Response")
            {
                let text = fs::read_to_string(&path)?;
                entries.push(format!("({:?}, {text:?})", folder.file_name()));
            }
        }
    }

    entries.sort();
    Ok(format!("&[{}]", entries.join(",\n")))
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
