//! Shrinks a failure that a planted bug causes, and saves the plan beside the bug's patch.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::copy::{read, run};
use super::{Build, PlantedBug, shrunk_file};
use crate::campaign::{Report, Request};
use crate::plan_file::SavedPlan;

impl Build {
    /// Shrinks `failure` as `sim shrink` does with `bug` on, and with the check `only` if one is
    /// given. Saves the plan as the bug's [`shrunk_file`], unless it fails without the bug too.
    pub fn shrink(
        &self,
        bug: &PlantedBug,
        failure: &Report,
        only: Option<&str>,
        jobs: usize,
    ) -> Result<SavedPlan, String> {
        let found = failure
            .kept(&self.commit)
            .ok_or("the run has no failed plan")?;
        let folder = self.folder().join("found");
        let large = folder.join(format!("{}.plan", bug.id));
        let small = folder.join(format!("{}.shrunk.plan", bug.id));
        fs::create_dir_all(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
        write(&large, &found.to_string())?;

        let mut command = Command::new(self.simulator(bug)?);
        command.arg("shrink").arg(&large).arg("--to").arg(&small);
        command.arg(format!("--jobs={jobs}"));
        command.args(only.and_then(only_option));
        run(&mut command, "shrinking")?;

        let shrunk = read_plan(&small)?;
        let mut searcher = self.searcher(bug, 1)?;
        if !searcher.passes_without_bug(Request::of_plan(&shrunk.plan))? {
            return Err(format!("{} fails without the bug too", small.display()));
        }

        let text = format!("# cargo sim museum {} --replay\n{shrunk}", bug.id);
        write(&shrunk_file(&self.root, bug), &text)?;
        Ok(shrunk)
    }
}

/// The option that checks `rule` alone. There is none for a failure that no oracle reports, such as
/// a panic.
pub(crate) fn only_option(rule: &str) -> Option<String> {
    let is_oracle = crate::oracle::promises().any(|(id, _)| id == rule);
    is_oracle.then(|| format!("--only={rule}"))
}

pub(crate) fn read_plan(file: &Path) -> Result<SavedPlan, String> {
    let parsed = read(file)?.parse();
    parsed.map_err(|error| format!("{}: {error}", file.display()))
}

fn write(file: &Path, text: &str) -> Result<(), String> {
    fs::write(file, text).map_err(|error| format!("{}: {error}", file.display()))
}
