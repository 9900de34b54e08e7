//! The phase between the repair and the last checks in which some faults stay. The core of nodes
//! must accept records, offsets and transactions wherever it has enough replicas.

use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;

use milena_client::{Client, CommittedOffset, HostPort, RpcConfig};
use milena_types::Offset;
use milena_types::internal_topics::CLUSTER_METADATA;
use milena_wire::messages::describe_quorum_request::{
    DescribeQuorumRequest, PartitionData, TopicData,
};
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;

use super::transactions::finish_transaction;
use super::wait::{POLL_INTERVAL, in_time, last_client};
use crate::cluster::log_files::whole_log;
use crate::fault::process::sickness;
use crate::oracle::direct::SICK_MINORITY;
use crate::oracle::progress::core::must_take_records;
use crate::plan::{CONTROLLER_PORT, Fault, Mode, PORT, Plan, PlanPartition};
use crate::workload::RunContext;
use crate::workload::transaction::named;

/// The group whose offset is committed.
const GROUP: &str = "outage";
/// Enough to sideline a sick broker, replace a sick controller, and for a new client to give up on
/// both. The records themselves fail after 30 s.
const SICK_TIMEOUT: Duration = Duration::from_secs(25);

/// Waits for `writes`. If a node is sick, they must end soon.
pub(super) async fn watch_sickness<T>(context: &RunContext, writes: impl Future<Output = T>) -> T {
    let faults = &context.cluster.plan().faults;
    let Some(sick) = faults.iter().find(|fault| fault.kind == sickness::NAME) else {
        return writes.await;
    };

    let cluster = &context.cluster;
    let busy_until = cluster.excuses.now().may_seem_busy_until(sick.node());
    if busy_until > cluster.world.now() {
        cluster.did("waited until the load of a slow disk was forgotten");
        cluster.world.sleep_until(busy_until).await;
    }

    let verdict = |is_answered: bool, what: &str| {
        let message = format!(
            "{what} within {SICK_TIMEOUT:?}, although only {} is sick:{}",
            sick.machine(),
            sick.args
        );
        context
            .judge
            .check(&SICK_MINORITY, is_answered.then_some(()).ok_or(message));
    };

    let (runtime, client) = last_client(context);
    let mut writes = pin!(writes);
    let written = runtime.timeout(SICK_TIMEOUT, &mut writes).await;
    verdict(written.is_ok(), "a new record is not answered");
    let Ok(result) = written else {
        return writes.await;
    };

    let away = context.cluster.away();
    for broker in (0..context.cluster.plan().nodes).filter(|node| !away.contains(node)) {
        let host = Plan::node_name(broker);
        let asking = async {
            while ask_controller(&client, &host).await.is_none() {
                runtime.sleep(POLL_INTERVAL * 10).await;
            }
        };
        let is_answered = runtime.timeout(SICK_TIMEOUT, asking).await.is_ok();
        verdict(
            is_answered,
            &format!("{host} gives no producer an id, or its controller takes no connection,"),
        );
    }
    result
}

/// Gets a producer id from the broker on `host`, which may have to ask the active controller. Then
/// connects to that controller, as a broker does after a restart: old connections can keep one
/// elected that accepts no new ones. `None` if a step fails.
async fn ask_controller(client: &Client, host: &str) -> Option<()> {
    let connect = async |host: String, port| {
        let address = HostPort { host, port };
        client
            .connect(&address, RpcConfig::new("producer"))
            .await
            .ok()
    };
    let broker = connect(host.to_owned(), PORT).await?;

    let request = InitProducerIdRequest {
        transactional_id: None,
        ..Default::default()
    };
    if broker.call(&request).await.ok()?.error_code != 0 {
        return None;
    }

    let request = DescribeQuorumRequest {
        topics: vec![TopicData {
            topic_name: CLUSTER_METADATA.into(),
            partitions: vec![PartitionData::default()],
            ..Default::default()
        }],
        ..Default::default()
    };
    let response = broker.call(&request).await.ok()?;
    let quorum = response.topics.first()?.partitions.first()?;
    let leader = u16::try_from(quorum.leader_id - 1).ok()?;
    connect(Plan::node_name(leader), CONTROLLER_PORT)
        .await
        .map(drop)
}

/// Whether `tp` must accept records while only the nodes of `core` work.
pub(super) async fn must_serve(
    context: &RunContext,
    plan: &Plan,
    core: &BTreeSet<usize>,
    tp: PlanPartition,
) -> bool {
    // Until its session ends, the missing node can still become the only in-sync replica. That
    // session begins again if another controller takes over.
    let world = &context.cluster.world;
    let deadline = world.now() + 3 * plan.session();
    while world.now() < deadline && context.cluster.may_elect_absent_node(tp).await {
        world.sleep(POLL_INTERVAL).await;
    }

    until_moves_are_known(context, plan).await;
    let needs_absent_node = context.cluster.awaits_comparison(tp).await
        || context.cluster.lacks_moved_replica(tp).await;
    if needs_absent_node || keeps_lone_records(context, plan, tp) {
        return false;
    }

    // partitions that are not created yet or are moving may need the missing node. Usually any two
    // of three nodes have all committed records; if a lone leader may acknowledge, it may be the
    // missing one
    let known = if plan.lone_acks {
        context.cluster.eligible(tp).await
    } else {
        context.cluster.replica_nodes(tp).await
    };

    known.is_some_and(|replica_nodes| {
        let min_isr = usize::from(plan.min_insync_replicas()).min(replica_nodes.len());
        must_take_records(core, &replica_nodes, min_isr)
    })
}

/// A replica that was moved to another disk stays eligible until the controller has heard of that.
async fn until_moves_are_known(context: &RunContext, plan: &Plan) {
    let cluster = &context.cluster;
    let deadline = cluster.world.now() + plan.session();
    let away = cluster.away();
    let present = (0..)
        .zip(cluster.members())
        .filter(|(node, _)| !away.contains(node));

    for (_, member) in present {
        while cluster.world.now() < deadline && member.misplaced().await.is_some() {
            cluster.world.sleep(POLL_INTERVAL).await;
        }
    }
}

/// Whether the leader of `tp` reaches no follower, and its log has an uncommitted record whose producer
/// may not have waited for them. It must then stay, as Kafka's would. A sick disk is no such reason:
/// followers still get what that leader has acknowledged.
fn keeps_lone_records(context: &RunContext, plan: &Plan, tp: PlanPartition) -> bool {
    let Some(leader) = context.cluster.leading_member(tp) else {
        return false;
    };
    let is_of_leader = |fault: &Fault| i32::from(fault.node()) + 1 == leader.node_id().get();
    let mut faults = plan.faults.iter();
    if !faults.any(|fault| sickness::stops_replication(fault) && is_of_leader(fault)) {
        return false;
    }

    let standing = leader.broker().and_then(|broker| {
        let snapshot = broker.snapshot_now();
        let (partition, _) = snapshot.by_name(&tp.topic_name(), tp.index().get()).ok()?;
        Some(partition.standing())
    });
    let Some(standing) = standing else {
        return false;
    };

    let is_lone = |sender: &u16| {
        let producer = plan.producers.get(usize::from(*sender));
        producer.is_some_and(|producer| matches!(producer.mode, Mode::Leader | Mode::NoAcks))
    };
    let has_restarted = leader.node.incarnation() > 1;
    whole_log(&leader, tp).iter().any(|batch| {
        // Of an inherited batch, a follower has seen only whether it is idempotent, and a start nothing.
        let is_inherited = batch.leader_epoch < standing.leader_epoch;
        let is_in_doubt = is_inherited && (batch.producer_id.get() < 0 || has_restarted);
        batch.next > standing.high_watermark.offset()
            && (is_in_doubt || batch.senders.iter().any(is_lone))
    })
}

/// Requires that coordinators work if all their partitions must. `served` has the partitions of
/// the plan's topics that have accepted a record.
pub(super) async fn demand_coordinators(
    context: &RunContext,
    plan: &Plan,
    core: &BTreeSet<usize>,
    served: &[PlanPartition],
) -> Result<(), String> {
    for tp in plan.group_partitions().chain(plan.transaction_partitions()) {
        if !must_serve(context, plan, core, tp).await {
            return Ok(());
        }
    }

    if plan.has_groups()
        && let Some(tp) = served.first()
    {
        commit_offset(context, *tp).await?;
        context.cluster.did("committed an offset without a node");
    }

    if plan.has_transactions() {
        finish_transaction(context).await?;
        context.cluster.did("ended a transaction without a node");
    }
    Ok(())
}

async fn commit_offset(context: &RunContext, tp: PlanPartition) -> Result<(), String> {
    let (runtime, client) = last_client(context);
    let offsets = [(named(tp), CommittedOffset::new(Offset::ZERO))].into();

    let commit = async || match client.alter_offsets(GROUP, &offsets).await?.pop() {
        Some((_, refused)) => Err(refused),
        None => Ok(()),
    };
    in_time(true, &runtime, "the result of a commit", commit).await
}
