//! Runs the jobs of a sample side by side. Each result may change which job comes next.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::mpsc;
use std::thread;

use super::sample::Sample;
use super::{failed, read, write};

/// One way to try the mutants of a sample.
pub(super) trait Work {
    type Job: Clone + PartialEq + Send;
    type Done: Send;

    /// A job that can start beside those that are `running`.
    fn next_job(&self, sample: &Sample, running: &[Self::Job]) -> Option<Self::Job>;

    fn record(sample: &mut Sample, job: &Self::Job, done: Self::Done);

    /// Runs up to `jobs` at a time until none is left, and calls `save` after each.
    fn run_with(
        &self,
        sample: &mut Sample,
        jobs: usize,
        execute: &(impl Fn(&Self::Job) -> Result<Self::Done, String> + Sync),
        mut save: impl FnMut(&Sample) -> Result<(), String>,
    ) -> Result<(), String> {
        let (sender, results) = mpsc::channel();
        let mut running = Vec::new();

        thread::scope(|scope| {
            loop {
                while running.len() < jobs
                    && let Some(job) = self.next_job(sample, &running)
                {
                    running.push(job.clone());
                    let sender = &sender;
                    scope.spawn(move || {
                        let done = execute(&job);
                        sender
                            .send((job, done))
                            .expect("the channel outlives the jobs");
                    });
                }
                if running.is_empty() {
                    return Ok(());
                }

                let (job, done) = results.recv().expect("the channel outlives the jobs");
                running.retain(|other| *other != job);
                Self::record(sample, &job, done?);
                save(sample)?;
            }
        })
    }
}

/// Lets `run` execute `command` with `mutant` on. Without a mutant, the switch reports to
/// `log_file` instead, and the text of that log is returned too.
pub(super) fn switched<T>(
    mut command: Command,
    mutant: Option<&str>,
    log_file: &Path,
    run: impl FnOnce(Command) -> Result<T, String>,
) -> Result<(T, String), String> {
    if let Some(id) = mutant {
        command.env("MILENA_MUTANT", id);
        return Ok((run(command)?, String::new()));
    }

    // The switch only appends.
    write(log_file, "")?;
    command
        .env_remove("MILENA_MUTANT")
        .env("MILENA_MUTANT_LOG", log_file);
    let result = run(command)?;

    let log = read(log_file)?;
    fs::remove_file(log_file).map_err(|error| failed(log_file, error))?;
    Ok((result, log))
}

/// About how often the mutant `id` would have made a difference, if `log` shows that it was reached.
pub(super) fn differences(log: &str, id: &str) -> Option<u64> {
    log.lines()
        .filter_map(|line| line.strip_prefix(id)?.trim().parse().ok())
        .max()
}
