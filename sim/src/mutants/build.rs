//! Builds a simulator with all mutants of a sample, in a copy of the sources.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use super::sample::{Mutant, Sample};
use super::site::{Choice, Site, read_sites, rewrite};
use super::{failed, lock, read};
use crate::campaign::marks;
use crate::museum::copy::{cargo_in, copy_with_changes, run};
use crate::museum::sources;

/// The file that gets the switch as a module.
const SWITCH_HOME: &str = "src/base/types/src/lib.rs";

/// The copy of the sources, and its target directory. Both stay for the next sample.
pub(crate) struct Builder {
    root: PathBuf,
    folder: PathBuf,
    jobs: usize,
    _lock: File,
}

impl Builder {
    /// Takes `folder` for a copy of the sources at `root`.
    pub(crate) fn open(root: &Path, folder: &Path, jobs: usize) -> Result<Builder, String> {
        Ok(Builder {
            root: root.to_owned(),
            folder: std::path::absolute(folder).map_err(|error| failed(folder, error))?,
            jobs,
            _lock: lock(folder, "build.lock")?,
        })
    }

    /// Draws a sample of mutants that compile, and keeps their simulator as `program`.
    pub(crate) fn draw(
        &self,
        choice: &Choice,
        program: &Path,
        note: impl Fn(&str),
    ) -> Result<Sample, String> {
        note("listing the sites");
        let commit = sources(&self.root)?;
        let marks = marks::in_sources(&self.root).map_err(|error| failed(&self.root, error))?;
        self.plant(&[])?;
        let listing = run(
            self.cargo("run").arg("--package=milena-mutations"),
            "`cargo run` in the copy",
        )?;
        let mut sites = choice.shuffle(read_sites(&listing)?)?;
        let population = sites.len();

        // Spare mutants replace those that do not compile, without further builds. The others stay off.
        sites.truncate(choice.count + choice.count.div_ceil(10));
        loop {
            note(&format!("building {} of {population} mutants", sites.len()));
            self.plant(&sites)?;
            let rejected = self.build(&sites)?;
            if rejected.is_empty() {
                break;
            }

            for site in sites.extract_if(.., |site| rejected.contains(&site.id)) {
                note(&format!(
                    "{}:{}: `{}` does not compile",
                    site.file, site.line, site.change
                ));
            }
        }
        sites.truncate(choice.count);
        if sites.is_empty() {
            return Err("none of the mutants compiles".to_owned());
        }

        fs::copy(self.folder.join("build/sim/sim"), program)
            .map_err(|error| failed(program, error))?;
        Ok(Sample {
            commit,
            choice: choice.clone(),
            population,
            mutants: sites.into_iter().map(Mutant::new).collect(),
            marks,
            ..Sample::default()
        })
    }

    /// Makes the copy equal to the sources with the switch and `sites`.
    fn plant(&self, sites: &[Site]) -> Result<(), String> {
        let mut by_file: BTreeMap<&str, Vec<&Site>> = BTreeMap::new();
        for site in sites {
            by_file.entry(&site.file).or_default().push(site);
        }

        let home = read(&self.root.join(SWITCH_HOME))?;
        let mut changes = BTreeMap::from([(SWITCH_HOME, with_switch(&home))]);
        for (file, sites) in by_file {
            changes.insert(file, rewrite(&read(&self.root.join(file))?, &sites)?);
        }
        copy_with_changes(&self.root, &self.folder.join("tree"), &changes)
    }

    /// Builds the copy, and returns the ids of sites that do not compile. Errors in a crate hide
    /// those in the crates above it.
    fn build(&self, sites: &[Site]) -> Result<BTreeSet<String>, String> {
        let mut command = self.cargo("build");
        command
            .args(["--profile=sim", "--package=milena-sim", "--bin=sim"])
            .args(["--keep-going", "--message-format=json"]);
        let output = command
            .output()
            .map_err(|error| format!("cargo: {error}"))?;

        let mut rejected = BTreeSet::new();
        let mut errors = String::from_utf8_lossy(&output.stderr).into_owned();
        for line in String::from_utf8_lossy(&output.stdout).lines() {
            let event: Value = serde_json::from_str(line).unwrap_or_default();
            let message = &event["message"];
            if message["level"] == "error" {
                rejected.extend(blame(message, sites));
                errors.push_str(message["rendered"].as_str().unwrap_or_default());
            }
        }

        if rejected.is_empty() && !output.status.success() {
            return Err(format!("the copy does not compile:\n{errors}"));
        }
        Ok(rejected)
    }

    fn cargo(&self, verb: &str) -> Command {
        let mut command = cargo_in(&self.folder);
        command
            .args([verb, "--quiet", &format!("--jobs={}", self.jobs)])
            .stdin(Stdio::null());
        command
    }
}

/// `source` with the module `mutant` at its end.
pub(super) fn with_switch(source: &str) -> String {
    format!(
        "{source}\npub mod mutant {{\n{}}}\n",
        include_str!("switch.rs")
    )
}

/// The ids of the sites on the lines that the compiler's `error` names. If there are none, those in
/// the same function: a dropped assignment is an error where the variable is read.
pub(super) fn blame(error: &Value, sites: &[Site]) -> Vec<String> {
    let mut on_line = Vec::new();
    let mut in_function = Vec::new();

    let notes = error["children"].as_array().into_iter().flatten();
    let spans = notes
        .chain([error])
        .filter_map(|part| part["spans"].as_array());
    for span in spans.flatten() {
        let line = span["line_start"].as_u64().unwrap_or(0) as usize;
        for site in sites.iter().filter(|site| span["file_name"] == site.file) {
            if (site.line..site.line + site.code.lines().count()).contains(&line) {
                on_line.push(site.id.clone());
            } else if site.function_lines.contains(&line) {
                in_function.push(site.id.clone());
            }
        }
    }

    if on_line.is_empty() {
        in_function
    } else {
        on_line
    }
}
