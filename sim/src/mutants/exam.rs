//! Lets the mutants of a sample meet the tests, stage by stage, until one fails.
//!
//! A stage first surveys its tests without a mutant. Each mutant then runs only tests in which it
//! would have made a difference.

use std::fs;
use std::path::Path;
use std::time::Duration;

use super::catalogue::{Outcome, Stage, Test, measure};
use super::failed;
use super::jobs::{Work, differences, switched};
use super::sample::{Mutant, Sample};
use super::search::trial_limit;

/// The CPU time after which a test counts as endless in the survey.
const SURVEY_LIMIT: Duration = Duration::from_secs(600);

#[derive(Clone, PartialEq, Debug)]
pub(super) struct Job {
    /// The position of the test in the sample.
    pub index: usize,
    pub test: Test,
    /// The id of the mutant that is on. The survey has none.
    pub mutant: Option<String>,
}

pub(crate) struct Exam {
    /// A mutant starts no further test of a stage once it has spent this CPU time there.
    pub budget: Duration,
}

impl Exam {
    pub(crate) fn is_over(&self, sample: &Sample) -> bool {
        self.next_job(sample, &[]).is_none()
    }

    /// Runs the tests in the copy at `tree`. The output of those that fail stays in `folder`.
    pub(crate) fn run(
        &self,
        sample: &mut Sample,
        tree: &Path,
        folder: &Path,
        jobs: usize,
        save: impl FnMut(&Sample) -> Result<(), String>,
    ) -> Result<(), String> {
        self.run_with(sample, jobs, &|job| execute(tree, folder, job), save)
    }

    /// The most promising test of `stage` that `mutant` has not run yet.
    fn next_trial(&self, sample: &Sample, mutant: &Mutant, stage: Stage) -> Option<usize> {
        let mut spent = Duration::ZERO;
        let mut candidates = Vec::new();
        for (index, differences) in &mutant.test_differences {
            let test = &sample.tests[*index];
            if *differences == 0 || test.stage(&mutant.site) != stage {
                continue;
            }

            if let Some(trial) = mutant.test_trials.get(index) {
                spent += Duration::from_millis(trial.cpu_ms);
            } else {
                let cost = test
                    .survey
                    .expect("a survey counted the differences")
                    .cpu_ms;
                candidates.push(((*differences as f64).sqrt() / cost as f64, *index));
            }
        }

        let (_, best) = candidates
            .into_iter()
            .max_by(|(left, _), (right, _)| left.total_cmp(right))?;
        (spent < self.budget).then_some(best)
    }
}

impl Work for Exam {
    type Job = Job;
    /// With the log of the switch.
    type Done = (Outcome, String);

    fn next_job(&self, sample: &Sample, running: &[Job]) -> Option<Job> {
        if self.budget.is_zero() {
            return None;
        }

        let open: Vec<&Mutant> = sample
            .mutants
            .iter()
            .filter(|mutant| mutant.failed_test().is_none())
            .collect();
        let job = |index: usize, mutant: Option<&Mutant>| Job {
            index,
            test: sample.tests[index].clone(),
            mutant: mutant.map(|mutant| mutant.site.id.clone()),
        };

        // A running job is still due, so the next step waits for it. That keeps the order of stages.
        for stage in Stage::TESTS {
            let is_needed = |test: &Test| {
                test.survey.is_none() && open.iter().any(|mutant| test.stage(&mutant.site) == stage)
            };
            let mut surveys = (0..sample.tests.len())
                .filter(|index| is_needed(&sample.tests[*index]))
                .map(|index| job(index, None))
                .peekable();
            if surveys.peek().is_some() {
                return surveys.find(|job| !running.contains(job));
            }

            let mut trials = open
                .iter()
                .filter_map(|mutant| {
                    Some(job(self.next_trial(sample, mutant, stage)?, Some(mutant)))
                })
                .peekable();
            if trials.peek().is_some() {
                return trials.find(|job| !running.contains(job));
            }
        }
        None
    }

    fn record(sample: &mut Sample, job: &Job, (outcome, log): Self::Done) {
        if let Some(id) = &job.mutant {
            sample.mutant(id).test_trials.insert(job.index, outcome);
            return;
        }

        // A test that fails anyway says nothing about a mutant.
        if outcome.passed {
            for mutant in &mut sample.mutants {
                if let Some(count) = differences(&log, &mutant.site.id) {
                    mutant.test_differences.insert(job.index, count);
                }
            }
        }
        sample.tests[job.index].survey = Some(outcome);
    }
}

fn execute(tree: &Path, folder: &Path, job: &Job) -> Result<(Outcome, String), String> {
    let mutant = job.mutant.as_deref();
    let name = format!("{}-test-{}", mutant.unwrap_or("survey"), job.index);
    let output = folder.join(format!("{name}.txt"));
    let log_file = folder.join(format!("{name}.log"));
    let cpu_limit = match job.test.survey {
        Some(survey) => trial_limit(survey.cpu_ms),
        None => SURVEY_LIMIT,
    };

    let attempt = |mutant| {
        let run = |command| measure(command, &output).map_err(|error| failed(&output, error));
        switched(job.test.command(tree, cpu_limit), mutant, &log_file, run)
    };

    // A test may fail by chance, or because of the machine. So a failure must repeat, and it finds a
    // mutant only if the test passes without the mutant in between.
    let (first, first_log) = attempt(mutant)?;
    let (outcome, log) = if first.passed {
        (first, first_log)
    } else if mutant.is_none() || attempt(None)?.0.passed {
        attempt(mutant)?
    } else {
        let problem = format!("{} now fails without a mutant", job.test.title());
        return Err(failed(&output, problem));
    };

    if outcome.passed {
        fs::remove_file(&output).map_err(|error| failed(&output, error))?;
    }
    Ok((outcome, log))
}
