//! Saves a failure as a file: the plan, preceded by the message of the check, the seed, the commit
//! and the command that replays it.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::Report;
use crate::draw::Focus;
use crate::plan::Plan;

/// Where failures are saved, under the repository.
const FAILURES: &str = "target/sim/failures";

/// The text of the file; `None` if the run did not fail.
pub fn failure_file(report: &Report, commit: &str) -> Option<String> {
    let broken = report.broken.as_ref()?;
    let kept = report.kept(commit)?;
    let message = broken.message.replace('\n', "\n# ");
    let name = name(report)?;

    // The file may be passed on, so it names the program without the folder that it has here.
    let program = crate::checkout::program();
    let sim = program.rsplit('/').next().unwrap_or_default();
    Some(format!(
        "# {message}\n# {sim} replay {FAILURES}/{name}\n{kept}"
    ))
}

fn name(report: &Report) -> Option<String> {
    let broken = report.broken.as_ref()?;
    let rule = &broken.rule;
    let seed = report.seed;
    if let Ok(plan) = broken.plan.parse::<Plan>()
        && let Some(drill) = plan.drill()
    {
        return Some(format!("{rule}-{}-{seed}.plan", drill.kind));
    }

    match report.focus {
        Focus::Unfocused => Some(format!("{rule}-{seed}.plan")),
        focus => Some(format!("{rule}-{focus}-{seed}.plan")),
    }
}

/// Saves the failure under `root` and returns its path.
pub fn save_failure(root: &Path, report: &Report, commit: &str) -> io::Result<PathBuf> {
    let nothing = || io::Error::other("a run that did not fail, or has no plan");
    let text = failure_file(report, commit).ok_or_else(nothing)?;
    let name = name(report).ok_or_else(nothing)?;

    let folder = root.join(FAILURES);
    fs::create_dir_all(&folder)?;
    fs::write(folder.join(&name), text)?;
    Ok(Path::new(FAILURES).join(name))
}
