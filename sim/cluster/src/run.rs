//! What all runs of a plan have in common: the options of their world, and the names of their
//! failures.

use std::time::Duration;

use milena_world::{Failure, Options, Ratio};

use crate::plan::Plan;

/// The rule that is broken if the second run of a plan differs from the first.
pub const DOUBLE_RUN: &str = "double-run";

/// How much virtual time the repair and the final checks may take after the faults.
const JUDGING: Duration = Duration::from_secs(1_500);
/// A run with more polls than this is stuck in a loop.
const POLLS_MAX: u64 = 20_000_000;

/// The options of the world for `plan`.
pub fn options_of(plan: &Plan, record: bool) -> Options {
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

/// The rule that was broken: an oracle's id, or `panic`, `deadlock`, `time-limit` or `spin`.
pub fn rule_of(failure: &Failure) -> &'static str {
    failure.rule()
}

/// The message without the time and the rule.
pub fn detail(failure: &Failure) -> String {
    match failure {
        Failure::Oracle { message, .. } => message.clone(),
        Failure::Panic { task, message, .. } => format!("{task}: {message}"),
        Failure::Deadlock { .. } | Failure::TimeLimit { .. } | Failure::PollLimit { .. } => {
            String::new()
        }
    }
}
