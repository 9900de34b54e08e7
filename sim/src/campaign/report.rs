//! The result of a run in a form that is passed between processes: its sums, and what is needed to
//! save a failure. It does not contain the events of the run.

use std::collections::BTreeMap;

use milena_sim_cluster::fingerprint::fingerprint;
use milena_sim_cluster::run::{DOUBLE_RUN, detail};
use serde::{Deserialize, Serialize};

use super::sums::sums;
use crate::draw::{Focus, draw_focused, draw_with};
use crate::plan::Plan;
use crate::plan_file::{Broke, SavedPlan};
use crate::run::Outcome;

/// The message if the second run of a plan differs from the first.
const RAN_DIFFERENTLY: &str = "ran differently the second time";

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
    /// The focus, if no plan is given; by default that of the seed.
    #[serde(default)]
    pub focus: Option<Focus>,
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
            focus: None,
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

    /// The focus with which its plan is drawn; none for a plan that is given.
    pub fn focus(&self) -> Focus {
        match (&self.plan, self.focus) {
            (Some(_), _) => Focus::Unfocused,
            (None, Some(focus)) => focus,
            (None, None) => Focus::of_seed(self.seed, self.nodes),
        }
    }

    /// The plan to run.
    pub fn to_plan(&self) -> Result<Plan, String> {
        let focus = self.focus();
        focus.check(self.nodes)?;

        match (&self.plan, &self.families) {
            (Some(text), _) => text.parse().map_err(|error| format!("{error}")),
            (None, None) => Ok(draw_focused(self.seed, self.nodes, focus)),
            (None, Some(families)) => Ok(draw_with(self.seed, self.nodes, focus, families)),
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
    /// The focus with which the seed drew its plan.
    #[serde(default)]
    pub focus: Focus,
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
        let counts = &outcome.counts;

        let rule = outcome.rule().or((!equal).then_some(DOUBLE_RUN));
        let broken = rule.map(|rule| {
            let (detail, message) = match &result.failure {
                Some(failure) => (detail(failure), failure.to_string()),
                None => (RAN_DIFFERENTLY.to_owned(), RAN_DIFFERENTLY.to_owned()),
            };

            Broken {
                rule: rule.to_owned(),
                fingerprint: fingerprint(rule, &detail),
                message,
                at_ns: u64::try_from(result.simulated.as_nanos()).unwrap_or(u64::MAX),
                plan: outcome.plan.to_string(),
            }
        });

        Report {
            seed: outcome.plan.seed,
            focus: Focus::Unfocused,
            hash: result.hash,
            events: result.events,
            polls: result.polls,
            simulated_ms: u64::try_from(result.simulated.as_millis()).unwrap_or(u64::MAX),
            acknowledged: counts.acknowledged,
            longest_stall_ms: counts
                .longest_stall
                .map_or(0, |stall| stall.span.as_millis() as u64),
            least_explained: counts
                .least_explained
                .map(|stall| (stall.unexplained.as_millis() as u64, stall.to_string())),
            sums: sums(outcome),
            broken,
        }
    }

    /// The report of a run whose process died or was ended.
    pub(super) fn of_dead(request: &Request, rule: &str, message: String) -> Report {
        let plan = match &request.plan {
            Some(text) => text.clone(),
            None => match request.to_plan() {
                Ok(drawn) => drawn.to_string(),
                Err(problem) => problem,
            },
        };
        let broken = Broken {
            rule: rule.to_owned(),
            fingerprint: fingerprint(rule, &message),
            message,
            at_ns: 0,
            plan,
        };

        Report {
            seed: request.seed,
            focus: request.focus(),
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
        self.broken
            .as_ref()
            .is_some_and(|own| own.rule == broken.rule && own.fingerprint == broken.fingerprint)
    }
}
