//! Builds the simulator, the binary and the tests with all mutants of a sample, in a copy of the sources.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use super::catalogue::{self, TestProgram};
use super::changes::Changes;
use super::sample::{Mutant, Sample};
use super::site::{Choice, Site, read_sites, rewrite};
use super::{failed, lock, read, write};
use crate::campaign::marks;
use crate::museum::copy::{add_switch, cargo_in, copy_with_changes, package_of, run};
use crate::museum::sources;

/// The file beside the copy that names the simulator of the sample for which it was last built.
const BUILT_FOR: &str = "built-for";

/// The result of a build.
enum Built {
    Whole(Vec<TestProgram>),
    /// The ids of sites that do not compile. Errors in a crate hide those in the crates above it.
    Rejected(BTreeSet<String>),
}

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
        let lock = lock(folder, "build.lock")?;
        Ok(Builder {
            root: root.to_owned(),
            folder: fs::canonicalize(folder).map_err(|error| failed(folder, error))?,
            jobs,
            _lock: lock,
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
        let changes = choice
            .since
            .as_ref()
            .map(|since| Changes::since(&self.root, since))
            .transpose()?;
        let mut all = self.list_sites()?;
        let homes: BTreeSet<String> = all.iter().map(|site| site.home().to_owned()).collect();

        if let Some(changes) = changes {
            all.retain(|site| changes.touch(site));
            if all.is_empty() {
                return Err("nothing can be mutated in the changed lines".to_owned());
            }
        }
        let mut sites = choice.shuffle(all)?;
        let population = sites.len();

        let (profile, output) = if choice.is_optimised {
            ("sim", "build/sim")
        } else {
            ("dev", "build/debug")
        };

        // Spare mutants replace those that do not compile, without further builds. The others stay off.
        sites.truncate(choice.count + choice.count.div_ceil(10));
        write(&self.folder.join(BUILT_FOR), "")?;
        let programs = loop {
            note(&format!("building {} of {population} mutants", sites.len()));
            self.plant(&sites)?;
            let rejected = match self.build(profile, &sites, &homes)? {
                Built::Whole(programs) => break programs,
                Built::Rejected(ids) => ids,
            };

            for site in sites.extract_if(.., |site| rejected.contains(&site.id)) {
                note(&format!(
                    "{}:{}: `{}` does not compile",
                    site.file, site.line, site.change
                ));
            }
        };
        sites.truncate(choice.count);
        if sites.is_empty() {
            return Err("none of the mutants compiles".to_owned());
        }

        let binaries = self.folder.join(output);
        let tests = catalogue::list(&self.tree(), &binaries, &programs)?;
        fs::copy(binaries.join("sim"), program).map_err(|error| failed(program, error))?;
        write(&self.folder.join(BUILT_FOR), &program.to_string_lossy())?;
        Ok(Sample {
            commit,
            choice: choice.clone(),
            population,
            mutants: sites.into_iter().map(Mutant::new).collect(),
            tests,
            marks,
            ..Sample::default()
        })
    }

    /// The copy, if it still has the tests of the sample whose simulator is `program`.
    pub(crate) fn tree_for(&self, program: &Path) -> Result<PathBuf, String> {
        if read(&self.folder.join(BUILT_FOR)).is_ok_and(|name| Path::new(&name) == program) {
            return Ok(self.tree());
        }
        Err("the test programs of this sample are gone; go on with --tests 0s, or delete its folder".to_owned())
    }

    fn tree(&self) -> PathBuf {
        self.folder.join("tree")
    }

    /// Reads the sources and not the copy: a file there that keeps its mutants is not built again.
    fn list_sites(&self) -> Result<Vec<Site>, String> {
        let mut command = self.cargo("run");
        command
            .arg("--package=milena-mutations")
            .current_dir(&self.root);
        read_sites(&run(&mut command, "listing the sites")?)
    }

    /// Makes the copy equal to the sources with the switch and `sites`.
    fn plant(&self, sites: &[Site]) -> Result<(), String> {
        let mut by_file: BTreeMap<&str, Vec<&Site>> = BTreeMap::new();
        for site in sites {
            by_file.entry(&site.file).or_default().push(site);
        }

        let mut changes = BTreeMap::new();
        for (file, sites) in by_file {
            let rewritten = rewrite(&read(&self.root.join(file))?, &sites)?;
            changes.insert(file.to_owned(), rewritten);
        }

        add_switch(&self.root, &mut changes)?;
        copy_with_changes(&self.root, &self.tree(), &changes)
    }

    /// Builds both programs as their aliases for cargo do, and the tests of the crates in `homes`.
    fn build(
        &self,
        profile: &str,
        sites: &[Site],
        homes: &BTreeSet<String>,
    ) -> Result<Built, String> {
        let mut binary = self.cargo("build");
        binary.args([
            "--package=milena",
            "--no-default-features",
            "--features=console,shared-build",
        ]);
        let mut simulator = self.cargo("build");
        simulator.args(["--package=milena-sim", "--bin=sim", "--test=suite"]);
        let mut tests = self.cargo("build");
        tests.arg("--tests");
        for package in homes.iter().filter_map(|home| package_of(home)) {
            tests.args(["--package", &package]);
        }

        let mut programs = Vec::new();
        for mut command in [binary, simulator, tests] {
            command.args(["--profile", profile]);
            match self.compile(command, sites)? {
                Built::Whole(more) => programs.extend(more),
                rejected @ Built::Rejected(_) => return Ok(rejected),
            }
        }
        Ok(Built::Whole(programs))
    }

    fn compile(&self, mut command: Command, sites: &[Site]) -> Result<Built, String> {
        let output = command
            .args(["--keep-going", "--message-format=json"])
            .output()
            .map_err(|error| format!("cargo: {error}"))?;

        let mut programs = Vec::new();
        let mut rejected = BTreeSet::new();
        let mut errors = String::from_utf8_lossy(&output.stderr).into_owned();
        for line in String::from_utf8_lossy(&output.stdout).lines() {
            let event: Value = serde_json::from_str(line).unwrap_or_default();
            let message = &event["message"];
            if message["level"] == "error" {
                rejected.extend(blame(message, sites));
                errors.push_str(message["rendered"].as_str().unwrap_or_default());
            } else if event["profile"]["test"] == true {
                let program = self.test_program(&event);
                programs.push(
                    program
                        .ok_or_else(|| format!("cargo built a test outside the copy: {line}"))?,
                );
            }
        }

        if output.status.success() {
            Ok(Built::Whole(programs))
        } else if rejected.is_empty() {
            Err(format!("the copy does not compile:\n{errors}"))
        } else {
            Ok(Built::Rejected(rejected))
        }
    }

    fn test_program(&self, artifact: &Value) -> Option<TestProgram> {
        let manifest = Path::new(artifact["manifest_path"].as_str()?);
        let home = manifest.parent()?.strip_prefix(self.tree()).ok()?;
        Some(TestProgram {
            home: home.to_str()?.to_owned(),
            file: artifact["executable"].as_str()?.to_owned(),
        })
    }

    fn cargo(&self, verb: &str) -> Command {
        let mut command = cargo_in(&self.folder);
        command
            .args([verb, "--quiet", &format!("--jobs={}", self.jobs)])
            .stdin(Stdio::null());
        command
    }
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
            if site.lines().contains(&line) {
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
