//! Runs one plan: builds its cluster in a simulated world, and takes it through the phases of a
//! run.

mod companions;
mod groups;
mod health;
mod lag_limit;
mod lasting;
mod metadata;
mod outages;
mod phases;
mod queues;
mod security;
mod tiering;
mod transactions;
mod wait;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use milena_world::{Failure, Options, Ratio, RunResult, run_with};

use crate::logs::keep_logs;
use crate::oracle::{Counts, Judge};
use crate::plan::Plan;

/// How much virtual time the repair and the final checks may take after the faults.
const JUDGING: Duration = Duration::from_secs(1_500);
/// A run with more polls than this is stuck in a loop.
const POLLS_MAX: u64 = 20_000_000;

/// Options for running a plan.
#[derive(Clone, Debug, Default)]
pub struct How {
    /// Check this rule only.
    pub only: Option<String>,
    /// Keep every event.
    pub record: bool,
    /// Keep log messages of this level and above among the events.
    pub log: Option<tracing::Level>,
}

/// The result of a plan.
pub struct Outcome {
    /// The plan.
    pub plan: Plan,
    /// The result of the simulated world.
    pub result: RunResult,
    /// What the judge counted.
    pub counts: Counts,
}

impl Outcome {
    /// The rule that was broken, if any: an oracle's id, or `panic`, `deadlock`, `time-limit` or
    /// `spin`.
    pub fn rule(&self) -> Option<&'static str> {
        Some(match self.result.failure.as_ref()? {
            Failure::Oracle { oracle, .. } => oracle,
            Failure::Panic { .. } => "panic",
            Failure::Deadlock { .. } => "deadlock",
            Failure::TimeLimit { .. } => "time-limit",
            Failure::PollLimit { .. } => "spin",
        })
    }
}

/// The options of the world for `plan`.
pub(crate) fn options_of(plan: &Plan, record: bool) -> Options {
    Options {
        record,
        polls_max: POLLS_MAX,
        buggify: plan.buggify,
        interleave: Ratio::percent(plan.yield_percent),
        preempt: Duration::from_micros(plan.preempt_us),
        window_bytes: plan.window_bytes,
        ..Options::new(plan.seed, plan.safety() + JUDGING)
    }
}

/// Runs `plan` on its own thread.
pub fn execute(plan: Plan, how: &How) -> Outcome {
    let options = options_of(&plan, how.record);
    let counts = Arc::new(Mutex::new(Counts::default()));
    let result = {
        let plan = plan.clone();
        let how = how.clone();
        let counts = counts.clone();
        run_with(options, move |world| async move {
            let _kept = how.log.map(|level| keep_logs(&world, level));
            let judge = Judge::new(&world, &plan, how.only.as_deref(), &counts);
            phases::run_phases(world, plan, judge).await;
        })
    };

    let counts = counts
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .clone();
    Outcome {
        plan,
        result,
        counts,
    }
}
