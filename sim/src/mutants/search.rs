//! Spends a budget of CPU time on seeds: first on the survey, then on trials of the mutants.
//!
//! A run is deterministic, so a trial repeats its run of the survey until the mutant first makes a
//! difference. A seed in which it makes none cannot find it, and is never tried.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use super::failed;
use super::jobs::{Work, differences, switched};
use super::report::Equivalents;
use super::sample::{Failure, Mutant, PROGRAM, Run, Sample, Seed};
use crate::campaign::{Report, Request, run_alone};
use crate::draw::Focus;

/// The survey gets one in this many parts of the budget, and what the trials leave over.
const BUDGET_PARTS: u64 = 3;
/// The distance between the first seeds of two samples.
const SEED_DISTANCE: u64 = 100_000_000;
/// The CPU time after which a run of the survey counts as endless.
const SURVEY_LIMIT: Duration = Duration::from_secs(120);
/// A trial counts as endless after this multiple of its time in the survey, plus the margin.
const SLOWDOWN_MAX: u64 = 5;
const SLOWDOWN_MARGIN_MS: u64 = 15_000;

/// A run to be made.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Job {
    pub seed: Seed,
    /// The id of the mutant that is on. The survey has none.
    pub mutant: Option<String>,
    pub cpu_limit: Duration,
}

/// The result of a job.
pub(super) struct Done {
    pub report: Report,
    pub cpu: Duration,
    /// What the switch has logged: lines with an id and a growing count of differences.
    pub log: String,
}

pub(crate) struct Search<'a> {
    /// The folder of the sample.
    pub folder: &'a Path,
    /// The CPU time of all runs of the sample, including those of earlier calls.
    pub budget: Duration,
    pub jobs: usize,
    pub equivalents: &'a Equivalents,
}

impl Search<'_> {
    /// Runs until the budget is spent or all mutants are found. Calls `save` after each run.
    pub(crate) fn run(
        &self,
        sample: &mut Sample,
        save: impl FnMut(&Sample) -> Result<(), String>,
    ) -> Result<(), String> {
        self.run_with(sample, self.jobs, &|job| execute(self.folder, job), save)
    }
}

impl Work for Search<'_> {
    type Job = Job;
    type Done = Done;

    fn next_job(&self, sample: &Sample, running: &[Job]) -> Option<Job> {
        let budget_ms = u64::try_from(self.budget.as_millis()).unwrap_or(u64::MAX);
        let mut open: Vec<&Mutant> = sample
            .mutants
            .iter()
            .filter(|mutant| sample.finding(mutant).is_none())
            .filter(|mutant| self.equivalents.reason(&mutant.site).is_none())
            .collect();
        if open.is_empty() || sample.cpu_ms() >= budget_ms {
            return None;
        }

        let survey_ms: u64 = sample.survey.values().map(|run| run.cpu_ms).sum();
        if survey_ms < budget_ms / BUDGET_PARTS {
            return next_of_survey(sample, running);
        }

        // Rounds: no mutant gets a further trial while another one has had fewer. Those that a test
        // has found take part too, for the share of seeds alone.
        open.retain(|mutant| {
            running
                .iter()
                .all(|job| job.mutant.as_ref() != Some(&mutant.site.id))
        });
        open.sort_by_key(|mutant| mutant.trials.len());
        let trial = open.iter().find_map(|mutant| next_trial(sample, mutant));
        trial.or_else(|| next_of_survey(sample, running))
    }

    fn record(sample: &mut Sample, job: &Job, done: Done) {
        let run = Run {
            seed: job.seed,
            cpu_ms: done.cpu.as_millis() as u64,
            hash: done.report.hash,
            failure: done.report.broken.map(|broken| Failure {
                check: broken.rule,
                fingerprint: broken.fingerprint,
                message: broken.message,
            }),
        };

        if let Some(id) = &job.mutant {
            sample.mutant(id).trials.push(run);
            return;
        }

        let marks = done
            .report
            .sums
            .keys()
            .filter_map(|name| name.strip_prefix("mark: "));
        sample.reached_marks.extend(marks.map(str::to_owned));

        // A seed that fails anyway says nothing about a mutant.
        if run.failure.is_none() {
            for mutant in &mut sample.mutants {
                if let Some(count) = differences(&done.log, &mutant.site.id) {
                    mutant.differences.insert(job.seed.number, count);
                }
            }
        }
        sample.survey.insert(job.seed.number, run);
    }
}

/// The focuses take turns. In every other turn, those that usually have one node get three.
fn next_of_survey(sample: &Sample, running: &[Job]) -> Option<Job> {
    let first = sample.choice.seed * SEED_DISTANCE;
    let number = (first..first + SEED_DISTANCE).find(|number| {
        !sample.survey.contains_key(number) && running.iter().all(|job| job.seed.number != *number)
    })?;

    let index = (number - first) as usize;
    let focus = Focus::ALL[index % Focus::ALL.len()];
    let turn = index / Focus::ALL.len();
    let least_nodes = if turn.is_multiple_of(2) { 3 } else { 1 };
    let nodes = focus.usual_nodes().max(least_nodes);

    Some(Job {
        seed: Seed {
            number,
            focus,
            nodes,
        },
        mutant: None,
        cpu_limit: SURVEY_LIMIT,
    })
}

/// The most promising seed that `mutant` has not run yet.
fn next_trial(sample: &Sample, mutant: &Mutant) -> Option<Job> {
    let tried = || mutant.trials.iter().map(|trial| trial.seed);

    let mut candidates = Vec::new();
    for (number, differences) in &mutant.differences {
        let run = &sample.survey[number];
        if *differences == 0 || tried().any(|seed| seed == run.seed) {
            continue;
        }

        // More differences help, but less and less. Seeds like those that missed are likely to miss
        // again. The added second keeps the shortest runs, which have few faults, from always winning.
        let same_focus = tried().filter(|seed| seed.focus == run.seed.focus).count();
        let same_size = tried().filter(|seed| seed.nodes == run.seed.nodes).count();
        let chance = (*differences as f64).sqrt() / ((1 + same_focus) * (1 + same_size)) as f64;
        candidates.push((chance / (run.cpu_ms + 1_000) as f64, run));
    }

    let (_, best) = candidates
        .into_iter()
        .max_by(|(left, _), (right, _)| left.total_cmp(right))?;
    Some(Job {
        seed: best.seed,
        mutant: Some(mutant.site.id.clone()),
        cpu_limit: trial_limit(best.cpu_ms),
    })
}

/// The CPU time after which a trial counts as endless.
pub(super) fn trial_limit(survey_ms: u64) -> Duration {
    Duration::from_millis(survey_ms * SLOWDOWN_MAX + SLOWDOWN_MARGIN_MS)
}

/// Runs `job` with the simulator in `folder`.
fn execute(folder: &Path, job: &Job) -> Result<Done, String> {
    let program = folder.join(PROGRAM);
    let log_file = folder.join(format!("sites-{}.log", job.seed.number));
    let request = Request {
        nodes: job.seed.nodes,
        focus: Some(job.seed.focus),
        ..Request::of_seed(job.seed.number)
    };

    let run = |command| {
        run_alone(command, &request, job.cpu_limit).map_err(|error| failed(&program, error))
    };
    let ((report, cpu), log) = switched(
        Command::new(&program),
        job.mutant.as_deref(),
        &log_file,
        run,
    )?;
    Ok(Done { report, cpu, log })
}
