//! The result of a run in a form that is passed between processes: its sums, and what is needed to
//! save a failure. It does not contain the events of the run.

use std::collections::BTreeMap;

use milena_world::Failure;
use serde::{Deserialize, Serialize};

use super::fingerprint::fingerprint;
use super::sums::sums;
use crate::plan::Plan;
use crate::plan_file::{Broke, SavedPlan};
use crate::run::Outcome;

/// The rule that is broken if the second run of a plan differs from the first.
pub const DOUBLE_RUN: &str = "double-run";

/// Asks for the run of a plan or a seed.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Request {
    /// The seed that draws the plan, if no plan is given.
    pub seed: u64,
    /// The plan, as text.
    pub plan: Option<String>,
    /// Check this rule only.
    pub only: Option<String>,
    /// Run it twice and compare.
    pub twice: bool,
    /// The number of nodes, if no plan is given.
    pub nodes: u16,
    /// If no plan is given: use only faults of these families.
    #[serde(default)]
    pub families: Option<Vec<String>>,
}

impl Request {
    /// The run of the plan that `seed` draws.
    pub fn of_seed(seed: u64) -> Request {
        Request {
            seed,
            plan: None,
            only: None,
            twice: false,
            nodes: 1,
            families: None,
        }
    }

    /// The run of `plan`.
    pub fn of_plan(plan: &Plan) -> Request {
        Request {
            plan: Some(plan.to_string()),
            ..Request::of_seed(plan.seed)
        }
    }

    /// The plan to run.
    pub fn to_plan(&self) -> Result<Plan, String> {
        match (&self.plan, &self.families) {
            (Some(text), _) => text.parse().map_err(|error| format!("{error}")),
            (None, None) => Ok(crate::draw::draw_nodes(self.seed, self.nodes)),
            (None, Some(families)) => Ok(crate::draw::draw_with(self.seed, self.nodes, families)),
        }
    }
}

/// How a run failed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Broken {
    /// The broken rule: an oracle's id, or `panic`, `deadlock`, `time-limit`, `spin`, `double-run`,
    /// `hang`, `died` or `out-of-memory`.
    pub rule: String,
    /// A digest that is equal for failures of the same kind.
    pub fingerprint: String,
    /// The message.
    pub message: String,
    /// When it happened, in nanoseconds of virtual time; 0 if unknown.
    pub at_ns: u64,
    /// The plan.
    pub plan: String,
}

/// The result of a run.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Report {
    /// The seed.
    pub seed: u64,
    /// The hash of all events.
    pub hash: u64,
    /// How many events were hashed.
    pub events: u64,
    /// How many times a task was polled.
    pub polls: u64,
    /// How much virtual time passed, in milliseconds.
    pub simulated_ms: u64,
    /// Records acknowledged.
    pub acknowledged: u64,
    /// The longest wait of a client, in milliseconds.
    #[serde(default)]
    pub longest_stall_ms: u64,
    /// The longest part of a wait that no fault explains, in milliseconds, and that wait.
    #[serde(default)]
    pub least_explained: Option<(u64, String)>,
    /// The sums of this run by name.
    pub sums: BTreeMap<String, u64>,
    /// How it failed, if it did.
    pub broken: Option<Broken>,
}

impl Report {
    /// The report of `outcome`. `equal`: whether a second run, if there was one, was the same.
    pub fn of(outcome: &Outcome, equal: bool) -> Report {
        let result = &outcome.result;
        let rule = outcome.rule().or((!equal).then_some(DOUBLE_RUN));
        let broken = rule.map(|rule| {
            let detail = result
                .failure
                .as_ref()
                .map_or("ran differently the second time".to_owned(), detail);

            Broken {
                rule: rule.to_owned(),
                fingerprint: fingerprint(rule, &detail),
                message: result.failure.as_ref().map_or(detail, ToString::to_string),
                at_ns: u64::try_from(result.simulated.as_nanos()).unwrap_or(u64::MAX),
                plan: outcome.plan.to_string(),
            }
        });

        Report {
            seed: outcome.plan.seed,
            hash: result.hash,
            events: result.events,
            polls: result.polls,
            simulated_ms: u64::try_from(result.simulated.as_millis()).unwrap_or(u64::MAX),
            acknowledged: outcome.counts.acknowledged,
            longest_stall_ms: outcome
                .counts
                .longest_stall
                .map_or(0, |stall| stall.span.as_millis() as u64),
            least_explained: outcome
                .counts
                .least_explained
                .map(|stall| (stall.unexplained.as_millis() as u64, stall.to_string())),
            sums: sums(outcome),
            broken,
        }
    }

    /// The report of a run whose process died or was ended.
    pub(super) fn of_dead(request: &Request, rule: &str, message: String) -> Report {
        let drawn = || {
            request
                .to_plan()
                .map_or_else(|problem| problem, |plan| plan.to_string())
        };

        let plan = request.plan.clone().unwrap_or_else(drawn);
        let fingerprint = fingerprint(rule, &message);
        let broken = Broken {
            rule: rule.to_owned(),
            fingerprint,
            message,
            at_ns: 0,
            plan,
        };

        Report {
            seed: request.seed,
            broken: Some(broken),
            ..Report::default()
        }
    }

    /// The failed plan as it is saved; `None` if the run did not fail.
    pub fn kept(&self, commit: &str) -> Option<SavedPlan> {
        let broken = self.broken.as_ref()?;
        let plan = broken.plan.parse().ok()?;
        let broke = Broke {
            rule: broken.rule.clone(),
            fingerprint: broken.fingerprint.clone(),
            commit: commit.to_owned(),
            hash: self.hash,
        };
        Some(SavedPlan {
            plan,
            broke: Some(broke),
        })
    }

    /// Whether it is the same kind of failure as `broken`.
    pub fn is_like(&self, broken: &Broken) -> bool {
        let same = |own: &Broken| own.rule == broken.rule && own.fingerprint == broken.fingerprint;
        self.broken.as_ref().is_some_and(same)
    }
}

/// The message without the time and the rule.
fn detail(failure: &Failure) -> String {
    match failure {
        Failure::Oracle { message, .. } => message.clone(),
        Failure::Panic { task, message, .. } => format!("{task}: {message}"),
        Failure::Deadlock { .. } | Failure::TimeLimit { .. } | Failure::PollLimit { .. } => {
            String::new()
        }
    }
}
