//! A copy of the sources with a planted bug: patched, built, its unit tests run. The sources
//! themselves are never changed, and the copy never keeps a bug.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use milena_world::digest;

use super::{PlantedBug, git};
use crate::checkout::files_in;

/// Where planted bugs are built, under cargo's target directory. It stays from one bug to the next,
/// so that only the changed crates and those above them are built again.
const FOLDER: &str = "museum";

pub(super) fn folder(root: &Path) -> PathBuf {
    target_directory(root).join(FOLDER)
}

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

/// A copy of the sources with a bug in it.
pub struct PatchedCopy {
    folder: PathBuf,
}

/// Plants `bug` in the copy. There is one copy, so one bug at a time.
pub fn plant(root: &Path, bug: &PlantedBug) -> Result<PatchedCopy, String> {
    let folder = folder(root);
    let tree = folder.join("tree");
    copy_sources(root, &tree)?;
    for (file, text) in bug.patch.apply(&tree)? {
        fs::write(&file, text).map_err(|error| format!("{}: {error}", file.display()))?;
    }
    Ok(PatchedCopy { folder })
}

/// The simulator with `bug` in it, built from the sources at `commit`, or kept from an earlier
/// call.
pub fn simulator(root: &Path, bug: &PlantedBug, commit: &str) -> Result<PathBuf, String> {
    let built = folder(root).join("built").join(&bug.id);
    let patch = digest(bug.patch_text.as_bytes());
    let kept = built.join(format!("sim-{commit}-{patch:016x}"));

    // uncommitted sources may differ from one call to the next
    if !commit.ends_with('+') && kept.is_file() {
        return Ok(kept);
    }

    // The bug is removed from the copy even if the build fails.
    let simulator = plant(root, bug).and_then(|copy| copy.build());
    remove(root)?;
    let simulator = simulator?;

    // one build is kept of each bug
    let keep = || {
        if built.is_dir() {
            fs::remove_dir_all(&built)?;
        }
        fs::create_dir_all(&built)?;
        fs::copy(&simulator, &kept)
    };
    keep().map_err(|error| format!("{}: {error}", kept.display()))?;
    Ok(kept)
}

/// Removes the bug from the copy.
pub fn remove(root: &Path) -> Result<(), String> {
    copy_sources(root, &folder(root).join("tree"))
}

impl PatchedCopy {
    /// Cargo in the copy.
    fn cargo(&self) -> Command {
        let mut command = cargo_in(&self.folder);

        // third-party crates are built once for the sources and the copy
        if let Some(target) = self.folder.parent() {
            command.env("CARGO_BUILD_BUILD_DIR", target);
        }

        // Cargo names what it builds of a workspace by the paths within it, so the next build of the
        // sources could use the copy's crates, with the bug in them. A wrapper gives them other
        // names in every profile. `env` only starts the compiler.
        command.env("RUSTC_WORKSPACE_WRAPPER", "env");

        // the patch is a few lines: most of the crates above need not be generated again
        command.env("CARGO_INCREMENTAL", "1");
        command
    }

    /// Builds the simulator and returns its path.
    fn build(&self) -> Result<PathBuf, String> {
        let arguments = [
            "build",
            "--profile",
            "campaign",
            "--quiet",
            "--package",
            "milena-sim",
            "--bin",
            "sim",
        ];
        run(self.cargo().args(arguments), "building the copy")?;
        Ok(self.folder.join("build/campaign/sim"))
    }

    /// Runs the unit tests of the changed crates. An error has their output: they find the bug.
    pub fn passes_unit_tests(&self, bug: &PlantedBug) -> Result<(), String> {
        let packages: BTreeSet<String> = bug
            .patch
            .folders()
            .into_iter()
            .filter_map(package_of)
            .collect();

        let mut command = self.cargo();
        command.args(["test", "--quiet", "--lib"]);
        for package in &packages {
            command.args(["--package", package]);
        }
        run(&mut command, "the crate's unit tests")?;
        Ok(())
    }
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

/// Makes `tree` equal to the sources, except for ignored files. Files that are equal are not
/// written, so that cargo builds only what a patch changed.
fn copy_sources(root: &Path, tree: &Path) -> Result<(), String> {
    copy_with_changes(root, tree, &BTreeMap::new())
}

/// Like [`copy_sources`], but the files in `changes` get the text that is given there.
pub(crate) fn copy_with_changes(
    root: &Path,
    tree: &Path,
    changes: &BTreeMap<&str, String>,
) -> Result<(), String> {
    let options = [
        "ls-files",
        "--cached",
        "--others",
        "--exclude-standard",
        "-z",
    ];

    let listed = git(root, &options)?;
    let files: BTreeSet<&str> = listed.split('\0').filter(|file| !file.is_empty()).collect();
    for file in &files {
        let from = root.join(file);
        let to = tree.join(file);

        // a file that was deleted without a commit is still listed
        let Ok(original) = fs::read(&from) else {
            continue;
        };
        let content = changes.get(file).map_or(&original[..], String::as_bytes);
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
        if !files.contains(&*name.to_string_lossy()) || !root.join(name).is_file() {
            fs::remove_file(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        }
    }

    Ok(())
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
