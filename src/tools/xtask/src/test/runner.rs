//! Runs jobs side by side, and reports their results.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::Path;
use std::sync::Mutex;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};

use super::job::{Job, Queue};
use super::outcome::Outcome;

/// After so long without an event, the runner shows which jobs it waits for.
const SILENCE_MAX: Duration = Duration::from_secs(120);
const SLOWEST_SHOWN: usize = 5;

/// Runs all jobs, also after a failure. The jobs of a queue start in the given order. The error
/// names the jobs that have failed.
pub fn run_jobs(jobs: Vec<Job>) -> Result<(), String> {
    let own_path = std::env::current_exe().map_err(|error| error.to_string())?;
    let logs = own_path.with_file_name("test-logs");
    fs::create_dir_all(&logs).map_err(|error| format!("{}: {error}", logs.display()))?;

    println!(
        "{} programs write their output to {}",
        jobs.len(),
        logs.display()
    );
    run_with_logs(jobs, &logs)
}

enum Event {
    Started(String),
    Finished(Report),
}

struct Report {
    name: String,
    time: Duration,
    outcome: Outcome,
    /// What the program has printed, and how it has ended.
    output: String,
}

fn run_with_logs(jobs: Vec<Job>, logs: &Path) -> Result<(), String> {
    let job_count = jobs.len();
    let waiting = &Mutex::new(jobs);
    let mut reports = std::thread::scope(|scope| {
        let (events, receiver) = mpsc::channel();
        for queue in Queue::ALL {
            for _ in 0..queue.width() {
                let events = events.clone();
                scope.spawn(move || work(queue, waiting, logs, &events));
            }
        }

        drop(events);
        show_progress(&receiver, logs)
    });
    assert_eq!(reports.len(), job_count, "every queue has a worker");

    reports.sort_by_key(|report| Reverse(report.time));
    println!("\nslowest:");
    for report in reports.iter().take(SLOWEST_SHOWN) {
        println!("{:6} s  {}", report.time.as_secs(), report.name);
    }
    show_skips(&reports);

    reports.retain(|report| !report.outcome.has_passed);
    if !reports.is_empty() {
        let names: Vec<&str> = reports.iter().map(|report| &*report.name).collect();
        return Err(format!("failed: {}", names.join("; ")));
    }
    println!("\nall {job_count} programs passed");
    Ok(())
}

fn work(queue: Queue, waiting: &Mutex<Vec<Job>>, logs: &Path, events: &Sender<Event>) {
    let send = |event| {
        events
            .send(event)
            .expect("the receiver outlives the workers")
    };
    let next_job = || {
        let mut waiting = waiting.lock().expect("no worker panics");
        let index = waiting.iter().position(|job| job.queue == queue)?;
        Some(waiting.remove(index))
    };

    while let Some(mut job) = next_job() {
        send(Event::Started(job.name.clone()));
        let started = Instant::now();
        let (outcome, output) = match run_job(&mut job, logs) {
            Ok(result) => result,
            Err(error) => (
                Outcome::default(),
                format!("cannot run {}: {error}", job.name),
            ),
        };

        send(Event::Finished(Report {
            name: job.name,
            time: started.elapsed(),
            outcome,
            output,
        }));
    }
}

fn run_job(job: &mut Job, logs: &Path) -> io::Result<(Outcome, String)> {
    let log = logs.join(log_name(&job.name));
    let status = job.run(&log)?;
    let mut output = String::from_utf8_lossy(&fs::read(log)?).into_owned();

    let requires_programs = requires_programs();
    let mut outcome = Outcome::of(&output, status.code(), requires_programs);
    if job.is_filtered && outcome.test_count == 0 {
        outcome.has_passed = false;
        output += "no test has run\n";
    }

    output += &format!("{} ended with {status}", job.name);
    Ok((outcome, output))
}

fn log_name(job_name: &str) -> String {
    let words = job_name.split(|letter: char| !letter.is_alphanumeric());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    format!("{}.log", words.join("-"))
}

/// Prints each result, until all workers have ended.
fn show_progress(events: &Receiver<Event>, logs: &Path) -> Vec<Report> {
    let mut running = Vec::new();
    let mut reports = Vec::new();
    loop {
        match events.recv_timeout(SILENCE_MAX) {
            Ok(Event::Started(name)) => running.push(name),
            Ok(Event::Finished(report)) => {
                running.retain(|name| *name != report.name);
                show_result(&report);
                reports.push(report);
            }
            // If a test hangs, CI ends the run and keeps only what was printed.
            Err(RecvTimeoutError::Timeout) => {
                for name in &running {
                    let output = fs::read_to_string(logs.join(log_name(name))).unwrap_or_default();
                    let last_line = output.lines().last().unwrap_or_default();
                    println!("still running: {name}: {last_line}");
                }
            }
            Err(RecvTimeoutError::Disconnected) => return reports,
        }
    }
}

fn show_result(report: &Report) {
    let name = &report.name;
    let seconds = report.time.as_secs_f64();
    if report.outcome.has_passed {
        println!("ok     {seconds:6.1} s  {name}");
    } else {
        let output = without_successes(&report.output);
        println!("FAILED {seconds:6.1} s  {name}\n{output}\n");
    }
}

/// Leaves out what the passed tests have printed, which would bury the failures.
fn without_successes(output: &str) -> &str {
    let failures = output.find("\nfailures:\n");
    match output.find("\nsuccesses:\n") {
        Some(_) => &output[failures.unwrap_or(0)..],
        None => output,
    }
}

fn show_skips(reports: &[Report]) {
    let mut tests_by_reason: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for report in reports {
        for skip in &report.outcome.skips {
            let tests = tests_by_reason.entry(&skip.reason).or_default();
            tests.push(format!("{} {}", report.name, skip.test));
        }
    }

    for (reason, mut tests) in tests_by_reason {
        tests.dedup();
        println!("\nskipped: {reason}");
        for test in tests {
            println!("    {test}");
        }
    }
}

/// Whether a test fails if its program is missing.
pub fn requires_programs() -> bool {
    std::env::var_os("MILENA_REQUIRE_PROGRAMS").is_some_and(|value| value == "1")
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    fn script(name: &str, queue: Queue, text: &str) -> Job {
        let mut command = Command::new("sh");
        command
            .args(["-c", text])
            .current_dir("/")
            .env("WORD", "kept");
        Job::new(name, queue, command)
    }

    #[test]
    fn each_kind_of_failure_fails_the_run_and_the_other_jobs_go_on() {
        let logs = std::env::temp_dir().join(format!("milena-runner-{}", std::process::id()));
        fs::create_dir_all(&logs).unwrap();

        for failing in [
            script("bad", Queue::Computing, "exit 1"),
            script("bad", Queue::RealTime, "kill -9 $$"),
            script("bad", Queue::Computing, "echo running 0 tests").filtered(),
            Job::new("bad", Queue::Python, Command::new(logs.join("absent"))),
        ] {
            let next = script("good", failing.queue, "pwd; echo $WORD >&2");
            let result = run_with_logs(vec![failing, next], &logs);

            assert_eq!(result.unwrap_err(), "failed: bad");
            assert_eq!(fs::read(logs.join("good.log")).unwrap(), b"/\nkept\n");
        }
        fs::remove_dir_all(&logs).unwrap();
    }
}
