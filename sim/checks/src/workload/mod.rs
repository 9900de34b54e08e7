//! The workload: real clients over simulated connections. The value of every record says which
//! producer sent it and where to, and every result is reported to the judge. Oracles decide what is
//! right.

mod context;
mod group_state;
pub(crate) mod member;
pub(crate) mod monitoring;
pub(crate) mod operation;
mod partitions;
mod produce;
mod read;
mod requests;
pub(crate) mod security;
mod telemetry;
mod topics;
pub(crate) mod transaction;

use std::time::Duration;

use milena_client::{Client, ClientConfig, HostPort};
use milena_rpc::RpcClient;
use milena_runtime::{Lane, Runtime};
use milena_types::{ErrorCode, NodeId};
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::{Request, Str};

pub(crate) use context::{MemberKey, RunContext};
pub(crate) use group_state::{replayed, told};
pub(crate) use member::{MemberPlan, live};
pub(crate) use milena_sim_cluster::client::{BROKERS_CHOICE, read_committed};
pub(crate) use operation::{
    AdminConnection, add_omitted_numbers, companion, groups_without_members, perform, read_act,
    read_back, read_lives, read_restored, show_configs, start_last_worker,
};
pub use operation::{OPERATIONS, Operation, Work};
pub(crate) use partitions::{probe, read_all, replicas, report_epochs, report_files};
pub(crate) use produce::produce;
pub(crate) use read::{PAUSE_AFTER_REPAIR, READER_TIMEOUT, epoch_of_first, read};
pub(crate) use topics::{create_topics, show_topics};

use crate::plan::{PORT, Plan, PlanPartition};

// Kafka's numbers of the kinds of coordinators.
const GROUP_KEY: i8 = 0;
const TRANSACTION_KEY: i8 = 1;

/// A connection to the leader of `tp` according to a broker, or to any broker if it is unknown.
pub(crate) async fn leader(
    context: &RunContext,
    client: &Client,
    tp: PlanPartition,
) -> Option<RpcClient> {
    let topic = tp.topic();
    let mut leader = NodeId::NONE;
    if context.cluster.plan().nodes != 1
        && let Ok(shown) = client.describe_topics(std::slice::from_ref(&topic)).await
        && let Some(described) = shown.topics.get(&topic)
        && let Some(partition) = described.partitions.get(&tp.index())
    {
        leader = partition.leader;
    }

    if leader == NodeId::NONE {
        client.any_connection().await.ok()
    } else {
        client.connection(leader).await.ok()
    }
}

/// The coordinator of a group or a transactional id according to any broker, and a connection to it.
async fn find_coordinator(client: &Client, key_type: i8, key: &str) -> Option<(NodeId, RpcClient)> {
    let request = FindCoordinatorRequest {
        key_type,
        coordinator_keys: vec![Str::copy_from(key)],
        ..Default::default()
    };

    let reply = call_any_broker(client, &request).await?;
    let found = reply.coordinators.into_iter().next()?;
    if found.error_code != ErrorCode::None.code() {
        return None;
    }

    let node = NodeId(found.node_id);
    let connection = match client.connection(node).await {
        Ok(connection) => connection,
        Err(_) => {
            // the client may not know the brokers yet
            client.list_topics().await.ok()?;
            client.connection(node).await.ok()?
        }
    };
    Some((node, connection))
}

/// Sends `request` to any broker, once. `None` if there is no response.
async fn call_any_broker<R: Request>(client: &Client, request: &R) -> Option<R::Response> {
    let connection = client.any_connection().await.ok()?;
    connection.call(request).await.ok()
}

/// A client on the machine of `runtime` that knows all nodes.
pub(crate) fn client(
    context: &RunContext,
    runtime: &Runtime,
    id: &str,
    request: Duration,
) -> Client {
    let config = ClientConfig {
        client_id: id.to_owned(),
        request_timeout: request,
        connect_timeout: Duration::from_secs(2),
        api_timeout: Duration::from_secs(20),
        retry_backoff: Duration::from_millis(20),
        retry_backoff_max: Duration::from_millis(500),
        reconnect_backoff: Duration::from_millis(10),
        reconnect_backoff_max: Duration::from_millis(200),
        lane: Lane::Data,
        // the plan says which topics are created automatically, and with how many partitions
        allow_auto_create_topics: false,
        rack: (context.cluster.plan().nodes > 1).then(|| Plan::rack(context.client as u16)),
        ..ClientConfig::default()
    };

    let nodes = 0..context.cluster.plan().nodes;
    let known = nodes.map(|index| HostPort {
        host: Plan::node_name(index),
        port: PORT,
    });
    context
        .cluster
        .open_client(runtime, known.collect(), config)
}
