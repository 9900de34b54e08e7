//! The one build that holds all planted bugs: the simulator, and the unit tests of changed crates.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::copy::{Changes, cargo_in, copy_with_changes, package_of, run, target_directory};
use super::switched::Switched;
use super::{PlantedBug, SWITCH, planted_bugs};
use crate::campaign::{Pool, Report, Request};

/// Where the museum is built, under cargo's target directory.
const FOLDER: &str = "museum";
/// The simulator, in that folder.
const PROGRAM: &str = "build/campaign/sim";
/// The crates that are built again after an edit of a check, a fault or a view. Only they are
/// compiled incrementally, since that makes a first build slower.
const EDITED_OFTEN: [&str; 5] = [
    "milena-sim",
    "milena-sim-app",
    "milena-sim-checks",
    "milena-sim-cluster",
    "milena-sim-sites",
];
/// The levels of optimisation of crates in which a seed spends little time, or none.
const OPTIMISED_LESS: [(&str, u8); 3] = [
    ("milena-sim", 1),
    ("milena-sim-serve", 0),
    ("milena-bench", 0),
];
/// How many seeds are compared with the sources, for each size of cluster.
const COMPARED: u64 = 5;

/// The simulator with all planted bugs. It is built when it is first needed, and only once.
pub struct Build {
    pub(super) root: PathBuf,
    pub(super) commit: String,
    /// A bug that takes the place of the one with its name.
    replacement: Option<PlantedBug>,
    /// The result of compiling: the bugs that were left out, each with the reason.
    compiled: OnceCell<Result<BTreeMap<String, String>, String>>,
}

impl Build {
    /// The build of the sources at `root`, which are at `commit`.
    pub fn new(root: &Path, commit: &str) -> Build {
        Build {
            root: root.to_owned(),
            commit: commit.to_owned(),
            replacement: None,
            compiled: OnceCell::new(),
        }
    }

    /// Like [`Build::new`], but takes the simulator as it was last built.
    pub fn existing(root: &Path, commit: &str) -> Build {
        Build {
            compiled: OnceCell::from(Ok(BTreeMap::new())),
            ..Build::new(root, commit)
        }
    }

    /// Like [`Build::new`], with `bug` as it is given, whatever its folder holds.
    pub(super) fn with(root: &Path, bug: &PlantedBug, commit: &str) -> Build {
        Build {
            replacement: Some(bug.clone()),
            ..Build::new(root, commit)
        }
    }

    /// The path of the simulator. It has no bug until [`SWITCH`] names one.
    pub fn program(&self) -> Result<PathBuf, String> {
        self.compiled()?;
        let program = self.folder().join(PROGRAM);
        if !program.is_file() {
            return Err("the museum was not built yet: cargo sim museum --build".to_owned());
        }
        Ok(program)
    }

    /// The path of a script that starts the simulator with `bug` switched on.
    pub fn simulator(&self, bug: &PlantedBug) -> Result<PathBuf, String> {
        self.program()?;
        if let Some(reason) = self.compiled()?.get(&bug.id) {
            return Err(reason.clone());
        }

        let folder = self.folder().join("with");
        let script = folder.join(&bug.id);
        let text = format!(
            "#!/bin/sh\nexport {SWITCH}=\"${{0##*/}}\"\nexec \"${{0%/*}}/../{PROGRAM}\" \"$@\"\n"
        );
        if !fs::read_to_string(&script).is_ok_and(|current| current == text) {
            fs::create_dir_all(&folder)
                .and_then(|()| fs::write(&script, text))
                .and_then(|()| fs::set_permissions(&script, Permissions::from_mode(0o755)))
                .map_err(|error| format!("{}: {error}", script.display()))?;
        }

        // An older build may lack the bug. Its workers would end, and that would count as a find.
        run(Command::new(&script).arg("worker"), "switching the bug on")?;
        Ok(script)
    }

    /// Writes the copy of the sources, and returns the command that compiles it.
    pub fn prepare(&self) -> Result<Command, String> {
        self.copy()?;
        Ok(self.compiler())
    }

    /// Checks that some seeds run as in this program while no bug is on. Returns how many.
    pub fn compare_with_sources(&self, jobs: usize) -> Result<usize, String> {
        let mut requests = Vec::new();
        for nodes in [1, 3] {
            requests.extend((0..COMPARED).map(|seed| Request {
                nodes,
                ..Request::of_seed(seed)
            }));
        }

        let hashes = |mut pool: Pool| {
            let mut hashes = vec![0; requests.len()];
            let take = |number: usize, report: Report| {
                hashes[number] = report.hash;
                true
            };
            let ran = pool.run(requests.iter().cloned(), take);
            ran.map(|()| hashes).map_err(|error| error.to_string())
        };
        let of_copy = hashes(Pool::of(&self.program()?, jobs))?;
        let of_sources = hashes(Pool::new(jobs).map_err(|error| error.to_string())?)?;

        for (number, Request { seed, nodes, .. }) in requests.iter().enumerate() {
            if of_copy[number] != of_sources[number] {
                return Err(format!(
                    "seed {seed} with --nodes {nodes} runs differently in the museum, although no \
                     bug is on"
                ));
            }
        }
        Ok(requests.len())
    }

    /// Runs the unit tests of the crates that `bug` changes, with the bug on. The inner error has
    /// their output: they find the bug. All bugs of a crate share one build of its tests.
    pub(super) fn unit_tests(&self, bug: &PlantedBug) -> Result<Result<(), String>, String> {
        let folders = bug.patch.folders();
        let packages = BTreeSet::from_iter(folders.into_iter().filter_map(package_of));

        let mut outcome = Ok(());
        for package in packages {
            let test = || {
                let mut command = self.cargo();
                command.args(["test", "--quiet", "--lib", "--package", &package]);
                command
            };
            run(test().arg("--no-run"), "building the unit tests")?;
            let tested = run(test().env(SWITCH, &bug.id), "the crate's unit tests");
            outcome = outcome.and(tested.map(drop));
        }
        Ok(outcome)
    }

    pub(super) fn folder(&self) -> PathBuf {
        target_directory(&self.root).join(FOLDER)
    }

    fn compiled(&self) -> Result<&BTreeMap<String, String>, String> {
        let compile = || {
            let refused = self.copy()?;
            // The first build takes many minutes, so cargo shows its progress.
            let mut compiler = self.compiler();
            run(compiler.stderr(Stdio::inherit()), "building the museum")?;
            Ok(refused)
        };
        let compiled = self.compiled.get_or_init(compile);
        compiled.as_ref().map_err(String::clone)
    }

    /// Makes the copy equal to the sources with all bugs. Returns the bugs that were left out.
    fn copy(&self) -> Result<BTreeMap<String, String>, String> {
        let mut bugs = planted_bugs(&self.root, &[])?;
        if let Some(replacement) = &self.replacement {
            bugs.retain(|bug| bug.id != replacement.id);
            bugs.push(replacement.clone());
            bugs.sort_by(|a, b| a.id.cmp(&b.id));
        }

        let Switched {
            mut changes,
            refused,
        } = Switched::of(&self.root, &bugs)?;

        // Cargo joins the settings of all folders above the copy. With its flags given twice, the
        // copy would share no third-party crate with the sources.
        let target = fs::canonicalize(target_directory(&self.root));
        if target.is_ok_and(|target| target.starts_with(&self.root)) {
            changes.insert(".cargo/config.toml".to_owned(), String::new());
        }

        copy_with_changes(&self.root, &self.folder().join("tree"), &changes)?;
        Ok(refused)
    }

    /// The command that compiles the simulator.
    fn compiler(&self) -> Command {
        let mut settings = Vec::new();
        for package in EDITED_OFTEN {
            settings.push(format!("{package}.incremental=true"));
            settings.push(format!("{package}.codegen-units=256"));
        }
        for (package, level) in OPTIMISED_LESS {
            settings.push(format!("{package}.opt-level={level}"));
        }

        let mut command = self.cargo();
        command.args([
            "build",
            "--profile=campaign",
            "--package=milena-sim",
            "--bin=sim",
        ]);
        for setting in settings {
            command.arg(format!("--config=profile.campaign.package.{setting}"));
        }
        command
    }

    /// Cargo in the copy.
    fn cargo(&self) -> Command {
        let mut command = cargo_in(&self.folder());

        // Third-party crates are built once for the sources and the copy.
        command.env("CARGO_BUILD_BUILD_DIR", target_directory(&self.root));

        // Cargo names what it builds of a workspace by the paths within it, so the next build of the
        // sources could use the copy's crates, with the bugs in them. A wrapper gives them other
        // names in every profile. `env` only starts the compiler.
        command.env("RUSTC_WORKSPACE_WRAPPER", "env");

        // The variable would override the profile for every crate.
        command.env_remove("CARGO_INCREMENTAL");
        command
    }
}

/// The simulator with `bug` switched on, built from the sources at `commit`.
pub fn simulator(root: &Path, bug: &PlantedBug, commit: &str) -> Result<PathBuf, String> {
    Build::with(root, bug, commit).simulator(bug)
}

/// A copy of the sources with the bugs in it.
pub struct PatchedCopy {
    root: PathBuf,
}

/// Plants `bug` in the copy, beside all other bugs.
pub fn plant(root: &Path, bug: &PlantedBug) -> Result<PatchedCopy, String> {
    match Build::with(root, bug, "").copy()?.remove(&bug.id) {
        Some(reason) => Err(reason),
        None => Ok(PatchedCopy {
            root: root.to_owned(),
        }),
    }
}

/// Removes all bugs from the copy.
pub fn remove(root: &Path) -> Result<(), String> {
    let tree = Build::new(root, "").folder().join("tree");
    copy_with_changes(root, &tree, &Changes::new())
}

impl PatchedCopy {
    /// Runs the unit tests of the changed crates. An error has their output: they find the bug.
    pub fn passes_unit_tests(&self, bug: &PlantedBug) -> Result<(), String> {
        Build::new(&self.root, "").unit_tests(bug)?
    }
}
