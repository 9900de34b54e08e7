//! A worker process: it reads one request per line and writes one report per line, until its input
//! ends. A run that hangs, uses all memory or aborts affects only its own process.

use std::io::{self, BufRead, Write};
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde::{Deserialize, Serialize};

use super::{Report, Request};
use crate::run::{How, execute_past_failure, execute_until};

/// The address space of a worker in bytes. A run that needs more has failed.
const MEMORY_MAX: u64 = 4 << 30;

/// One line of a worker's input.
#[derive(Serialize, Deserialize)]
pub(super) struct Order {
    #[serde(flatten)]
    pub(super) request: Request,
    /// The virtual time at which the run is given up, if any.
    pub(super) end: Option<Duration>,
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
        serde_json::to_writer(&mut out, &answer_until(&order.request, order.end))?;
        writeln!(out)?;
        out.flush()?;
    }

    Ok(())
}

/// Runs a request in this process.
pub fn answer(request: &Request) -> Report {
    answer_until(request, None)
}

fn answer_until(request: &Request, end: Option<Duration>) -> Report {
    let plan = match request.to_plan() {
        Ok(plan) => plan,
        Err(problem) => return Report::of_dead(request, "plan", problem),
    };
    let how = How {
        only: request.only.clone(),
        ..How::default()
    };

    let execute = |plan| match end {
        None if request.goes_on => execute_past_failure(plan, &how),
        _ => execute_until(plan, &how, end.unwrap_or(Duration::MAX)),
    };

    let outcome = execute(plan);
    let mut is_equal = true;
    if request.twice {
        let again = execute(outcome.plan.clone());
        is_equal = again.result == outcome.result && again.counts == outcome.counts;
    }

    Report {
        focus: request.focus(),
        ..Report::of(&outcome, is_equal)
    }
}
