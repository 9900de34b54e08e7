//! Runs one plan: builds its cluster in a simulated world, and takes it through the phases of a
//! run.

mod backlogs;
mod busy_disks;
mod companions;
mod first_offset;
mod groups;
mod health;
mod hindrances;
mod judged;
mod lag_limit;
mod lasting;
mod metadata;
mod outages;
mod phases;
mod queues;
mod script;
mod security;
mod shared_limits;
mod tiering;
mod timed_lines;
mod transactions;
mod wait;

use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use milena_sim_cluster::run::{options_of, rule_of};
use milena_sim_sites::{Drill, Starter, Watch};
use milena_world::{Failure, Options, RunResult, World, run_past_failure};

use crate::lifetime;
use crate::logs::keep_logs;
use crate::oracle::{Counts, Extent, Judge, locked};
use crate::plan::Plan;
use crate::workload::add_omitted_numbers;
pub use judged::{start_judged, watch_with_model};
pub use script::{ScriptedRun, execute_script};

/// A run that has failed goes on for at most this many polls, which is more than most whole runs have.
const POLLS_AFTER_FAILURE: u64 = 300_000;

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
        self.result.failure.as_ref().map(rule_of)
    }
}

/// The result of a plan, with more that the run has shown.
#[non_exhaustive]
pub struct Examination {
    /// The run up to its first failure.
    pub outcome: Outcome,
    /// How much of that the checks have covered.
    pub extent: Extent,
    /// The first failure of each other rule.
    pub further_failures: Vec<Failure>,
}

/// Runs `plan` on its own thread.
pub fn execute(plan: Plan, how: &How) -> Outcome {
    execute_until(plan, how, Duration::MAX)
}

/// As [`execute`], but a run that lasts until the virtual time `end` fails there with `time-limit`.
/// Its events until then are those of the whole run.
pub fn execute_until(plan: Plan, how: &How, end: Duration) -> Outcome {
    examine_until(plan, how, end).outcome
}

/// As [`execute_until`], with all that the run has shown.
pub fn examine_until(plan: Plan, how: &How, end: Duration) -> Examination {
    let mut options = options_of(&plan, how.record);
    options.limit = options.limit.min(end);
    examine_in(options, 0, plan, how)
}

/// As [`execute`], but a run that has broken a rule goes on for a while, to see which other rules
/// break. Its outcome is the same.
pub fn examine(plan: Plan, how: &How) -> Examination {
    let options = options_of(&plan, how.record);
    examine_in(options, POLLS_AFTER_FAILURE, plan, how)
}

fn examine_in(
    options: Options,
    polls_after_failure: u64,
    mut plan: Plan,
    how: &How,
) -> Examination {
    plan.acts.iter_mut().for_each(add_omitted_numbers);

    let tallies = Tallies::default();
    let at_failure = Arc::new(OnceLock::new());
    let (result, further_failures) = {
        let plan = plan.clone();
        let how = how.clone();
        let tallies = tallies.clone();
        let kept = at_failure.clone();
        run_past_failure(options, polls_after_failure, move |world| {
            let so_far = tallies.clone();
            world.before_going_on(move || drop(kept.set(so_far.read())));
            drive(world, plan, how, tallies)
        })
    };

    let (counts, extent) = at_failure.get_or_init(|| tallies.read()).clone();
    Examination {
        outcome: Outcome {
            plan,
            result,
            counts,
        },
        extent,
        further_failures,
    }
}

/// What all judges of a run count together.
#[derive(Clone, Default)]
struct Tallies {
    counts: Arc<Mutex<Counts>>,
    extent: Arc<Mutex<Extent>>,
}

impl Tallies {
    fn new_judge(&self, world: &World, plan: &Plan, how: &How) -> Judge {
        Judge::new(world, plan, how.only.as_deref(), &self.counts).measuring(&self.extent)
    }

    fn read(&self) -> (Counts, Extent) {
        (locked(&self.counts).clone(), locked(&self.extent).clone())
    }
}

/// The driver of the world in which `plan` runs.
async fn drive(world: World, plan: Plan, how: How, tallies: Tallies) {
    // A log line costs its node memory, so it would change what a lifetime counts.
    let level = how.log.filter(|_| !plan.is_lifetime());
    let _kept = level.map(|level| keep_logs(&world, level));
    let watch = watch_of_drill(how.clone(), tallies.counts.clone());
    let starter = starter(how.clone(), tallies.clone());
    if let Some(drill) = Drill::of(&plan) {
        return drill.run_judged(world, plan, watch, starter).await;
    }

    let judge = tallies.new_judge(&world, &plan, &how);
    if plan.is_lifetime() {
        return lifetime::run(&world, &plan, judge).await;
    }
    phases::run_phases(world, plan, judge, watch, starter).await;
}

/// Gives each further cluster of a run its own judge.
fn starter(how: How, tallies: Tallies) -> Starter {
    Box::new(move |cluster| {
        let judge = tallies.new_judge(&cluster.world, cluster.plan(), &how);
        start_judged(cluster, judge);
    })
}

fn watch_of_drill(how: How, counts: Arc<Mutex<Counts>>) -> Watch {
    Watch {
        only: how.only,
        count: Box::new(move |what| *locked(&counts).did.entry(what).or_default() += 1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: &str =
        "milena-plan form=2\nworld seed=1 safety_ms=1000\ntopic\nproducer records=5";

    /// Whether the world is freed after the run of a small plan with `line`.
    fn is_freed_after(line: &str) -> bool {
        let plan: Plan = format!("{START}\n{line}\n").parse().unwrap();
        let result = milena_world::run_with(options_of(&plan, false), move |world| async move {
            let weak = world.downgrade();
            drive(world, plan, How::default(), Tallies::default()).await;
            weak
        });

        assert!(result.failure.is_none(), "{:?}", result.failure);
        result.value.unwrap().upgrade().is_none()
    }

    #[test]
    fn a_run_that_goes_on_names_further_rules_and_keeps_its_verdict() {
        // The checks of clients do not know of a retention that only the broker has.
        let text = "milena-plan form=2\nworld seed=1 safety_ms=3000\n\
                    knobs log.initial.task.delay.ms=0 log.retention.ms=200 \
                    log.retention.check.interval.ms=100\n\
                    topic internal.segment.bytes=200\n\
                    producer records=20 pause_us=50000 value_bytes=300";
        let plan: Plan = text.parse().unwrap();
        let ended = execute(plan.clone(), &How::default());
        let examined = examine(plan, &How::default());

        let went_on = examined.outcome;
        let further = examined.further_failures;
        assert_eq!(Vec::from_iter(further.iter().map(rule_of)), ["anomalies"]);
        assert_eq!(went_on.rule(), Some("acknowledged-lost"));
        assert_eq!(went_on.result.hash, ended.result.hash);
        assert_eq!(went_on.counts, ended.counts);
    }

    #[test]
    fn a_world_with_a_share_group_is_freed() {
        assert!(is_freed_after(
            "act at_us=0 client=0 kind=queue backoff_ms=0 burst=5 cleanup=none isolation=uncommitted \
             jobs=10 keys=3 letters=plain limit=2 lock_ms=2000 order=none partitions=1 \
             pause_us=100000 queue=0 source=plain"
        ));
    }

    #[test]
    fn a_world_with_a_companion_is_freed() {
        assert!(is_freed_after("service kind=registry instances=1"));
    }
}
