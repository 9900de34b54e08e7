//! `sim shrink`: reduces a failing plan and writes the result beside it.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use serde_json::json;

use super::drawing::Drawing;
use super::input::{Input, read_text};
use super::output::ProgressBar;
use super::{Problem, commit, jobs};
use crate::campaign::{DOUBLE_RUN, Pool};
use crate::plan_file::SavedPlan;
use crate::shrink::{Limits, Options, Shrunk, Size, shrink_with};

/// Make a failing plan small
#[derive(Args)]
#[command(after_help = "\
Examples:
  cargo sim shrink target/sim/failures/panic-42.plan            writes panic-42.shrunk.plan \
beside it
  cargo sim shrink x.plan --to scenarios/found/what-it-was.plan --seconds 600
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
    /// Start no run after this many seconds.
    #[arg(long, default_value_t = 120)]
    seconds: u64,
    /// Accept any failure of the same rule, even with another message.
    #[arg(long)]
    any_message: bool,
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

    // Minutes of work would be lost if the result could not be saved.
    let folder = shrink.to.as_deref().and_then(Path::parent);
    if let Some(folder) = folder.filter(|folder| !folder.as_os_str().is_empty() && !folder.is_dir())
    {
        return Err(format!("{}: there is no such folder", folder.display()).into());
    }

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
    let progress = ProgressBar::of_seconds(shrink.seconds, shrink.json);
    let twice = kept
        .broke
        .as_ref()
        .is_some_and(|broke| broke.rule == DOUBLE_RUN);
    let limits = Limits {
        runs: shrink.runs,
        only: shrink.only.clone(),
        twice,
    };

    let options = Options {
        time: Some(Duration::from_secs(shrink.seconds)),
        any_message: shrink.any_message,
    };

    let mut shown = Size::of(&kept.plan);
    progress.note(format!(
        "shrinking {shown}, for at most {} s",
        shrink.seconds
    ));
    let shrunk = shrink_with(&mut pool, &kept.plan, None, &limits, &options, |step| {
        let size = Size::of(step.plan);
        let seconds = progress.elapsed().as_secs();
        progress.at(seconds, format!("run {}: {}", step.runs, step.name));
        if size != shown {
            shown = size;
            progress.note(format!("{seconds:>4} s, run {:>4}: {size}", step.runs));
        }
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

    // The file may be passed on, so it does not name a folder of this machine.
    let name = path.file_name().unwrap_or_default().display();
    let origin = format!("{name}, which has {}", Size::of(&kept.plan));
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
    let before = Size::of(&kept.plan);
    let after = Size::of(&shrunk.plan);
    let broken = shrunk.report.broken.as_ref();
    let now = broken.map_or("", |broken| broken.fingerprint.as_str());

    if shrink.json {
        let summary = json!({
            "rule": broken.map(|broken| &broken.rule),
            "fingerprint": now,
            "before": lines(&kept.to_string()),
            "after": lines(text),
            "faults_before": before.faults,
            "faults_after": after.faults,
            "operations_before": before.operations,
            "operations_after": after.operations,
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
        && !shrink.any_message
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
    } else if shrunk.runs >= shrink.runs {
        "; the limit of runs was reached before everything was tried"
    } else {
        "; the time was up before everything was tried, so shrink the result again to go on"
    };
    say!(
        "from {before} to {after}, in {} runs, {:.1} s{rest}",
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
