//! Plays a history at two sizes, and compares what the nodes spend and hold after each.

use std::time::Duration;

use milena_world::Salt;

use super::costs::{Costs, Footprint, SCALE};
use super::lines::{Lifetime, Repeated};
use super::nodes::{Fallible, Nodes};
use super::users::{Step, Users};
use crate::oracle::direct::{MEMORY, RECOVERY_COST, REQUEST_COST};
use crate::plan::Last;

/// How often the small history has each of its entries.
pub(super) const SMALL: u64 = 30;
/// How often a step is tried again before it counts as expensive. Nodes also do other things, such as
/// expiring the sessions of the history.
const RETRIES: usize = 20;
/// The longest pause before a retry.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Time for the work that follows a response.
const AFTERMATH: Duration = Duration::from_millis(20);
const FAILOVER: &str = "a failover";

/// What one step has cost.
struct Sample {
    costs: Costs,
    response_bytes: u64,
    nodes: u64,
}

/// What the nodes hold at one size of the history, and what it costs them to recover it.
struct Measurement {
    footprint: Footprint,
    recoveries: Vec<(&'static str, Costs)>,
}

pub(super) async fn check(nodes: &Nodes, users: &Users, lifetime: &Lifetime) -> Fallible {
    users.do_everything().await?;
    let empty = measure(nodes, users, lifetime.restart).await?;

    // Nobody lists which requests create something. Those that leave nothing are not repeated.
    let mut lasting = Vec::new();
    for &entry in &lifetime.history {
        let before = nodes.footprint();
        repeat(users, &[entry], SMALL).await?;
        if nodes.footprint().has_grown(&before, SMALL) {
            nodes.did("lifetime: something piled up");
            if let Repeated::Requests { api, .. } = entry {
                // Its floor fails if nodes have begun to refuse the request.
                nodes.did(api.name());
            }
            lasting.push(entry);
        }
    }

    let mut samples = Vec::new();
    for step in Step::all() {
        let first = sample(nodes, users, step).await?;
        samples.push((step, first.least(&sample(nodes, users, step).await?)));
    }
    let small = measure(nodes, users, lifetime.restart).await?;

    repeat(users, &lasting, SMALL * (SCALE - 1)).await?;
    for (step, small_sample) in samples {
        check_step(nodes, users, step, &small_sample).await?;
    }
    let large = measure(nodes, users, lifetime.restart).await?;

    for (index, (what, without_history)) in empty.recoveries.into_iter().enumerate() {
        let (_, after_small) = &small.recoveries[index];
        let (_, after_large) = &large.recoveries[index];

        // Chance decides how many failovers take the active controller away. That noise can hide
        // all that the small history adds.
        let fixed = if what == FAILOVER {
            without_history.least(after_small).less_a_fifth()
        } else {
            without_history
        };

        let verdict = after_large.is_linear(&fixed, after_small);
        nodes.judge.check(
            &RECOVERY_COST,
            verdict.map_err(|excess| format!("{what} {excess}")),
        );
    }

    let verdict = large
        .footprint
        .is_linear(&empty.footprint, &small.footprint);
    nodes.judge.check(&MEMORY, verdict);
    Ok(())
}

pub(super) async fn repeat(users: &Users, history: &[Repeated], times: u64) -> Fallible {
    for turn in 0..times as usize {
        for &entry in history {
            users.perform(Step::of(entry, turn)).await?;
        }
    }
    Ok(())
}

async fn check_step(nodes: &Nodes, users: &Users, step: Step, small: &Sample) -> Fallible {
    let world = &nodes.cluster.world;
    let mut large = sample(nodes, users, step).await?;
    for _ in 0..RETRIES {
        if large.is_flat(small).is_ok() {
            break;
        }

        let pause = world
            .random(Salt::Workload)
            .span(Duration::ZERO, RETRY_PAUSE);
        world.sleep(pause).await;
        large = large.least(&sample(nodes, users, step).await?);
    }

    let verdict = large
        .is_flat(small)
        .map_err(|excess| format!("{step} {excess}"));
    nodes.judge.check(&REQUEST_COST, verdict);
    Ok(())
}

async fn measure(nodes: &Nodes, users: &Users, restart: Last) -> Fallible<Measurement> {
    let footprint = nodes.footprint();

    let mut recoveries = Vec::new();
    if restart != Last::Nothing {
        recoveries.push(("a restart", nodes.restart(restart).await?));
        if nodes.cluster.plan().nodes > 2 {
            recoveries.push((FAILOVER, nodes.fail_over(restart).await?));
            nodes.did("lifetime: measured a failover");
        }
        users.create_topics().await?;
    }
    Ok(Measurement {
        footprint,
        recoveries,
    })
}

async fn sample(nodes: &Nodes, users: &Users, step: Step) -> Fallible<Sample> {
    let before = nodes.costs();
    let response_bytes = perform(nodes, users, step).await? as u64;
    Ok(Sample {
        costs: nodes.costs().since(&before),
        response_bytes,
        nodes: nodes.cluster.plan().nodes as u64,
    })
}

/// Performs `step`, and waits for the work that follows it. Returns the size of its responses.
pub(super) async fn perform(nodes: &Nodes, users: &Users, step: Step) -> Fallible<usize> {
    let response_bytes = users.perform(step).await?;
    nodes.cluster.world.sleep(AFTERMATH).await;
    Ok(response_bytes)
}

impl Sample {
    fn least(self, other: &Sample) -> Sample {
        Sample {
            costs: self.costs.least(&other.costs),
            ..self
        }
    }

    fn is_flat(&self, small: &Sample) -> Result<(), String> {
        let percent = self.response_bytes * 100 / small.response_bytes.max(1);
        self.costs
            .is_flat(&small.costs, percent.max(100), self.nodes)
    }
}
