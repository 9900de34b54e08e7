//! The operator's commands on machines whose nodes are kept down. They crash, and are repeated.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use milena_node::{Format, Formatting, StoppedNode};
use milena_recovery::{Choices, Plan, RecoveryError, Survey, Warning};
use milena_sim_cluster::cluster::Cluster;
use milena_world::{DiskControl, DiskOp};

use crate::context::Context;

pub async fn format(machine: &Cluster, first: Format) {
    let config = machine.config();
    let cluster_id = machine.given_id().expect("a site has an id").to_owned();
    let command = |runtime| async move {
        let formatting = Formatting::of_the_rest(&cluster_id, first);
        milena_node::format(&runtime, &config, formatting)
            .await
            .unwrap()
    };
    machine.node.boot_idle();
    machine.node.run(command).await;
    machine.node.kill();
}

/// Surveys `machines`, makes a plan, and applies it to each.
pub async fn recover(context: &Context, machines: &[Cluster], choices: &Choices) -> Arc<Plan> {
    // The operator may begin again when some nodes already have a plan.
    loop {
        let mut surveys = Vec::new();
        for machine in machines {
            surveys.push(survey(context, machine).await);
        }
        let plan = Arc::new(make_plan(surveys, choices));
        context
            .world
            .note("op", format!("plan {}: {:?}", plan.id(), plan.warnings));

        if context.draw(5) == 0 {
            apply(context, &machines[0], &plan).await;
            context.did("recovery: began again");
            continue;
        }

        for machine in machines {
            apply(context, machine, &plan).await;
        }
        if plan.warnings.contains_key(&Warning::Diverged) {
            context.did("recovery: set a diverged log aside");
        }
        context.did("recovery: recovered");
        return plan;
    }
}

fn make_plan(surveys: Vec<Survey>, choices: &Choices) -> Plan {
    match Plan::new(surveys.clone(), choices) {
        // A slow node may not have heard that a topic is deleted. The command then asks whether
        // there was a second quorum, and this operator knows that there was none.
        Err(RecoveryError::Disputed { newest, .. }) => {
            let answered = Choices {
                metadata_of: Some(newest),
                ..choices.clone()
            };
            Plan::new(surveys, &answered).unwrap()
        }
        plan => plan.unwrap(),
    }
}

pub fn crash(context: &Context, machine: &Cluster) {
    match context.draw(2) {
        0 => machine.kill(Duration::ZERO),
        _ => machine.power_loss(Duration::ZERO),
    }
}

async fn survey(context: &Context, machine: &Cluster) -> Survey {
    let command = |node| async move { Survey::take(&node).await.unwrap().encode() };
    let disk = machine.disks().last().expect("a node has a disk");
    Survey::decode(&interrupted(context, machine, &disk, command).await).unwrap()
}

async fn apply(context: &Context, machine: &Cluster, plan: &Arc<Plan>) {
    let plan = plan.clone();
    let command = |node| async move {
        milena_recovery::apply(&node, &plan).await.unwrap();
    };
    interrupted(context, machine, &machine.disk(), command).await;
}

/// Repeats `command` until no crash at an operation of `disk` interrupts it.
async fn interrupted<T, Work>(
    context: &Context,
    machine: &Cluster,
    disk: &DiskControl,
    command: impl FnOnce(StoppedNode) -> Work + Clone + Send + 'static,
) -> T
where
    T: Send + 'static,
    Work: Future<Output = T> + Send + 'static,
{
    let mut operations = 6;
    loop {
        machine.node.boot_idle();
        let kind = [DiskOp::Name, DiskOp::Sync, DiskOp::SyncDir][context.draw(3) as usize];
        let moment = Box::pin(disk.operated(kind, 1 + context.draw(operations)));

        let config = machine.config();
        let command = command.clone();
        let work = machine.node.run(|runtime| async move {
            let node = StoppedNode::open(&runtime, config).await.unwrap();
            command(node).await
        });
        let first = select(Box::pin(work), moment).await;

        crash(context, machine);
        if let Either::Left((Some(result), _)) = first {
            return result;
        }
        context.did("recovery: repeated a command");
        operations += operations / 2;
    }
}
