//! The whole life of a cluster in one run: clients fill it, weeks pass, and everything is deleted.
//! Other runs last a minute, and their CPU is free.
//!
//! The program needs [`milena_world::Counting`] as its allocator, as `sim` has it.

mod ageing;
mod costs;
mod cpu;
mod deletion;
mod growth;
mod lines;
mod nodes;
mod users;

use milena_world::World;

pub use cpu::{CpuGrowth, measure_cpu};
pub(crate) use lines::read_act;
pub use lines::{draw, kinds};

use crate::cluster::Cluster;
use crate::observation::Observation;
use crate::oracle::Judge;
use crate::oracle::direct::LEFTOVERS;
use crate::plan::Plan;
use crate::workload::RunContext;
use costs::Footprint;
use lines::Lifetime;
use nodes::{Fallible, Nodes};
use users::Users;

/// Runs `plan`, which is a lifetime.
pub(crate) async fn run(world: &World, plan: &Plan, judge: Judge) {
    let context = RunContext::new(Cluster::new(world, plan), judge);
    if let Err(error) = live(&context, &Lifetime::of(plan)).await {
        let what = format!("a lifetime cannot go on: {error}");
        context.observe(&Observation::Stuck { what });
    }
}

async fn live(context: &RunContext, lifetime: &Lifetime) -> Fallible {
    let nodes = Nodes::start(context).await?;
    let users = Users::new(context);

    // A node creates much at its first use, and keeps it.
    let new = empty(&nodes, &users).await?;

    users.create_topics().await?;
    growth::check(&nodes, &users, lifetime).await?;
    ageing::check(&nodes, &users, &lifetime.skips).await?;

    if context.cluster.node.incarnation() == 1 {
        nodes.did("lifetime: kept its processes");
    }
    let old = empty(&nodes, &users).await?;
    context.judge.check(&LEFTOVERS, old.returns_to(&new));
    Ok(())
}

/// Deletes all that can be deleted, and lets the rest expire.
async fn empty(nodes: &Nodes, users: &Users) -> Fallible<Footprint> {
    // An internal topic rolls its segment only for a new record. The first week writes tombstones,
    // the second one compacts the logs, and the third one removes the tombstones.
    for _week in 0..3 {
        users.create_topics().await?;
        users.do_everything().await?;
        nodes.run_periodic_tasks().await?;

        deletion::delete_everything(nodes, users).await?;
        nodes.skip(ageing::WEEK + ageing::DAY).await?;
        nodes.run_periodic_tasks().await?;
        nodes.run_periodic_tasks().await?;
    }
    Ok(nodes.footprint())
}
