//! A worker process: it reads one request per line and writes one report per line, until its input
//! ends. A run that hangs, uses all memory or aborts affects only its own process.

use std::io::{self, BufRead, Write};
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde::{Deserialize, Serialize};

use super::sums::sums_of_extent;
use super::{Report, Request};
use crate::run::{How, examine, examine_until};

/// The address space of a worker in bytes. A run that needs more has failed.
const MEMORY_MAX: u64 = 4 << 30;

/// One line of a worker's input.
#[derive(Serialize, Deserialize)]
pub(super) struct Order {
    #[serde(flatten)]
    pub(super) request: Request,
    /// The virtual time at which the run is given up, if any.
    pub(super) end: Option<Duration>,
    /// Go on after the first failure, to see which other rules break.
    #[serde(default)]
    pub(super) goes_on: bool,
}

/// One line of a worker's output.
#[derive(Serialize, Deserialize)]
pub(super) struct Answer {
    #[serde(flatten)]
    pub(super) report: Report,
    /// The other rules that the run broke after its failure, in that order.
    #[serde(default)]
    pub(super) further: Vec<FurtherFailure>,
}

impl From<Report> for Answer {
    fn from(report: Report) -> Answer {
        let further = Vec::new();
        Answer { report, further }
    }
}

/// A rule that broke after the first one.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FurtherFailure {
    /// The rule.
    pub rule: String,
    /// The message of its first failure.
    pub message: String,
}

/// Serves requests on standard input until it ends.
pub fn serve() -> io::Result<()> {
    let hard = getrlimit(Resource::As).maximum;
    let limit = Rlimit {
        current: Some(hard.map_or(MEMORY_MAX, |hard| hard.min(MEMORY_MAX))),
        maximum: hard,
    };
    // On a Mac, every process starts with a larger address space.
    if cfg!(target_os = "linux") {
        setrlimit(Resource::As, limit)?;
    }

    for line in io::stdin().lock().lines() {
        let order: Order = serde_json::from_str(&line?)?;
        let mut out = io::stdout().lock();
        serde_json::to_writer(&mut out, &carry_out(&order))?;
        writeln!(out)?;
        out.flush()?;
    }

    Ok(())
}

/// Runs a request in this process.
pub fn answer(request: &Request) -> Report {
    let order = Order {
        request: request.clone(),
        end: None,
        goes_on: false,
    };
    carry_out(&order).report
}

fn carry_out(order: &Order) -> Answer {
    let request = &order.request;
    let plan = match request.to_plan() {
        Ok(plan) => plan,
        Err(problem) => return Report::of_dead(request, "plan", problem).into(),
    };
    let how = How {
        only: request.only.clone(),
        ..How::default()
    };

    let execute = |plan| match order.end {
        None if order.goes_on => examine(plan, &how),
        end => examine_until(plan, &how, end.unwrap_or(Duration::MAX)),
    };

    let examined = execute(plan);
    let outcome = &examined.outcome;
    let mut is_equal = true;
    if request.twice {
        let again = execute(outcome.plan.clone());
        is_equal = again.outcome.result == outcome.result
            && again.outcome.counts == outcome.counts
            && again.extent == examined.extent
            && again.further_failures == examined.further_failures;
    }

    let mut report = Report::of(outcome, is_equal);
    report.focus = request.focus();
    report.sums.extend(sums_of_extent(&examined.extent));

    let failures = examined.further_failures.iter();
    let further = Vec::from_iter(failures.map(|failure| FurtherFailure {
        rule: failure.rule().to_owned(),
        message: failure.to_string(),
    }));
    Answer { report, further }
}
