//! The phases of a run: start the cluster and the clients, inject the plan's faults, repair
//! everything, require progress within a time limit, restart the nodes a last time, and read
//! everything back.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_runtime::{Lane, Runtime};
use milena_sim_sites::{Precautions, Starter, Watch};
use milena_types::{ErrorCode, Offset, TopicPartition};
use milena_world::World;

use super::backlogs::let_backlogs_move;
use super::companions::check_companions;
use super::first_offset::create_old_topics;
use super::groups::check_groups;
use super::health::{
    check_healing_ends, check_health, check_nothing_set_aside, check_replicas_serve,
};
use super::judged::{STATE_INTERVAL, start_judged};
use super::lag_limit::LagLimit;
use super::lasting::{demand_coordinators, must_serve, watch_sickness};
use super::metadata::check_control_plane;
use super::outages::watch_outages;
use super::queues::{check_growing_queue, check_lossy_queue, check_queues, start_last_workers};
use super::security::check_security;
use super::shared_limits::check_shared_limits;
use super::tiering::TierWatch;
use super::timed_lines::{comes_last, start_acts, start_faults};
use super::transactions::{check_transactions, transactions_end};
use super::wait::{POLL_INTERVAL, TIMEOUT, in_time, last_client, until};
use crate::cluster::Cluster;
use crate::cluster::log_files::have_equal_ends;
use crate::excuses::Circumstance;
use crate::fault::process::sickness;
use crate::observation::Observation;
use crate::oracle::Judge;
use crate::oracle::progress::core::{Broken, core_of};
use crate::oracle::progress::disruptions::Scope;
use crate::plan::act::retention_ms;
use crate::plan::topics::COMPACTED;
use crate::plan::{Damage, Last, Machine, Plan, PlanPartition, ReaderKind};
use crate::probes::HEARTBEAT_LEFT_OUT;
use crate::workload::operation::steps;
use crate::workload::{
    RunContext, companion, create_topics, epoch_of_first, perform, probe, produce, read, read_all,
    read_back, read_lives, replicas, report_epochs, report_files, show_configs, show_topics,
};

/// Time for a compaction.
const COMPACTION_TIME: Duration = Duration::from_secs(1);
/// An operator acts on what nodes have not repaired by themselves after this time.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(45);
/// Time for the followers of a new leader to fetch from it.
const FIRST_FETCH_TIME: Duration = Duration::from_secs(1);
/// A leader of the quorum that was removed looks for its successor after at most this time. Its
/// broker may be fenced meanwhile.
const RESIGNED: Duration = Duration::from_secs(2);
/// Time for a node to stop and to serve again.
const RESTART_TIME: Duration = Duration::from_secs(5);
/// How long the nodes are down at the last restart.
const LAST_DOWN: Duration = Duration::from_millis(50);
/// For a run beyond the promises: how long it waits for nodes that need not serve, and for each
/// partition to be read.
const SERVE_TIMEOUT_BEYOND: Duration = Duration::from_secs(5);
const READ_TIMEOUT_BEYOND: Duration = Duration::from_secs(3);

/// Runs all phases of `plan`.
pub(super) async fn run_phases(
    world: World,
    plan: Plan,
    judge: Judge,
    watch: Watch,
    starter: Starter,
) {
    let cluster = Cluster::new(&world, &plan);
    start_judged(&cluster, judge.clone());
    let context = RunContext::new(cluster.clone(), judge);
    watch_outages(&context);

    if plan.first_offset() > Offset::ZERO
        && let Err(what) = create_old_topics(&context, &plan).await
    {
        return context.observe(&Observation::Stuck { what });
    }
    let tiers = TierWatch::start(&context);

    start_faults(&context, &plan);
    let precautions = Precautions::start(&cluster, watch, starter);
    start_clients(&context, &plan);
    for service in &plan.services {
        companion::start(service, &context);
    }

    // now the faults of the last moment have begun
    world
        .sleep_until(plan.safety().max(world.now()) + Duration::from_millis(1))
        .await;
    repair_and_check(&context, &plan, tiers, precautions).await;
    check_nothing_set_aside(&context, &plan);
    context.judge.count_node_calls(&cluster);
}

/// The phases after the faults.
pub(super) async fn repair_and_check(
    context: &RunContext,
    plan: &Plan,
    tiers: Option<TierWatch>,
    precautions: Option<Precautions>,
) {
    let cluster = &context.cluster;
    let world = &cluster.world;
    crate::facts::note_repair(world);
    cluster.heal();
    world.stop_site(HEARTBEAT_LEFT_OUT);
    context.progress.end_producers();
    tell_when_settled(context, plan);

    if cluster.excuses.now().is_within_promises()
        && let Err(what) = check_all(context, plan, tiers, precautions).await
    {
        // the reason tells different failures of this kind apart
        let why = cluster
            .last_failure()
            .map(|why| format!(", {why}"))
            .unwrap_or_default();
        let what = format!("{what}{why}");
        context
            .judge
            .observe(&cluster.node, &Observation::Stuck { what });
    }

    // A fault that waits for its moment may also strike during those checks.
    if !cluster.excuses.now().is_within_promises() {
        cluster.power_on_all();
        check_beyond_promises(context, plan).await;
    }
}

/// Starts `work` as a task on client machine `index`.
fn start<Fut>(
    context: &RunContext,
    index: u16,
    name: &'static str,
    work: impl FnOnce(RunContext, Runtime) -> Fut,
) where
    Fut: Future<Output = ()> + Send + 'static,
{
    let context = context.on(index);
    let runtime = context
        .cluster
        .client(context.client)
        .runtime()
        .expect("client machines never go down");
    let task = work(context, runtime.clone());
    drop(runtime.spawn(Lane::Data, name, task));
}

pub(super) fn start_clients(context: &RunContext, plan: &Plan) {
    if context.progress.topics_made() == 0 {
        start(context, 0, "make-topics", create_topics);
    }
    for (index, producer) in (0..).zip(&plan.producers) {
        start(context, producer.client, "produce", |context, runtime| {
            produce(context, runtime, index)
        });
    }

    start_acts(context, plan);

    for (index, reader) in (0..).zip(&plan.readers) {
        start(context, reader.client, "read", |context, runtime| {
            read(context, runtime, index)
        });
    }
}

/// Tells the judge when every former leader knows that it was replaced.
fn tell_when_settled(context: &RunContext, plan: &Plan) {
    let context = context.clone();
    let session = plan.session();
    context.cluster.clone().spawn("settled", async move {
        let world = &context.cluster.world;

        // a node that stays frozen or cut off has not heard of its successors
        while !context.cluster.away().is_empty() {
            world.sleep(POLL_INTERVAL).await;
        }

        // until then a silent node may still be fenced
        world.sleep(session).await;

        let may_lose_leader = || {
            let since = world.now().saturating_sub(RESIGNED);
            context.progress.has_removal_after(since)
        };
        while may_lose_leader() || !context.cluster.has_applied_all_metadata().await {
            world.sleep(POLL_INTERVAL).await;
        }
        context.observe(&Observation::Settled);
    });
}

/// Requires that each of `partitions` accepts a new record.
async fn demand_records(
    context: &RunContext,
    plan: &Plan,
    round: u16,
    partitions: Vec<PlanPartition>,
) -> Result<(), String> {
    start(context, 0, "probe", move |context, runtime| {
        probe(context, runtime, round, partitions)
    });
    let fresh = [plan.probe(round)];
    until(context, "a new record is not answered", || {
        context.progress.all_answered(&fresh)
    })
    .await
}

/// While a node stays down, the other nodes must accept records wherever enough of them are left.
/// Then the node comes back.
async fn require_progress_without(context: &RunContext, plan: &Plan) -> Result<(), String> {
    let cluster = &context.cluster;
    let away = cluster.away();

    // A node that is still stopping may yet crash, and then rightly wait for the one that is away.
    let is_any_stopping = || cluster.nodes().any(|member| member.is_stopping());
    if !away.is_empty() && is_any_stopping() {
        let deadline = cluster.world.now() + RESTART_TIME;
        while (is_any_stopping() || !cluster.serves()) && cluster.world.now() < deadline {
            cluster.world.sleep(POLL_INTERVAL).await;
        }
    }

    // if a disk of another node failed too, records may be on the missing node only
    let excuses = cluster.excuses.now();
    let is_spared = |node| away.contains(&node) || !excuses.may_need_operator(node);
    let broken = Broken {
        dead: away.iter().copied().map(usize::from).collect(),
        ..Broken::default()
    };

    let must_go_on = !away.is_empty() && (0..plan.node_count()).all(is_spared);
    if let Some(core) = core_of(plan, &broken)
        && must_go_on
    {
        until_earlier_decisions_are_known(cluster, &core).await;
        let mut partitions = Vec::new();

        // a partition may be about to move to nodes of which too few are left
        let moved = plan.moved();
        let is_required = |tp: &PlanPartition| {
            plan.topics[usize::from(tp.topic)].is_durable() && !moved.contains(&tp.to_string())
        };
        for tp in plan.partitions().filter(is_required) {
            if must_serve(context, plan, &core, tp).await {
                partitions.push(tp);
            }
        }

        if !partitions.is_empty() {
            cluster.did("went on without a node");
            if cluster.times_done(sickness::NAME) > 0 {
                cluster.did("went on beside a sick node");
            }
        }

        let without_node = |what| format!("{what} while a node stays away");
        let records = demand_records(context, plan, 2, partitions.clone());
        watch_sickness(context, records)
            .await
            .map_err(without_node)?;
        demand_coordinators(context, plan, &core, &partitions)
            .await
            .map_err(without_node)?;
    }

    cluster.power_on_all();
    until_serving(context, "a node that was away does not serve").await
}

/// A controller that had lost its majority may have made decisions that only its successor commits.
/// They can leave a partition to the node that is away. If there is no leader, this waits until the next
/// one has committed something, and the brokers of `core` know that.
async fn until_earlier_decisions_are_known(cluster: &Cluster, core: &BTreeSet<usize>) {
    if cluster.has_known_leader() {
        return;
    }

    let committed_before = cluster.nodes().filter_map(|node| node.quorum()?.1).max();
    let deadline = cluster.world.now() + RESTART_TIME;
    for (index, member) in cluster.members().enumerate() {
        while core.contains(&index) && cluster.world.now() < deadline {
            let snapshot = member.snapshot().await;
            if snapshot.map(|snapshot| snapshot.image.next_offset()) > committed_before {
                break;
            }
            cluster.world.sleep(POLL_INTERVAL).await;
        }
    }
}

/// Waits until all nodes serve except those that stay down. `what` is the failure if they do not.
async fn until_serving(context: &RunContext, what: &str) -> Result<(), String> {
    until(context, what, || context.cluster.serves()).await
}

/// Waits until a node that was told to stop no longer serves.
async fn until_stopped(context: &RunContext) -> Result<(), String> {
    until(context, "a node does not stop", || {
        !context.cluster.serves()
    })
    .await
}

/// Restarts `member`, as an operator does who has repaired its disk.
async fn restart_with_repaired_disk(context: &RunContext, member: &Cluster) -> Result<(), String> {
    member.stop(LAST_DOWN);
    until_stopped(context).await?;
    until_serving(context, "a node does not serve after its disk was repaired").await
}

/// Stops all separate controllers cleanly, and waits until they serve again.
async fn restart_controllers(context: &RunContext, plan: &Plan) -> Result<(), String> {
    let mut stopped = Vec::new();
    for controller in context.cluster.nodes().skip(usize::from(plan.nodes)) {
        controller.stop(LAST_DOWN);
        stopped.push((controller.node.incarnation(), controller));
    }

    for (before, controller) in stopped {
        until(context, "a controller does not serve after a stop", || {
            controller.is_up() && controller.node.incarnation() > before
        })
        .await?;
    }
    Ok(())
}

/// Requires progress, then reads everything back.
async fn check_all(
    context: &RunContext,
    plan: &Plan,
    tiers: Option<TierWatch>,
    precautions: Option<Precautions>,
) -> Result<(), String> {
    let cluster = &context.cluster;
    let progress = &context.progress;
    until_serving(context, "not all nodes serve").await?;

    let needs_restart = |node| cluster.excuses.now().needs_restart(Machine::Node(node));
    let mut restart_later = Vec::new();
    for (node, member) in (0..).zip(cluster.nodes()) {
        let is_repaired = needs_restart(node);
        if is_repaired && cluster.away().contains(&node) {
            restart_later.push((node, member.node.incarnation(), member));
        } else if is_repaired {
            restart_with_repaired_disk(context, &member).await?;
        }
    }

    cluster.restart_repaired_instances();
    require_progress_without(context, plan).await?;

    // A node that was without power has started by now. One that was frozen or cut off still runs the
    // process that has seen its disk fail.
    for (node, incarnation, member) in restart_later {
        if member.node.incarnation() == incarnation && !cluster.away().contains(&node) {
            restart_with_repaired_disk(context, &member).await?;
        }
    }

    until(context, "topics are not made", || {
        progress.topics_made() == plan.topics.len()
    })
    .await?;
    elect_uncleanly(context, plan).await?;

    // clients that are broken forever need not make progress
    let working = (0..)
        .zip(&plan.producers)
        .filter(|(_, producer)| !cluster.is_broken_forever(producer.client));
    let producers: Vec<u16> = working.map(|(index, _)| index).collect();
    until(context, "producers have unanswered records", || {
        progress.all_answered(&producers)
    })
    .await?;

    // a leader may find the damage only after that election, when it opens its log
    let lacks_leader = |tp: PlanPartition| {
        let partition = cluster.metadata().partition(&tp.topic_name(), tp.index());
        partition.is_some_and(|partition| partition.leader.is_none())
    };
    if plan.partitions().any(lacks_leader) {
        elect_uncleanly(context, plan).await?;
    }
    replace_corrupted_leaders(context, plan).await?;

    // the processes go on, unless an operator must repair a disk and restart one
    if !(0..plan.node_count()).any(needs_restart) {
        demand_records(context, plan, 0, plan.partitions().collect()).await?;
    }

    transactions_end(context, plan).await?;
    start_last_workers(context, plan).await?;
    check_queues(context, plan).await?;

    if let Some(precautions) = &precautions {
        precautions.recover_quorum().await;
        until_serving(context, "not all nodes serve with a recovered quorum").await?;
    }

    steps::multitude::until_complete(context).await;
    let_backlogs_move(context).await;

    // The last restart of all nodes.
    match plan.last {
        Last::Nothing => {}
        Last::Stop => {
            // brokers need a controller to hand over their partitions
            restart_controllers(context, plan).await?;
            for member in cluster.members() {
                member.stop(LAST_DOWN);
            }
            // Nobody can take over, and a node waits this long for a client that does not read.
            context.disrupt(Scope::All, milena_rpc::Limits::default().drain);
            until_stopped(context).await?;
        }
        Last::Kill => cluster.nodes().for_each(|member| member.kill(LAST_DOWN)),
        Last::Power => cluster
            .nodes()
            .for_each(|member| member.power_loss(LAST_DOWN)),
    }
    until_serving(context, "not all nodes serve after the last restart").await?;

    if plan.last == Last::Power && cluster.excuses.now().is_repairing(None) {
        // if all replicas may have lost unsynced records, only the last leader may lead, and it may
        // be corrupted
        elect_uncleanly(context, plan).await?;
    }

    demand_records(context, plan, 1, plan.partitions().collect()).await?;

    check_companions(context, plan).await?;

    // Everything is read back.
    let ends = read_everything(context, plan).await?;
    consumers_reach_end(context, plan, &ends).await?;
    check_groups(context, plan, &ends).await?;
    check_transactions(context, plan).await?;
    check_queues(context, plan).await?;
    check_lossy_queue(context, plan).await?;
    check_growing_queue(context).await;
    read_compacted(context, plan).await?;
    read_after_steps(context, plan).await?;
    read_reborn(context).await?;
    check_security(context, plan).await?;

    progress.end_readers();
    check_healing_ends(context, plan).await?;
    check_control_plane(context, plan).await?;
    check_topics_and_epochs(context, plan).await?;
    until(
        context,
        "replicas are on their way to other log directories",
        || cluster.no_replica_moves(),
    )
    .await?;

    if let Some(tiers) = tiers {
        tiers.check_at_rest(context).await?;
    }

    report_epochs(context, plan).await;
    check_replicas_agree(context, plan).await?;
    check_directories(context).await?;
    check_replicas_serve(context).await?;
    check_health(context, plan).await?;
    report_files(context, plan);

    if let Some(precautions) = precautions {
        precautions.check_copies().await;
    }

    for act in &plan.acts {
        if comes_last(act) {
            let (runtime, _) = last_client(context);
            perform(act, context, &runtime).await;
        }
    }

    // This comes last, since a cluster at its limits is not healthy.
    check_shared_limits(context, plan).await
}

/// Elects leaders uncleanly for topics that may lose records, and for topics that were created
/// under faults, if a fault has made that necessary.
async fn elect_uncleanly(context: &RunContext, plan: &Plan) -> Result<(), String> {
    if !context.cluster.excuses.now().may_need_election() {
        return Ok(());
    }

    let (runtime, client) = last_client(context);
    let deadline = runtime.now().monotonic.after(TIMEOUT);

    // A broker that was cut off may be the only one with all records, and leads once it is back.
    let metadata = context.cluster.metadata();
    let are_all_back = || {
        let mut members = context.cluster.members();
        members.all(|member| metadata.with_image(|image| image.is_active(member.node_id())))
    };
    until(context, "a broker stays fenced", are_all_back).await?;

    // The controller may still be comparing the logs of replicas that have crashed.
    let mut leaderless = context.cluster.new_leaderless_partitions().await;
    if !leaderless.is_empty() {
        runtime.sleep(context.failover()).await;
        leaderless = context.cluster.new_leaderless_partitions().await;
    }

    let excuses = &context.cluster.excuses;
    let mut lossy = Vec::new();
    for tp in plan.partitions() {
        let partition = metadata.partition(&tp.topic_name(), tp.index());
        let has_no_eligible = partition.is_some_and(|one| one.isr.is_empty() && one.elr.is_empty());
        if plan.may_lose_records(tp.topic) {
            lossy.push(tp);
        } else if has_no_eligible && excuses.now().may_lack_eligible_replica(tp) {
            excuses.note(Circumstance::GivenUp(tp.to_string()));
            lossy.push(tp);
        }
    }

    for tp in lossy.into_iter().chain(leaderless) {
        let named = [TopicPartition {
            topic: tp.topic(),
            partition: tp.index(),
        }];

        while let Err(error) = client.elect_leaders(Some(&named), true).await {
            // A client may have deleted its topic since, or before the listing node heard of it.
            let decided = context
                .cluster
                .metadata()
                .partition(&tp.topic_name(), tp.index());
            if decided.is_none() && error.code() == Some(ErrorCode::UnknownTopicOrPartition) {
                break;
            }

            if runtime.now().monotonic >= deadline {
                return Err(format!(
                    "an operator cannot elect a leader of {tp}: {error}"
                ));
            }
            runtime.sleep(POLL_INTERVAL).await;
        }
    }

    Ok(())
}

/// If a record was corrupted at the leader before any other replica had it, the others cannot get
/// it and stay out of the ISR. An operator reads that in the leader's log, stops this node, elects
/// another leader and starts the node again.
async fn replace_corrupted_leaders(context: &RunContext, plan: &Plan) -> Result<(), String> {
    if plan.nodes == 1 {
        return Ok(());
    }

    let partitions: Vec<PlanPartition> = plan
        .partitions()
        .chain(plan.group_partitions())
        .chain(plan.transaction_partitions())
        .collect();
    until_followers_have_tried(context, &partitions).await;

    for tp in partitions {
        for (node, member) in (0..).zip(context.cluster.members()) {
            let since = context.cluster.world.now();
            while member.blocks_isr(tp).await {
                if context.cluster.world.now() - since >= REPAIR_TIMEOUT {
                    replace_leader(context, node, &member, tp).await?;
                    break;
                }
                context.cluster.world.sleep(STATE_INTERVAL).await;
            }
        }
    }

    Ok(())
}

/// A corrupted log may still wait for its election. Only its followers' fetches then show whether it
/// keeps them out of the ISR.
async fn until_followers_have_tried(context: &RunContext, partitions: &[PlanPartition]) {
    let cluster = &context.cluster;
    let is_corrupted =
        |tp: &&PlanPartition| cluster.excuses.now().is_repairing(Some(&tp.to_string()));
    let corrupted = Vec::from_iter(partitions.iter().filter(is_corrupted));
    if corrupted.is_empty() {
        return;
    }

    let lacks_leader = |tp: &&PlanPartition| {
        let partition = cluster.metadata().partition(&tp.topic_name(), tp.index());
        partition.is_some_and(|partition| partition.leader.is_none())
    };
    let deadline = cluster.world.now() + context.failover();
    while corrupted.iter().any(lacks_leader) && cluster.world.now() < deadline {
        cluster.world.sleep(POLL_INTERVAL).await;
    }
    cluster.world.sleep(FIRST_FETCH_TIME).await;
}

/// Stops `member`, which is node number `node`, until another node leads `tp`.
async fn replace_leader(
    context: &RunContext,
    node: usize,
    member: &Cluster,
    tp: PlanPartition,
) -> Result<(), String> {
    let cluster = &context.cluster;
    let (runtime, client) = last_client(context);

    let name = Plan::node_name(node as u16);
    cluster.world.note(
        "operator",
        format_args!("{tp}: {name} keeps all others out of sync"),
    );

    member.stop(TIMEOUT);
    until(
        context,
        "a node that is to be replaced as leader does not stop",
        || !member.is_up(),
    )
    .await?;

    let named = [TopicPartition {
        topic: tp.topic(),
        partition: tp.index(),
    }];
    let deadline = runtime.now().monotonic.after(TIMEOUT);

    // no election is needed until the metadata knows that the old leader is gone
    while cluster.leader(tp).await.is_none_or(|leader| leader == node) {
        if runtime.now().monotonic >= deadline {
            return Err(format!("an operator cannot elect another leader of {tp}"));
        }
        let _ = client.elect_leaders(Some(&named), true).await;
        runtime.sleep(POLL_INTERVAL).await;
    }

    member.end_downtime();
    let what = "a node does not serve after it was replaced as leader";
    until_serving(context, what).await
}

/// Requires that the transactional ids and the topics of the operation `steps` still work.
async fn read_after_steps(context: &RunContext, plan: &Plan) -> Result<(), String> {
    if !plan.has_steps() {
        return Ok(());
    }

    let (runtime, _) = last_client(context);
    let world = &context.cluster.world;
    let deadline = world.now() + TIMEOUT;
    while let Err(what) = steps::read_everything(context, &runtime).await {
        if world.now() >= deadline {
            return Err(format!(
                "{what} within {TIMEOUT:?} after all faults were repaired"
            ));
        }
        world.sleep(STATE_INTERVAL).await;
    }
    Ok(())
}

/// Requires that all replicas become equal, byte for byte, and that no other node keeps a copy.
async fn check_replicas_agree(context: &RunContext, plan: &Plan) -> Result<(), String> {
    if plan.nodes == 1 {
        return Ok(());
    }

    let cluster = &context.cluster;
    let world = &context.cluster.world;

    for tp in plan.partitions() {
        let deadline = world.now() + TIMEOUT;
        loop {
            let replica_nodes = cluster.replica_nodes(tp).await;
            let logs = replicas(context, tp);

            let is_on_its_nodes = replica_nodes.is_some_and(|nodes| {
                let expected = nodes.iter().map(|node| Plan::node_name(*node as u16));
                let holders = logs.iter().map(|(name, _)| name.clone());
                expected.eq(holders)
            });
            let is_same = logs.windows(2).all(|pair| pair[0].1 == pair[1].1);
            if is_on_its_nodes && is_same && have_equal_ends(cluster, tp) {
                break;
            }

            if world.now() >= deadline {
                // a permanent difference is reported by its own oracle, before this timeout
                context.observe(&Observation::Replicas { tp, logs });
                return Err(format!(
                    "the replicas of {tp} do not become equal within {TIMEOUT:?} after all faults \
                     were repaired"
                ));
            }

            world.sleep(POLL_INTERVAL).await;
        }
    }

    Ok(())
}

/// Requires that the metadata names the right log directory of each replica (KIP-858).
async fn check_directories(context: &RunContext) -> Result<(), String> {
    let cluster = &context.cluster;
    let world = &context.cluster.world;
    let deadline = world.now() + TIMEOUT;

    for member in cluster.members() {
        while let Some(what) = member.misplaced().await {
            if world.now() >= deadline {
                return Err(format!(
                    "{what} within {TIMEOUT:?} after all faults were repaired"
                ));
            }
            world.sleep(POLL_INTERVAL).await;
        }
    }

    Ok(())
}

/// Reads all partitions and returns the end of each.
async fn read_everything(
    context: &RunContext,
    plan: &Plan,
) -> Result<Vec<(PlanPartition, Offset)>, String> {
    let (runtime, client) = last_client(context);

    // a former leader that does not know its successor answers with old offsets
    let all_applied = async {
        while plan.nodes > 1 && !context.cluster.has_applied_all_metadata().await {
            runtime.sleep(POLL_INTERVAL).await;
        }
    };
    if runtime.timeout(TIMEOUT, all_applied).await.is_err() {
        return Err(format!(
            "not all nodes apply the committed metadata within {TIMEOUT:?}"
        ));
    }

    let mut ends = Vec::new();
    for tp in plan.partitions() {
        let read = async || read_all(context, &runtime, &client, tp).await;
        // a leader may serve corrupted records until its disks were checked; then another node
        // leads
        let name = tp.to_string();
        let retry = context.cluster.excuses.now().is_repairing(Some(&name));
        let end = in_time(retry, &runtime, &name, read).await?;
        ends.push((tp, end));
    }

    Ok(ends)
}

/// Reads topics that were deleted and created again.
async fn read_reborn(context: &RunContext) -> Result<(), String> {
    let (runtime, client) = last_client(context);

    // a log that could not be created on a full disk is tried again later
    let read = async || read_lives(context, &client).await;
    in_time(true, &runtime, "a topic that was created again", read).await
}

/// Reads the compacted topic, if there is one, before and after the cleaner had time.
async fn read_compacted(context: &RunContext, plan: &Plan) -> Result<(), String> {
    let (runtime, client) = last_client(context);
    if retention_ms(plan).is_none() {
        return Ok(());
    }

    match client.describe_topics(&[COMPACTED.topic()]).await {
        Ok(_) => {}
        // the client that was to create it was cut off. That it was created and lost is checked by
        // another oracle
        Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => return Ok(()),
        Err(error) => return Err(format!("the compacted topic cannot be described: {error}")),
    }

    let retry = context.cluster.excuses.now().is_repairing(None);
    for _ in 0..2 {
        let read = async || read_back(&client).await;
        in_time(retry, &runtime, "the compacted topic", read).await?;
        runtime.sleep(COMPACTION_TIME).await;
    }

    Ok(())
}

/// Requires that each consumer reaches the end of its topic, as fast as it can.
async fn consumers_reach_end(
    context: &RunContext,
    plan: &Plan,
    ends: &[(PlanPartition, Offset)],
) -> Result<(), String> {
    for (index, reader) in (0..).zip(&plan.readers) {
        let follows = matches!(reader.kind, ReaderKind::Tail | ReaderKind::Session);
        if !follows || context.cluster.is_broken_forever(reader.client) {
            continue;
        }

        let partitions = plan.topics[usize::from(reader.topic)].partitions;
        let pace = LagLimit::new(reader, partitions, TIMEOUT);
        for (tp, end) in ends.iter().filter(|(tp, _)| tp.topic == reader.topic) {
            keeps_up(context, index, (*tp, *end), pace).await?;
        }
    }

    Ok(())
}

/// Waits until `reader` has read all of a partition, as long as it keeps its own pace.
async fn keeps_up(
    context: &RunContext,
    reader: u16,
    (tp, end): (PlanPartition, Offset),
    pace: LagLimit,
) -> Result<(), String> {
    let world = &context.cluster.world;
    let progress = &context.progress;
    let began = world.now();
    let before = progress.steps(reader, tp);

    while !progress.has_reached(reader, tp, end) {
        let steps = progress.steps(reader, tp) - before;
        if pace.is_behind(world.now() - began, steps) {
            return Err(format!(
                "consumer {reader} does not reach the end of {tp}, {end}: it is {TIMEOUT:?} late \
                 after {steps} polls"
            ));
        }
        world.sleep(POLL_INTERVAL).await;
    }

    Ok(())
}

/// Checks that every topic exists, and that the epoch of each first record is known.
async fn check_topics_and_epochs(context: &RunContext, plan: &Plan) -> Result<(), String> {
    let (_, client) = last_client(context);
    let machine = context.cluster.client(context.client);
    show_topics(context, &machine, &client)
        .await
        .map_err(|error| format!("topics cannot be listed: {error}"))?;
    show_configs(context, &client)
        .await
        .map_err(|error| format!("topics' configurations cannot be described: {error}"))?;

    for tp in plan.partitions() {
        epoch_of_first(context, &client, tp)
            .await
            .map_err(|error| format!("the earliest offset of {tp} cannot be read: {error}"))?;
    }
    Ok(())
}

/// For a run with more faults than Milena promises to survive: reads what can be read. If only
/// records were corrupted, the nodes must serve.
async fn check_beyond_promises(context: &RunContext, plan: &Plan) {
    let (runtime, client) = last_client(context);
    let cluster = &context.cluster;
    let serves = until_serving(context, "the node does not serve");

    if cluster.excuses.now().damage() == Damage::Corrupted && cluster.has_only_lost_records() {
        if let Err(what) = serves.await {
            context.observe(&Observation::Unserved {
                what: format!("{what}: {}", cluster.recent_failures()),
            });
        }
    } else {
        drop(runtime.timeout(SERVE_TIMEOUT_BEYOND, serves).await);
    }

    for tp in plan.partitions() {
        let read = read_all(context, &runtime, &client, tp);
        drop(runtime.timeout(READ_TIMEOUT_BEYOND, read).await);
    }

    let has_settled = || cluster.no_replica_moves() || !cluster.serves();
    drop(until(context, "replicas are on their way", has_settled).await);

    // A follower that was away lacks records without having lost any.
    let have_caught_up = || plan.partitions().all(|tp| have_equal_ends(cluster, tp));
    let catching_up = until(context, "followers are behind", have_caught_up);
    drop(runtime.timeout(SERVE_TIMEOUT_BEYOND, catching_up).await);
    report_files(context, plan);
}
