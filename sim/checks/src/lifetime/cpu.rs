//! A benchmark: the real CPU time of each step when the nodes are young and when they are old. It
//! shows work that neither allocates nor reads. The times differ from run to run and from machine to
//! machine, so no verdict depends on them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_sim_cluster::run::options_of;
use milena_world::{Salt, cpu_times, run_with};

use super::costs::SCALE;
use super::growth::{SMALL, perform, repeat};
use super::lines::Lifetime;
use super::nodes::{Fallible, Nodes};
use super::users::{Step, Users};
use crate::cluster::Cluster;
use crate::oracle::Judge;
use crate::plan::Plan;
use crate::workload::RunContext;

/// How often each step is measured, before and after the history.
const ROUNDS: usize = 3;

/// What one step costs one task of the nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CpuGrowth {
    /// The step, such as one request.
    pub step: String,
    /// The name of the task.
    pub task: &'static str,
    /// Its CPU time in the new cluster, and after the history.
    pub times: [Duration; 2],
    /// The size of the step's responses in the new cluster, and after the history.
    pub response_bytes: [usize; 2],
}

/// Plays the large history of the lifetime `plan`, and measures each step before and after it. What
/// has slowed down most comes first. All times are zero except on Linux.
pub fn measure_cpu(plan: Plan) -> Result<Vec<CpuGrowth>, String> {
    let result = run_with(options_of(&plan, false), move |world| async move {
        let judge = Judge::new(&world, &plan, None, &Arc::default());
        let context = RunContext::new(Cluster::new(&world, &plan), judge);
        let measured = measure(&context, &Lifetime::of(&plan)).await;
        measured.map_err(|error| error.to_string())
    });

    match result.failure {
        Some(failure) => Err(failure.to_string()),
        None => result.expect(),
    }
}

async fn measure(context: &RunContext, lifetime: &Lifetime) -> Fallible<Vec<CpuGrowth>> {
    let nodes = Nodes::start(context).await?;
    let users = Users::new(context);
    users.create_topics().await?;
    users.do_everything().await?;

    let young = time_steps(&nodes, &users).await?;
    repeat(&users, &lifetime.history, SMALL * SCALE).await?;
    let old = time_steps(&nodes, &users).await?;
    Ok(compare(&young, &old))
}

/// The steps take turns, so that a busy moment of the machine does not spoil all samples of one.
/// Their order changes, or else the work that one step puts off would always fall into the same other.
async fn time_steps(nodes: &Nodes, users: &Users) -> Fallible<Vec<Timing>> {
    let world = &nodes.cluster.world;
    let mut steps = Vec::from_iter(Step::all().into_iter().enumerate());
    let mut timings = BTreeMap::<usize, Timing>::new();
    for _ in 0..ROUNDS {
        steps.sort_by_cached_key(|_| world.random(Salt::Workload).below(u64::MAX));
        for &(index, step) in &steps {
            let (response_bytes, tasks) = cpu_times(perform(nodes, users, step)).await;
            let timing = Timing {
                step: step.to_string(),
                response_bytes: response_bytes?,
                tasks,
            };
            let earlier = timings.entry(index);
            earlier
                .and_modify(|it| it.keep_least(&timing))
                .or_insert(timing);
        }
    }
    Ok(timings.into_values().collect())
}

/// The CPU time of one step, for each task of the nodes.
struct Timing {
    step: String,
    response_bytes: usize,
    tasks: BTreeMap<&'static str, Duration>,
}

impl Timing {
    /// Keeps the less of two samples, since noise only adds time. A task that is missing from one
    /// of them does not work for the step.
    fn keep_least(&mut self, other: &Timing) {
        self.tasks.retain(|task, _| other.tasks.contains_key(task));
        for (task, time) in &mut self.tasks {
            *time = other.tasks[task].min(*time);
        }
    }
}

/// Pairs the times of the tasks that worked for a step both times.
fn compare(young: &[Timing], old: &[Timing]) -> Vec<CpuGrowth> {
    let mut all = Vec::new();
    for (young, old) in young.iter().zip(old) {
        for (task, &before) in &young.tasks {
            if let Some(&after) = old.tasks.get(task) {
                all.push(CpuGrowth {
                    step: old.step.clone(),
                    task,
                    times: [before, after],
                    response_bytes: [young.response_bytes, old.response_bytes],
                });
            }
        }
    }

    all.sort_by_key(|growth| {
        let [before, after] = growth.times;
        std::cmp::Reverse(after.saturating_sub(before))
    });
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timing(tasks: &[(&'static str, u64)]) -> Timing {
        let tasks = tasks.iter();
        let times = tasks.map(|(task, micros)| (*task, Duration::from_micros(*micros)));
        Timing {
            step: "one append".to_owned(),
            response_bytes: 8,
            tasks: times.collect(),
        }
    }

    fn micros(young: Timing, old: Timing) -> Vec<(&'static str, [u128; 2])> {
        let all = compare(&[young], &[old]).into_iter();
        all.map(|growth| (growth.task, growth.times.map(|time| time.as_micros())))
            .collect()
    }

    #[test]
    fn the_task_that_has_slowed_down_most_comes_first() {
        let young = timing(&[("a", 100), ("b", 10)]);
        let old = timing(&[("a", 110), ("b", 50)]);
        assert_eq!(micros(young, old), [("b", [10, 50]), ("a", [100, 110])]);
    }

    #[test]
    fn one_slow_sample_does_not_count() {
        let mut old = timing(&[("a", 9_000)]);
        old.keep_least(&timing(&[("a", 100)]));
        assert_eq!(micros(timing(&[("a", 100)]), old), [("a", [100, 100])]);
    }

    #[test]
    fn a_task_that_ran_by_chance_does_not_count() {
        let mut young = timing(&[("a", 100), ("periodic", 1)]);
        young.keep_least(&timing(&[("a", 100)]));
        let old = timing(&[("a", 100), ("periodic", 1_000_000)]);
        assert_eq!(micros(young, old), [("a", [100, 100])]);
    }
}
