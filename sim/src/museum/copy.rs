//! A copy of the sources with planted bugs or mutants, and the switch that turns one of them on.
//! The sources themselves are never changed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::git;
use crate::checkout::files_in;

/// The file that gets the switch as a module.
const SWITCH_HOME: &str = "src/base/types/src/lib.rs";

/// The files in which a copy differs from the sources: their text by their path.
pub(crate) type Changes = BTreeMap<String, String>;

pub(crate) fn target_directory(root: &Path) -> PathBuf {
    let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    root.join(target)
}

/// Cargo for the copy in `folder/tree`, with the target directory `folder/build`.
pub(crate) fn cargo_in(folder: &Path) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command
        .current_dir(folder.join("tree"))
        .env("CARGO_TARGET_DIR", folder.join("build"))
        .env("CARGO_BUILD_BUILD_DIR", folder.join("build"));
    command
}

/// Adds the switch to `changes`, and lets every changed crate depend on it.
pub(crate) fn add_switch(root: &Path, changes: &mut Changes) -> Result<(), String> {
    let mut manifests = BTreeSet::new();
    for file in changes.keys() {
        let folders = Path::new(file).ancestors().skip(1);
        let mut candidates = folders.map(|folder| folder.join("Cargo.toml"));
        manifests.extend(candidates.find(|manifest| root.join(manifest).is_file()));
    }

    for file in manifests {
        let manifest = read(&root.join(&file))?;
        if !manifest.contains("milena-types") {
            let dependency = "\n[dependencies.milena-types]\nworkspace = true\n";
            changes.insert(file.display().to_string(), manifest + dependency);
        }
    }

    let home = read(&root.join(SWITCH_HOME))?;
    changes.insert(SWITCH_HOME.to_owned(), with_switch(&home));
    Ok(())
}

/// `source` with the module `mutant` at its end.
pub(crate) fn with_switch(source: &str) -> String {
    format!(
        "{source}\npub mod mutant {{\n{}}}\n",
        include_str!("switch.rs")
    )
}

/// The package that has `folder`, which is under `src/LAYER/CRATE`.
pub(crate) fn package_of(folder: &str) -> Option<String> {
    let name = folder.strip_prefix("src/")?.split('/').nth(1)?;
    Some(if name == "milena" {
        name.to_owned()
    } else {
        format!("milena-{name}")
    })
}

/// Makes `tree` equal to the sources with `changes`, except for ignored files. Files that are equal
/// are not written, so that cargo builds only what has changed.
pub(crate) fn copy_with_changes(root: &Path, tree: &Path, changes: &Changes) -> Result<(), String> {
    let options = [
        "ls-files",
        "--cached",
        "--others",
        "--exclude-standard",
        "-z",
    ];

    let listed = git(root, &options)?;
    // A file that was deleted without a commit is still listed.
    let sources = listed.split('\0').filter(|file| root.join(file).is_file());
    let files = BTreeSet::from_iter(sources.chain(changes.keys().map(String::as_str)));
    for file in &files {
        let to = tree.join(file);
        let content = match changes.get(*file) {
            Some(text) => text.clone().into_bytes(),
            None => fs::read(root.join(file)).map_err(|error| format!("{file}: {error}"))?,
        };
        if fs::read(&to).is_ok_and(|current| current == content) {
            continue;
        }

        let written =
            fs::create_dir_all(to.parent().unwrap_or(tree)).and_then(|()| fs::write(&to, content));
        written.map_err(|error| format!("{}: {error}", to.display()))?;
    }

    // Files that the sources do not have are removed from the copy.
    for path in files_in(tree, |_| true).map_err(|error| format!("{}: {error}", tree.display()))? {
        let name = path.strip_prefix(tree).unwrap_or(&path);
        if !files.contains(&*name.to_string_lossy()) {
            fs::remove_file(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        }
    }

    Ok(())
}

pub(crate) fn read(file: &Path) -> Result<String, String> {
    fs::read_to_string(file).map_err(|error| format!("{}: {error}", file.display()))
}

/// Returns the standard output of `command`.
pub(crate) fn run(command: &mut Command, what: &str) -> Result<String, String> {
    let output = command
        .stdin(Stdio::null())
        .output()
        .map_err(|error| format!("{what}: {error}"))?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    if output.status.success() {
        return Ok(stdout.into_owned());
    }

    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(format!("{what} failed:\n{stderr}{stdout}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_belongs_to_the_package_of_its_crate() {
        assert_eq!(
            package_of("src/storage/log/src").as_deref(),
            Some("milena-log")
        );
        assert_eq!(
            package_of("src/server/broker/src/handler").as_deref(),
            Some("milena-broker")
        );
        assert_eq!(package_of("src/cli/milena/src").as_deref(), Some("milena"));
        assert_eq!(package_of("sim/src"), None);
    }
}
