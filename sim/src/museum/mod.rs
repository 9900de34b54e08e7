//! Planted bugs: each is a patch that brings a known bug back, and the check that must find it.
//! All patches are applied to one copy of the sources, each behind a switch, and never to the sources.

mod build;
mod built_in;
pub(crate) mod copy;
mod families;
mod measure;
mod patch;
mod record;
pub(crate) mod scores;
mod search;
pub(crate) mod shrunk;
mod switched;
mod table;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use milena_sim_checks::lifetime;

pub use build::{Build, PatchedCopy, plant, remove, simulator};
pub use families::{FamilySet, measure_families};
pub use measure::{EXPLORED, Progress, explore, find, measure};
pub use patch::Patch;
pub use record::{FIRST_SEED, RANGES, Record, shrunk_file};
pub use search::TimedSearch;
pub use table::{PAGE, page};

use crate::campaign::{Report, Request, Settings};
use crate::draw::Focus;
use crate::oracle::direct::{OF_LIFETIMES, OF_PHASES};
use crate::plan::lifetime::LIFETIME;

/// The environment variable that names the bug that is on, in the simulator of a [`Build`].
pub const SWITCH: &str = "MILENA_BUG";

/// Where planted bugs are, under the repository.
const FOLDER: &str = "scenarios/museum";
/// Checks of the simulated world itself, beside the oracles.
const WORLD_CHECKS: [&str; 4] = ["panic", "deadlock", "time-limit", "spin"];
/// The most lines that a patch may change, so that it can be read at a glance.
const CHANGED_MAX: usize = 15;
/// The default length of a range of seeds.
const SEEDS: u64 = 100;

/// A planted bug.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PlantedBug {
    /// Its name, which is that of its folder.
    pub id: String,
    /// What it brings back.
    pub bug: String,
    /// Where the bug was: an issue, a commit.
    pub source: String,
    /// The check that must fail.
    pub check: String,
    /// Within how many seeds.
    pub seeds: u64,
    /// The size of the cluster.
    pub nodes: u16,
    /// The focus of the seeds that find it.
    pub focus: Focus,
    /// The patch.
    pub patch: Patch,
    /// The patch as it is written.
    pub patch_text: String,
    /// Sets of fault families that are enough to find it, and of which none can be left out.
    pub families: Vec<Vec<String>>,
}

impl PlantedBug {
    /// What `--focus` names to find it. Only lifetimes have the checks of lifetimes.
    pub(crate) fn subject(&self) -> &'static str {
        if OF_LIFETIMES.iter().any(|rule| rule.id == self.check) {
            LIFETIME
        } else {
            self.focus.name()
        }
    }

    /// The run of `seed` as the search for this bug draws it.
    fn request(&self, seed: u64) -> Request {
        if self.subject() == LIFETIME {
            return Request::of_plan(&lifetime::draw(seed, self.nodes));
        }

        Request {
            nodes: self.nodes,
            focus: Some(self.focus),
            ..Request::of_seed(seed)
        }
    }

    /// Whether the run of `report` failed this bug's check.
    fn is_found_by(&self, report: &Report) -> bool {
        report
            .broken
            .as_ref()
            .is_some_and(|broken| broken.rule == self.check)
    }
}

/// The planted bugs under `root` with the names `ids`, or all of them; sorted by name.
pub fn planted_bugs(root: &Path, ids: &[String]) -> Result<Vec<PlantedBug>, String> {
    let folder = root.join(FOLDER);
    let entries =
        fs::read_dir(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;

    let mut bugs = Vec::new();
    for entry in entries.flatten() {
        let id = entry.file_name().to_string_lossy().into_owned();
        let is_wanted = ids.is_empty() || ids.contains(&id);
        if is_wanted && entry.path().join("bug.toml").is_file() {
            let bug =
                read(&entry.path(), &id).map_err(|error| format!("planted bug {id}: {error}"))?;
            bugs.push(bug);
        }
    }
    bugs.sort_by(|a, b| a.id.cmp(&b.id));

    if let Some(missing) = ids.iter().find(|id| !bugs.iter().any(|bug| bug.id == **id)) {
        return Err(format!("no planted bug is called {missing}"));
    }

    Ok(bugs)
}

fn read(folder: &Path, id: &str) -> Result<PlantedBug, String> {
    let file =
        |name| fs::read_to_string(folder.join(name)).map_err(|error| format!("{name}: {error}"));
    let settings = Settings::read(&file("bug.toml")?)?;
    let text = |key| {
        settings
            .text("", key)
            .map(str::to_owned)
            .ok_or_else(|| format!("`{key}` is missing"))
    };

    let check = text("check")?;
    let rules = [crate::oracle::rules().as_slice(), OF_PHASES, OF_LIFETIMES].concat();
    let is_oracle = rules.iter().any(|rule| rule.id == check);
    if !is_oracle && !WORLD_CHECKS.contains(&check.as_str()) {
        return Err(format!("no check is called {check}"));
    }

    let focus = settings
        .text("", "focus")
        .map_or(Ok(Focus::Unfocused), str::parse)?;
    let patch_text = file("bug.patch")?;
    Ok(PlantedBug {
        id: id.to_owned(),
        bug: text("bug")?,
        source: text("source")?,
        check,
        seeds: settings.number("", "seeds").unwrap_or(SEEDS),
        nodes: settings
            .number("", "nodes")
            .map_or(Ok(focus.usual_nodes()), u16::try_from)
            .map_err(|_| "`nodes` is too large")?,
        focus,
        patch: Patch::read(&patch_text)?,
        patch_text,
        families: families::sets(settings.list("", "families"))?,
    })
}

/// Checks that the bug's patch still applies to the sources, and fits behind the switch. Then it
/// also applies together with all others, since each has its own copy of a function's body.
pub fn check(root: &Path, bug: &PlantedBug) -> Result<(), String> {
    switched::bodies_by_file(root, bug)?;

    let lines = bug.patch.changed_lines();
    if lines > CHANGED_MAX {
        return Err(format!(
            "the patch changes {lines} lines, more than {CHANGED_MAX}"
        ));
    }
    Ok(())
}

/// The bug that is on in this process. It is an error if [`SWITCH`] names one that this simulator
/// does not contain: seeds would pass, and seem to miss the bug.
pub fn switched_on() -> Result<Option<String>, String> {
    let value = std::env::var_os(SWITCH).unwrap_or_default();
    let name = value.to_string_lossy();
    if name.is_empty() {
        return Ok(None);
    }

    if !built_in::is_switched_on(&name) {
        return Err(format!(
            "{SWITCH} names `{name}`, but this simulator contains no such bug; \
             `cargo sim museum --build` builds one with all bugs of {FOLDER}"
        ));
    }
    Ok(Some(name.into_owned()))
}

/// The files that changed in the last commit or since.
pub fn changed_files(root: &Path) -> Result<BTreeSet<String>, String> {
    // the first commit has no parent
    let parent = git(root, &["rev-parse", "--verify", "--quiet", "HEAD~1"]);
    let since = if parent.is_ok() { "HEAD~1" } else { "HEAD" };
    let changed = git(root, &["diff", "--name-only", since])?;
    Ok(changed.lines().map(str::to_owned).collect())
}

/// The last commit that changed what a measurement depends on, with a `+` if there are changes
/// since. Records and pages are not part of it, since each measurement changes them.
pub fn sources(root: &Path) -> Result<String, String> {
    const SOURCES: [&str; 8] = [
        "--",
        "src",
        "sim",
        "Cargo.toml",
        "Cargo.lock",
        // these files change no run
        ":(exclude)sim/src/guarantees/page.rs",
        ":(exclude)sim/src/museum",
        ":(exclude)sim/src/command",
    ];

    let ask = |what: &[&str]| git(root, &[what, &SOURCES].concat());
    let commit = ask(&["log", "-1", "--format=%h", "--abbrev=12"])?;
    let is_changed = !ask(&["status", "--porcelain"])?.is_empty();
    let suffix = if is_changed { "+" } else { "" };
    Ok(format!("{}{suffix}", commit.trim()))
}

pub(crate) fn git(root: &Path, arguments: &[&str]) -> Result<String, String> {
    copy::run(Command::new("git").args(arguments).current_dir(root), "git")
}
