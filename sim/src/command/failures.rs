//! The failures of a campaign: saves each as a file, groups those of the same kind, and explains
//! the first.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::output::ProgressBar;
use super::program;
use crate::campaign::{FurtherFailure, Report, save_failure};
use crate::plan::Plan;
use crate::run::{How, execute};
use crate::view::{Explanation, MESSAGE_CHARS_MAX, Story, brief, promise_of};

/// The most events of a run that a campaign repeats to explain it. All of them are then in memory.
const EXPLAINED_EVENTS_MAX: u64 = 3_000_000;

/// A saved failure.
struct Failed {
    seed: u64,
    rule: String,
    fingerprint: String,
    message: String,
    further: Vec<FurtherFailure>,
    file: PathBuf,
    /// The text of its plan.
    plan: String,
    /// The number of events of its run.
    events: u64,
}

impl Failed {
    fn json(&self) -> Value {
        json!({
            "seed": self.seed,
            "rule": self.rule,
            "fingerprint": self.fingerprint,
            "message": self.message,
            "further": self.further,
            "plan": self.file,
        })
    }
}

/// The failures so far.
pub(super) struct Failures {
    root: PathBuf,
    commit: String,
    /// In the order of their seeds.
    all: Vec<Failed>,
    /// Why a failure could not be saved. The campaign ends then.
    problem: Option<io::Error>,
}

fn describe(failed: &Failed) -> String {
    let sim = program();
    let rules = Vec::from_iter(failed.further.iter().map(|further| further.rule.as_str()));
    let further = if rules.is_empty() {
        String::new()
    } else {
        format!("\n  and then {}", rules.join(", "))
    };
    format!(
        "seed {} broke {}: {}{further}\n  {sim} replay {}",
        failed.seed,
        failed.rule,
        brief(&failed.message, MESSAGE_CHARS_MAX),
        failed.file.display()
    )
}

/// Runs the plan of `failed` again with its events, and explains the failure with them. `None` if
/// it cannot be repeated in this process, as a run that hangs or needs all memory.
fn explain(failed: &Failed) -> Option<String> {
    let Failed {
        seed, rule, file, ..
    } = failed;
    let has_ended_itself = rule == "panic" || promise_of(rule).is_some();
    if !has_ended_itself || failed.events > EXPLAINED_EVENTS_MAX {
        return None;
    }

    // The campaign may have ignored other rules that are broken earlier.
    let how = How {
        only: Some(rule.clone()),
        record: true,
        log: Some(tracing::Level::TRACE),
    };
    let plan: Plan = failed.plan.parse().ok()?;
    let outcome = execute(plan, &how);
    let failure = outcome.result.failure.as_ref()?;
    let story = Story::of(&outcome.result.trace, Some(failure));

    let sim = program();
    let file = file.display();
    let only = if outcome.counts.passed_over.is_empty() || rule == "panic" {
        String::new()
    } else {
        format!(" --only {rule}")
    };
    Some(format!(
        "seed {seed} broke {rule}\n{story}{}\n  {sim} replay {file}{only}\n  {sim} shrink {file}",
        Explanation::without_events(failure).summary()
    ))
}

impl Failures {
    pub(super) fn new(root: &Path, commit: String) -> Failures {
        Failures {
            root: root.to_owned(),
            commit,
            all: Vec::new(),
            problem: None,
        }
    }

    /// Saves `report` if it failed, and says so at once. Returns whether the campaign can go on.
    pub(super) fn take_in(
        &mut self,
        report: &Report,
        further: &[FurtherFailure],
        progress: &ProgressBar,
    ) -> bool {
        let Some(broken) = &report.broken else {
            return true;
        };

        let saved = save_failure(&self.root, report, &self.commit);
        let Ok(file) = saved.map_err(|error| self.problem = Some(error)) else {
            return false;
        };
        let failed = Failed {
            seed: report.seed,
            rule: broken.rule.clone(),
            fingerprint: broken.fingerprint.clone(),
            message: broken.message.clone(),
            further: further.to_vec(),
            file,
            plan: broken.plan.clone(),
            events: report.events,
        };
        progress.note(describe(&failed));

        let place = self.all.partition_point(|other| other.seed < failed.seed);
        self.all.insert(place, failed);
        true
    }

    pub(super) fn check_saved(&self) -> Result<(), String> {
        match &self.problem {
            Some(error) => Err(format!("a failure cannot be saved: {error}")),
            None => Ok(()),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Prints each failure with the command that replays it, and then explains the first.
    pub(super) fn print(&self) {
        for failed in &self.all {
            say!("{}", describe(failed));
        }
        self.explain_first();
    }

    /// Prints the failure of the lowest seed with the events that led to it.
    pub(super) fn explain_first(&self) {
        if let Some(explanation) = self.all.first().and_then(explain) {
            say!("\n{explanation}\n");
        }
    }

    /// Lines with each kind of failure once, the most frequent first.
    pub(super) fn by_fingerprint(&self) -> Vec<String> {
        let mut kinds: BTreeMap<&str, Vec<&Failed>> = BTreeMap::new();
        for failed in &self.all {
            kinds.entry(&failed.fingerprint).or_default().push(failed);
        }
        let mut kinds: Vec<_> = kinds.into_values().collect();
        kinds.sort_by_key(|kind| std::cmp::Reverse(kind.len()));

        let sim = program();
        let mut lines = Vec::new();
        for kind in kinds {
            let Failed {
                seed,
                rule,
                fingerprint,
                message,
                file,
                ..
            } = kind[0];
            let message = brief(message, MESSAGE_CHARS_MAX);

            lines.push(format!(
                "{:>5} times {rule}/{fingerprint}, first by seed {seed}: {message}",
                kind.len()
            ));
            lines.push(format!("      {sim} replay {}", file.display()));
            lines.push(format!("      {sim} shrink {}", file.display()));
        }
        lines
    }

    pub(super) fn json(&self) -> Value {
        self.all.iter().map(Failed::json).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::Duration;

    use milena_world::{Failure, RunResult};

    use super::*;
    use crate::oracle::Counts;
    use crate::plan::Plan;
    use crate::run::Outcome;

    const AT: Duration = Duration::from_millis(1_250);

    /// The report of a small plan whose run ended with `failure`. Its hash is fixed, so that no
    /// change of the world changes the snapshots.
    fn report(seed: u64, failure: Option<Failure>) -> Report {
        let text = format!(
            "milena-plan form=2\nworld seed={seed}\ntopic\nproducer records=3\n\
             fault at_us=900 kind=power down_us=5000"
        );
        let plan: Plan = text.parse().unwrap();
        let empty = milena_world::run(seed, AT, |_| async {});
        let result = RunResult {
            failure,
            hash: 0xfeed,
            ..empty
        };

        Report::of(
            &Outcome {
                plan,
                result,
                counts: Counts::default(),
            },
            true,
        )
    }

    fn lost(offset: i64) -> Option<Failure> {
        let message =
            format!("the record at offset {offset} of t0-0 is missing\nit was acknowledged");
        Some(Failure::Oracle {
            oracle: "acknowledged-lost",
            message,
            at: AT,
        })
    }

    #[test]
    fn what_a_user_sees_of_failing_seeds() {
        let root = std::env::temp_dir().join(format!("milena-failures-{}", std::process::id()));
        let panic = Failure::Panic {
            node: "n1".to_owned(),
            task: "committer",
            message: "a gap".to_owned(),
            at: AT,
        };
        let further = ["repeatable-read", "liveness"].map(|rule| FurtherFailure {
            rule: rule.to_owned(),
            message: format!("{rule} broken at 2s"),
        });
        let reports = [
            report(42, lost(17)),
            report(3, Some(panic)),
            report(5, None),
            report(9, lost(2)),
            report(50, Some(Failure::Deadlock { since: AT })),
        ];

        let mut failures = Failures::new(&root, "0123456789ab".to_owned());
        for report in &reports {
            let further = if report.seed == 42 { &further[..] } else { &[] };
            assert!(failures.take_in(report, further, &ProgressBar::new(1, "seeds", true)));
        }
        let saved =
            fs::read_to_string(root.join("target/sim/failures/acknowledged-lost-42.plan")).unwrap();
        fs::remove_dir_all(&root).unwrap();

        let of_run: Vec<String> = failures.all.iter().map(describe).collect();
        insta::assert_snapshot!("run", of_run.join("\n"));
        insta::assert_snapshot!("hunt", failures.by_fingerprint().join("\n"));
        insta::assert_snapshot!("json", format!("{:#}", failures.json()));
        insta::assert_snapshot!("saved_plan", saved);
    }
}
