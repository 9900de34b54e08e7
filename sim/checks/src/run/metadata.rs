//! The last checks of the control plane: removed voters are back, every broker reaches the
//! controller, and all brokers show the same topics.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_rpc::RpcError;
use milena_runtime::Runtime;
use milena_types::TopicId;

use super::wait::{TIMEOUT, last_client, until};
use crate::observation::{Observation, OfAdmin};
use crate::plan::Plan;
use crate::plan::act::ADMIN_REQUESTS;
use crate::workload::{AdminConnection, RunContext};

/// The pause before a check is repeated.
const AGAIN: Duration = Duration::from_millis(200);

/// Requires all of that in time.
pub(super) async fn check_control_plane(context: &RunContext, plan: &Plan) -> Result<(), String> {
    // an operator whose machine is broken forever need not finish
    let is_broken = |client: &u16| context.cluster.is_broken_forever(*client);
    until(
        context,
        "a controller does not become a voter again",
        || context.progress.adding_voters().iter().all(is_broken),
    )
    .await?;

    if plan.acts.iter().all(|act| act.kind != ADMIN_REQUESTS) {
        return Ok(());
    }

    let (runtime, _) = last_client(context);
    for broker in 0..plan.nodes {
        repeat(context, || create_topic(context, &runtime, broker)).await?;
    }
    repeat(context, || compare_brokers(context, &runtime)).await
}

/// Repeats `check` until it passes, for at most [`TIMEOUT`].
async fn repeat<Fut>(context: &RunContext, check: impl Fn() -> Fut) -> Result<(), String>
where
    Fut: Future<Output = Result<(), String>>,
{
    let world = &context.cluster.world;
    let deadline = world.now() + TIMEOUT;
    while let Err(what) = check().await {
        if world.now() >= deadline {
            return Err(format!(
                "{what} within {TIMEOUT:?} after all faults were repaired"
            ));
        }
        world.sleep(AGAIN).await;
    }
    Ok(())
}

async fn create_topic(context: &RunContext, runtime: &Runtime, broker: u16) -> Result<(), String> {
    if let Ok(connection) = AdminConnection::open(context, runtime, broker).await
        && let Ok(Some(_)) = connection.create(1).await
    {
        return Ok(());
    }
    Err(format!("{} creates no topic", Plan::node_name(broker)))
}

/// Reports the topics that each broker lists. Fails if they differ.
async fn compare_brokers(context: &RunContext, runtime: &Runtime) -> Result<(), String> {
    let asked = context.judge.tick();
    if !context.cluster.has_applied_all_metadata().await {
        return Err("not all nodes apply the committed metadata".to_owned());
    }

    let mut lists = Vec::new();
    for index in 0..context.cluster.plan().nodes {
        let broker = Plan::node_name(index);
        let topics = list_topics(context, runtime, index)
            .await
            .map_err(|error| format!("{broker} lists no topics ({error})"))?;

        lists.push(topics.clone());
        context.observe(&Observation::Admin(OfAdmin::Listed {
            broker,
            asked,
            topics,
        }));
    }

    if lists.windows(2).any(|pair| pair[0] != pair[1]) {
        return Err("the brokers do not show the same topics".to_owned());
    }
    Ok(())
}

async fn list_topics(
    context: &RunContext,
    runtime: &Runtime,
    broker: u16,
) -> Result<BTreeMap<u16, TopicId>, RpcError> {
    let connection = AdminConnection::open(context, runtime, broker).await?;
    connection.list().await
}
