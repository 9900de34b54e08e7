//! Runs plans: one, or many in parallel, each on its own thread, and sums up what happened in them. Nothing here
//! may change a run while it goes on.

mod cluster;
mod context;
mod durable_record;
mod failure;
pub mod floors;
mod groups;
mod lag_limit;
mod logs;
mod members;
pub mod museum;
mod outages;
mod phases;
mod pool;
mod recovery_points;
mod report;
mod settings;
mod stalls;
mod tally;
mod transactions;
mod verdict;
mod worker;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

pub use cluster::Cluster;
pub(crate) use context::{Progress, RunContext};
pub use failure::{failure_file, save_failure};
pub use logs::keep_logs;
pub(crate) use members::{MemberKey, Members};
pub use pool::Pool;
pub(crate) use recovery_points::{durable_claims, durable_offsets, records_below};
pub use report::{Broken, DOUBLE_RUN, Report, Request};
pub use settings::Settings;
pub use tally::Tally;
pub use verdict::verdict;
pub use worker::{answer, serve};

use crate::entropy::Ratio;
use crate::oracle::{Counts, Judge};
use crate::plan::Plan;
use crate::run::{Failure, Options, RunResult, run_with};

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
    /// The rule that was broken, if any: an oracle's id, or `panic`, `deadlock`, `time-limit` or `spin`.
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

/// Runs `plan` on its own thread.
pub fn execute(plan: Plan, how: &How) -> Outcome {
    let options = Options {
        record: how.record,
        polls_max: POLLS_MAX,
        buggify: plan.buggify,
        interleave: Ratio::percent(plan.yield_percent),
        preempt: Duration::from_micros(plan.preempt_us),
        window_bytes: plan.window_bytes,
        ..Options::new(plan.seed, plan.safety() + JUDGING)
    };
    let counts = Arc::new(Mutex::new(Counts::default()));
    let result = {
        let (plan, how, counts) = (plan.clone(), how.clone(), counts.clone());
        run_with(options, move |world| async move {
            let _kept = how.log.map(|level| logs::keep_logs(&world, level));
            let judge = Judge::new(&world, &plan, how.only.as_deref(), &counts);
            phases::run_phases(world, plan, judge).await;
        })
    };
    let counts = counts.lock().unwrap_or_else(PoisonError::into_inner).clone();
    Outcome { plan, result, counts }
}
