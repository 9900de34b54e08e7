//! `sim shrink`: reduces a failing plan and writes the result beside it.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;

use super::drawing::Drawing;
use super::input::{Input, read_text};
use super::output::ProgressBar;
use super::{Problem, commit, jobs};
use crate::campaign::{DOUBLE_RUN, Pool};
use crate::plan_file::SavedPlan;
use crate::shrink::{Limits, Shrunk, shrink as shrink_plan};

/// Make a failing plan small
#[derive(Args)]
#[command(after_help = "\
Examples:
  cargo sim shrink target/sim/failures/panic-42.plan            writes panic-42.shrunk.plan \
beside it
  cargo sim shrink x.plan --to scenarios/found/what-it-was.plan --runs 500
  cargo sim shrink --seed 42 --focus groups                     writes seed-42.shrunk.plan")]
pub(super) struct Shrink {
    /// A plan that fails, or the number of a seed.
    #[arg(required_unless_present = "seed", conflicts_with_all = ["seed", "nodes", "focus"])]
    file: Option<PathBuf>,
    /// Draw the plan of this seed instead.
    #[arg(long)]
    seed: Option<u64>,
    #[command(flatten)]
    drawing: Drawing,
    /// Where to write the small plan; beside the file if not given.
    #[arg(long, value_name = "FILE")]
    to: Option<PathBuf>,
    /// Stop after this many runs.
    #[arg(long, default_value_t = 3_000)]
    runs: u64,
    /// Check this rule only.
    #[arg(long, value_name = "ORACLE")]
    only: Option<String>,
    /// How many runs at a time [default: the number of cores]
    #[arg(long)]
    jobs: Option<usize>,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

pub(super) fn shrink(shrink: &Shrink) -> Result<bool, Problem> {
    super::run::check_rule(shrink.only.as_deref())?;
    let missing = shrink.file.as_ref().filter(|file| !file.is_file());
    let number = missing.and_then(|file| file.to_str()?.parse().ok());
    let (kept, path) = match (&shrink.file, number) {
        (Some(file), None) => (read_kept(file)?, file.clone()),
        _ => {
            let seed = number.or(shrink.seed).unwrap_or_default();
            let plan = shrink.drawing.request(seed).to_plan()?;
            (
                SavedPlan { plan, broke: None },
                format!("seed-{seed}").into(),
            )
        }
    };

    let mut pool = Pool::new(jobs(shrink.jobs))?;
    let progress = ProgressBar::new(shrink.runs, "runs at most", shrink.json);
    let twice = kept
        .broke
        .as_ref()
        .is_some_and(|broke| broke.rule == DOUBLE_RUN);
    let limits = Limits {
        runs: shrink.runs,
        only: shrink.only.clone(),
        twice,
    };

    let shrunk = shrink_plan(&mut pool, &kept.plan, None, &limits, |step| {
        let lines = lines(&step.plan.to_string());
        progress.at(step.runs, format!("{lines} lines; {}", step.name));
    })?;
    progress.clear();

    let file = path.display();
    let Some(shrunk) = shrunk else {
        return Err(format!("{file} does not fail on this build").into());
    };

    let to = shrink
        .to
        .clone()
        .unwrap_or_else(|| path.with_extension("shrunk.plan"));
    let origin = format!("{file}, {} lines", lines(&kept.to_string()));
    let text = shrunk_file(&shrunk, &origin)?;
    fs::write(&to, &text).map_err(|error| format!("{}: {error}", to.display()))?;
    print_result(shrink, &kept, &shrunk, &text, &to);
    Ok(true)
}

/// Reads a saved plan. The error names the line.
pub(super) fn read_kept(file: &Path) -> Result<SavedPlan, Problem> {
    match Input::parse(file, &read_text(file)?)? {
        Input::Plan(saved) => Ok(*saved),
        Input::Scenario(_) => Err(format!("{} is a scenario, not a plan", file.display()).into()),
    }
}

/// The number of lines without comments.
pub(super) fn lines(text: &str) -> usize {
    text.lines()
        .filter(|line| !line.starts_with('#') && !line.trim().is_empty())
        .count()
}

/// The text of a small plan that was shrunk from `from`.
pub(super) fn shrunk_file(shrunk: &Shrunk, from: &str) -> Result<String, Problem> {
    let (Some(kept), Some(broken)) = (shrunk.report.kept(&commit()), &shrunk.report.broken) else {
        return Err("the report has no failure".into());
    };

    let runs = shrunk.runs;
    let seconds = shrunk.elapsed.as_secs_f64();
    let message = broken.message.replace('\n', "\n# ");
    Ok(format!(
        "# {message}\n# shrunk from {from}, in {runs} runs, {seconds:.1} s\n{kept}"
    ))
}

fn print_result(shrink: &Shrink, kept: &SavedPlan, shrunk: &Shrunk, text: &str, to: &Path) {
    let before = lines(&kept.to_string());
    let after = lines(text);
    let broken = shrunk.report.broken.as_ref();
    let now = broken.map_or("", |broken| broken.fingerprint.as_str());

    if shrink.json {
        let summary = json!({
            "rule": broken.map(|broken| &broken.rule),
            "fingerprint": now,
            "before": before,
            "after": after,
            "runs": shrunk.runs,
            "seconds": shrunk.elapsed.as_secs_f64(),
            "finished": shrunk.finished,
            "plan": to,
        });
        say!("{summary}");
        return;
    }

    print!("{text}");
    if let Some(broke) = &kept.broke
        && broke.fingerprint != now
    {
        let rule = &broke.rule;
        let was = &broke.fingerprint;
        say!(
            "it was saved as {rule}/{was} at commit {}, and fails in another way now",
            broke.commit
        );
    }

    let rest = if shrunk.finished {
        ""
    } else {
        "; the limit of runs was reached before everything was tried"
    };
    say!(
        "{before} lines to {after}, {} runs, {:.1} s{rest}",
        shrunk.runs,
        shrunk.elapsed.as_secs_f64()
    );

    let only = shrink
        .only
        .as_ref()
        .map(|rule| format!(" --only {rule}"))
        .unwrap_or_default();
    say!("  {} replay {}{only}", super::program(), to.display());
}
